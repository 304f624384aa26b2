// The control of services over a store in memory, for tests.

import assert from "node:assert/strict";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import type { Network } from "../../../core/network/mod.ts";
import { systemClock } from "../../../lib/base/clock.ts";
import type { EngineError, ErrorCode } from "../../../lib/base/errors.ts";
import { seededRandom } from "../../../lib/base/random.ts";
import { aesSeal, MemoryStore } from "../../../lib/store/mod.ts";
import { NetworkSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { type ServiceSpec, ServiceSpecSchema } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import type { Features } from "../../shared/feature.ts";
import { ObjectStore } from "../../shared/state/objects.ts";
import { predefinedLabel } from "../../shared/state/tasks.ts";
import { Services } from "./service-control.ts";
import { CopiedRecords } from "./service-records.ts";

type SpecInit = Exclude<MessageInitShape<typeof ServiceSpecSchema>, ServiceSpec>;
type TaskInit = NonNullable<SpecInit["task"]>;

export interface Changes {
  readonly task?: TaskInit;
  readonly container?: object;
  readonly spec?: SpecInit;
}

export function specOf(name: string, { task = {}, container = {}, spec = {} }: Changes = {}): ServiceSpec {
  return create(ServiceSpecSchema, {
    annotations: { name },
    mode: { case: "replicated", value: { replicas: 1n } },
    ...spec,
    task: { runtime: { case: "container", value: { image: "loom:1", ...container } }, ...(task as object) },
  });
}

export const versionOf = (object: {
  readonly meta?: { readonly version?: { readonly index: bigint } | undefined } | undefined;
}) => object.meta?.version?.index ?? 0n;

export const seal = aesSeal(new Uint8Array(32).fill(3));
export let store: MemoryStore;
export let objects: ObjectStore;
export let services: Services;
export let records: CopiedRecords;

export async function refused(code: ErrorCode, text: string, act: Promise<unknown>): Promise<void> {
  const before = JSON.stringify((await store.list("")).map(({ key }) => key));
  await assert.rejects(act, (error: EngineError) => {
    assert.equal(error.message, text);
    assert.equal(error.code, code);
    return true;
  });
  assert.equal(JSON.stringify((await store.list("")).map(({ key }) => key)), before, "something was stored");
}

export const invalid = (text: string) => ["invalid", `rpc error: code = InvalidArgument desc = ${text}`] as const;

/** Replaces the store and the services above by new ones, with the networks `ingress`, `fabric` and `host`. */
export async function openServices(features: Features = []): Promise<void> {
  store = new MemoryStore();
  objects = await ObjectStore.load({ store, seal, clock: systemClock });
  const local = (name: string) => ({ id: `local-${name}`, scope: "local", spec: { name } }) as Network;
  records = new CopiedRecords(objects, features);
  services = new Services({
    objects,
    features,
    clock: systemClock,
    random: seededRandom(5),
    networks: () => ({ list: async () => ["bridge", "host", "none", "own"].map(local) }),
    logs: { subscribe: () => assert.fail("no logs here") },
    traffic: () => assert.fail("no traffic here"),
    rebalance: (serviceIds) => ({ moves: [], skipped: serviceIds.map((service) => ({ service, why: "asked" })) }),
  });
  await objects.write((draft) => {
    const put = (id: string, name: string, extra: object = {}) =>
      draft.put("network", create(NetworkSchema, { id, spec: { annotations: { name }, ...extra } }));
    put("ning", "ingress", { ingress: true });
    put("nfab", "fabric");
    put("nhost", "host", { annotations: { name: "host", labels: { [predefinedLabel]: "true" } } });
  });
}

export function reference(secretId: string, secretName: string, file = secretName) {
  return { secretId, secretName, target: { case: "file", value: { name: file } } } as const;
}
