import assert from "node:assert/strict";
import { test } from "node:test";
import type { SwarmState } from "../observe/observe.ts";
import type { Platform, Stack } from "../stack/model.ts";
import { stackOf, swarmOf } from "../testing.ts";
import { withPlacement } from "./placement.ts";
import { planChanges, specFor } from "./plan.ts";
import { withPlatforms } from "./platforms.ts";
import type { ResolvedImage } from "./resolve-images.ts";

const linux = (Architecture: string): Platform => ({ Architecture, OS: "linux" });
const nodesWith = (machines: Readonly<Record<string, string>>): SwarmState => ({
  ...swarmOf(),
  nodes: Object.entries(machines).map(([ID, machine]) => ({
    ID,
    Spec: { Availability: "active" },
    Status: { State: "ready" },
    Description: { Hostname: ID, Platform: linux(machine) },
  })),
});
const mixed = nodesWith({ manager: "aarch64", worker: "x86_64" });
const nowMs = Date.parse("2026-01-02");
const pulled: ResolvedImage = { reference: "app:1@sha256:1" };
const builtFor = (architecture: string) => ({ reference: `app@sha256:${architecture}`, platform: linux(architecture) });

interface Case {
  readonly service?: object;
  readonly swarm?: SwarmState;
  readonly image?: ResolvedImage;
  /** The architectures that the registry has; undefined if it does not answer. */
  readonly offered?: readonly string[];
}

async function plan({ service = { image: "app:1" }, swarm = mixed, image = pulled, offered }: Case) {
  const images = new Map([["web", image]]);
  let requests = 0;
  const readPlatforms = async () => {
    requests += 1;
    return offered?.map(linux);
  };
  const stack = await withPlatforms(stackOf({ services: { web: service } }), { swarm, images, nowMs, readPlatforms });
  const Spec = specFor(stack.services[0] ?? assert.fail(), { swarm, images });
  return {
    allowed: Spec.TaskTemplate.Placement?.Platforms?.map(({ Architecture }) => Architecture),
    notes: stack.notes.map(({ text, isWarning }) => `${isWarning ? "warning" : "note"}: ${text}`).join("\n"),
    changes: planChanges({ stack, images, shouldPrune: false }, swarm).filter(({ kind }) => kind === "service"),
    deployed: { ...swarm, services: [{ ID: Spec.Name, Version: { Index: 1 }, Spec }] },
    requests,
  };
}

test("a registry's image is limited to the nodes that can run it", async () => {
  const cases = [
    { offered: ["amd64"], allowed: ["amd64"] },
    { offered: ["arm64", "unknown"], allowed: ["arm64"] },
    { offered: ["arm"], allowed: ["arm64"] },
    { offered: ["arm64", "s390x", "amd64"], allowed: ["amd64", "arm64"] },
    { offered: [""], allowed: ["amd64", "arm64"] },
    { offered: ["s390x"], allowed: [] },
  ];
  for (const { offered, allowed } of cases) assert.deepEqual((await plan({ offered })).allowed, allowed, `${offered}`);

  const unknown = await plan({});
  assert.deepEqual(unknown.allowed, []);
  assert.match(unknown.notes, /^note: its registry does not tell for which processors it is/);

  const withOldPi = nodesWith({ manager: "aarch64", worker: "x86_64", pi: "armv7l" });
  assert.deepEqual((await plan({ swarm: withOldPi, offered: ["arm"] })).allowed, ["arm64", "armv7l"]);
});

test("no registry is asked if the nodes are alike, or the file names a platform", async () => {
  const alike = await plan({ swarm: nodesWith({ manager: "x86_64", worker: "x86_64" }), offered: ["arm64"] });
  assert.deepEqual([alike.allowed, alike.notes, alike.requests], [[], "", 0]);
  for (const platform of ["linux/arm64", "linux/arm64/v8", "arm64"]) {
    const chosen = await plan({ service: { image: "app:1", platform }, offered: ["amd64"] });
    assert.deepEqual([chosen.allowed, chosen.notes, chosen.requests], [["arm64"], "", 0]);
  }
});

test("the next deployment changes nothing, also while the registry is down", async () => {
  const forBoth = await plan({ swarm: (await plan({ offered: ["amd64", "arm64"] })).deployed });
  assert.deepEqual([forBoth.changes, forBoth.requests], [[], 0]);

  const { deployed } = await plan({ offered: ["amd64"] });
  assert.deepEqual((await plan({ swarm: deployed, offered: ["amd64"] })).changes, []);
  assert.deepEqual((await plan({ swarm: deployed })).changes, []);
  const next = await plan({ swarm: deployed, image: { reference: "app:1@sha256:2" }, offered: ["arm64"] });
  assert.deepEqual(next.allowed, ["arm64"]);
});

