import assert from "node:assert/strict";
import { test } from "node:test";
import { TaskState, UpdateConfig_FailureAction } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { imageOf, ServiceWorld } from "../../../swarm/manager/orchestrator/testing.ts";
import { updateConfig, withImage } from "../../../swarm/manager/orchestrator/testing-specs.ts";
import { policySwarmHooks } from "../swarm-hooks.ts";

test("an automatic rollback keeps the rules and the gateway that came with the failed version", async () => {
  const world = await ServiceWorld.open({ nodes: 3, features: [policySwarmHooks] });
  const update = updateConfig({ failureAction: UpdateConfig_FailureAction.ROLLBACK });
  const id = await world.createService("web", { replicas: 4, update });
  await world.run(1000);

  const rules = { "weft.allow.from": "none", "weft.egress": "service:vpn" };
  world.fate = (task) => (imageOf(task) === "v2" ? TaskState.FAILED : TaskState.RUNNING);
  await world.updateService(id, (spec) => ({
    ...withImage("v2")(spec),
    annotations: spec.annotations && { ...spec.annotations, labels: rules },
  }));
  await world.run(60_000);

  assert.deepEqual(world.running(id).map(imageOf), ["v1", "v1", "v1", "v1"]);
  assert.deepEqual(world.service(id).spec?.annotations?.labels, rules);
});
