import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { messageOf } from "../../../lib/base/errors.ts";
import { deployLockName } from "../../../lib/release-records/mod.ts";
import { ConfigSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { viewOf } from "../../../swarm/shared/mod.ts";
import type { ApiModules } from "../modules.ts";
import { parseServiceSpec } from "../parse/service.ts";
import { checkVolumesExist } from "./missing-data.ts";

const ofStack = { "com.docker.stack.namespace": "shop" };

/** These three are as `docker stack deploy` and `docker service` send them. */
const external = (Source: string) => ({ Source, VolumeOptions: {} });
const own = (Source: string) => ({ Source, VolumeOptions: { Labels: ofStack } });
const plain = (Source: string) => ({ Source });

function specOf(mount: object, Labels: object = ofStack) {
  const Mounts = [{ Type: "volume", Target: "/data", ...mount }];
  const TaskTemplate = { ContainerSpec: { Image: "db", Mounts } };
  return parseServiceSpec({ Name: "shop_db", Labels, Mode: { Replicated: { Replicas: 1 } }, TaskTemplate });
}

type Spec = ReturnType<typeof specOf>;

/** The second of two nodes has the volumes `rows` and `rows-1`. */
async function refusalOf(before: Spec | undefined, after: Spec, { isNodeDown = false, isLocked = false } = {}) {
  const replies = [
    isNodeDown ? { kind: "down" } : { kind: "answered", answer: { names: [] } },
    { kind: "answered", answer: { names: ["rows", "rows-1"] } },
  ];
  const lock = create(ConfigSchema, { id: "lock", spec: { annotations: { name: deployLockName("shop") } } });
  const view = viewOf(isLocked ? [{ kind: "config", object: lock }] : []);
  const swarm = { control: () => ({ view: () => view }), askNodes: async () => replies };
  const checking = checkVolumesExist(
    { before, after },
    { swarm } as unknown as ApiModules,
    new AbortController().signal,
  );
  return await checking.then(() => "", messageOf);
}

test("an external volume must be on a node, unless the service has it already", async () => {
  assert.match(await refusalOf(undefined, specOf(external("rwos"))), /^external volume "rwos" not found/);
  assert.equal(await refusalOf(undefined, specOf(external("rows"))), "");
  assert.equal(await refusalOf(undefined, specOf(own("new"))), "");
  assert.equal(await refusalOf(undefined, specOf(external("new"), {})), "");
  assert.equal(await refusalOf(specOf(external("rwos")), specOf(external("rwos"))), "");
});

test("a volume that exists is replaced only by another that does", async () => {
  const refusal = /^\/data would start empty: its data is in volume "rows/;
  for (const mount of [own, plain]) {
    assert.match(await refusalOf(specOf(mount("rows")), specOf(mount("new"))), refusal);
    assert.match(await refusalOf(specOf(mount("rows-{{.Task.Slot}}")), specOf(mount("new-{{.Task.Slot}}"))), refusal);
    assert.equal(await refusalOf(specOf(mount("rows")), specOf(mount("rows-1"))), "");
    assert.equal(await refusalOf(specOf(mount("unused")), specOf(mount("new"))), "");
    assert.equal(await refusalOf(specOf({ ...mount("rows"), ReadOnly: true }), specOf(mount("new"))), "");
  }
});

test("a cache, a node that is down and a running weft deploy are not refused", async () => {
  const [before, after] = [specOf(own("rows")), specOf(own("new"))];
  assert.equal(await refusalOf(before, specOf(own("new"), { "weft.volumes": "ignore" })), "");
  assert.equal(await refusalOf(before, after, { isNodeDown: true }), "");
  assert.equal(await refusalOf(before, after, { isLocked: true }), "");
});
