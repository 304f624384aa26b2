import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { ConfigSchema, ServiceSchema, WeftResourceSchema } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { type View, viewOf } from "../../swarm/shared/mod.ts";
import type { Objects, SwarmObject } from "../../swarm/shared/state/objects.ts";
import { planPulledImages, planReleaseImages, releaseImageKind } from "./release-images.ts";

const idOf = (number: number) => `sha256:${String(number).padStart(64, "0")}`;

function viewOfLists(lists: { readonly [K in "config" | "service" | "resource"]: readonly Objects[K][] }): View {
  const all = Object.entries(lists).flatMap(([kind, objects]) =>
    objects.map((object, at) => ({ kind, object: { ...object, id: `${kind}${at}` } }) as SwarmObject),
  );
  return viewOf(all);
}

/** Each step has the built and loaded images of the releases, and those of services. @returns the expired images. */
function expiredAfter(...steps: readonly Partial<Record<"built" | "loaded" | "used", readonly number[]>>[]) {
  let planned: ReturnType<typeof planReleaseImages> = [];
  for (const { built = [], loaded = [], used = [] } of steps) {
    const labels = {
      "weft.release.images": [...built, ...loaded].map(idOf).join(),
      "weft.release.built": built.map(idOf).join(),
    };
    const objects = {
      config: [create(ConfigSchema, { spec: { annotations: { labels } } })],
      service: used.map((number) => {
        const task = { runtime: { case: "container", value: { image: `app@${idOf(number)}` } } } as const;
        return create(ServiceSchema, { spec: { annotations: { labels: { "weft.image": "local" } }, task } });
      }),
      resource: planned.map(({ name, value }) =>
        create(WeftResourceSchema, {
          spec: { kind: releaseImageKind.name, annotations: { name }, json: JSON.stringify(value) },
        }),
      ),
    };
    planned = planReleaseImages(viewOfLists(objects));
  }
  return planned.flatMap(({ name, value }) => (value.expiry === undefined ? [] : Number(name.slice("sha256:".length))));
}

test("only an image that a release has built expires", () => {
  assert.deepEqual(expiredAfter({ built: [1, 2], loaded: [3], used: [4] }, { built: [2] }), [1]);
});

test("an image does not expire while a service has it, and can return", () => {
  assert.deepEqual(expiredAfter({ built: [1] }, { used: [1] }), []);
  assert.deepEqual(expiredAfter({ built: [1] }, { used: [1] }, {}), [1]);
  assert.deepEqual(expiredAfter({ built: [1] }, {}, { built: [1] }), []);
});

test("the last 200 expired images are remembered", () => {
  const expired = expiredAfter({ built: [500] }, { built: Array.from({ length: 200 }, (_, at) => at) }, {});
  assert.deepEqual([expired.length, expired.includes(500)], [200, false]);
});

test("a pulled image expires when no release and no current or previous spec has it", () => {
  const specOf = (number: number) =>
    ({ task: { runtime: { case: "container", value: { image: `app:1@${idOf(number)}` } } } }) as const;
  const objects = {
    config: [create(ConfigSchema, { spec: { annotations: { labels: { "weft.release.pulled": idOf(1) } } } })],
    service: [
      create(ServiceSchema, { spec: specOf(2), previousSpec: specOf(3) }),
      create(ServiceSchema, { spec: specOf(5) }),
    ],
    resource: [2, 3, 4].map((number) =>
      create(WeftResourceSchema, { spec: { kind: "pulled-image", annotations: { name: idOf(number) }, json: "{}" } }),
    ),
  };
  assert.deepEqual(planPulledImages(viewOfLists(objects)), [
    ...[1, 2, 3].map((number) => ({ name: idOf(number), value: {} })),
    { name: idOf(4), value: { expiry: 1 } },
  ]);
});