test("a node that runs the service with an emulator keeps it, but not one on which it has only just started", async () => {
  const { services, tasks } = swarmOf(stackOf({ services: { web: { image: pulled.reference } } }));
  const swarm = { ...mixed, services, tasks };
  for (const image of [pulled, { reference: "app:2@sha256:2" }]) {
    assert.deepEqual((await plan({ swarm, image, offered: ["arm64"] })).allowed, ["amd64", "arm64"]);
  }

  const Status = { State: "running", Timestamp: new Date(nowMs - 500).toISOString() };
  const crashing = { ...swarm, tasks: tasks.map((task) => ({ ...task, Status })) };
  assert.deepEqual((await plan({ swarm: crashing, offered: ["arm64"] })).allowed, ["arm64"]);
});

test("constraints that name a node or a processor are followed, whatever the image is for", async () => {
  const allowedWith = async (constraint: string) => {
    const service = { image: "app:1", deploy: { placement: { constraints: [constraint] } } };
    return (await plan({ service, offered: ["amd64"] })).allowed;
  };
  for (const constraint of ["node.hostname == manager", "node.id==manager", "node.platform.arch==aarch64"]) {
    assert.deepEqual(await allowedWith(constraint), [], constraint);
  }
  assert.deepEqual(await allowedWith("node.role==worker"), ["amd64"]);
});

test("a finished job does not run again when a node of another kind comes or goes", async () => {
  const service = {
    image: "app:1",
    deploy: { mode: "replicated-job", placement: { constraints: ["node.role==worker"] } },
  };
  const alike = nodesWith({ worker: "x86_64" });
  for (const [before, after] of [
    [alike, mixed],
    [mixed, alike],
  ] as const) {
    const { services } = (await plan({ service, swarm: before, offered: ["amd64"] })).deployed;
    const { changes } = await plan({ service, swarm: { ...after, services }, offered: ["amd64"] });
    assert.deepEqual(
      changes.filter(({ action }) => action === "update"),
      [],
    );
  }
});

test("the plan names the nodes that an image leaves out, and how to include them", async () => {
  const { notes } = await plan({ service: { build: { context: "." } }, image: builtFor("arm64") });
  assert.match(notes, /^note: it is for linux\/arm64, so the service does not run on worker\./);
  assert.match(notes, /--platform linux\/amd64,linux\/arm64 --push', and replace build with image$/);
  assert.match((await plan({ offered: ["amd64"] })).notes, /^note: it is for linux\/amd64, .* not run on manager\./);
  assert.equal((await plan({ offered: ["amd64", "arm64"] })).notes, "");
});

test("the plan warns if another manager has built for its own processor, or no node fits", async () => {
  const service = { build: { context: "." } };
  const { deployed } = await plan({ service, image: builtFor("amd64") });
  const moved = await plan({ service, swarm: deployed, image: builtFor("arm64") });
  assert.match(moved.notes, /^warning: it was for linux\/amd64 and is now for linux\/arm64.*platform: linux\/amd64$/m);

  const swarm = nodesWith({ manager: "aarch64" });
  const nowhere = /^warning: it cannot start, because it is for linux\/amd64 and the nodes have linux\/arm64/;
  assert.match((await plan({ service, swarm, image: builtFor("amd64") })).notes, nowhere);
  assert.match((await plan({ service: { image: "app:1", platform: "linux/amd64" }, swarm })).notes, nowhere);
});

test("services that must be together start on a node that can run them all", async () => {
  const constraintsOf = ({ services }: Stack) =>
    services.map(({ spec, firstConstraints }) => `${firstConstraints ?? spec.TaskTemplate.Placement?.Constraints}`);
  const images = new Map([
    ["app", builtFor("amd64")],
    ["files", pulled],
  ]);
  const readPlatforms = async () => [linux("amd64"), linux("arm64")];
  for (const mount of [
    { type: "bind", source: "/srv/data", target: "/data" },
    { type: "volume", source: "data", target: "/data" },
  ]) {
    const services = { files: { image: "app:1", volumes: [mount] }, app: { image: "app", volumes: [mount] } };
    const stack = stackOf({ services, volumes: { data: { name: "data" } } });
    const limited = await withPlatforms(stack, { swarm: mixed, images, nowMs, readPlatforms });
    assert.deepEqual(constraintsOf(withPlacement(limited, mixed)), ["node.id==worker", "node.id==worker"], mount.type);
  }
});
