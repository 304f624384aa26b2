// The parts of Weft that decide about a release in release-world.ts: those of this checkout, or those of release 0.6.0.
import { observeSwarm, releaseContentOf, rollOut, ServiceFailure } from "../../src/clients/deploy/mod.ts";
import { planChanges } from "../../src/clients/deploy/plan/plan.ts";
import { stackOf } from "../../src/clients/deploy/testing.ts";
import { rollBackAbandoned } from "../../src/features/releases/abandoned-releases.ts";
import { checkReleases } from "../../src/features/releases/release-checks.ts";
import { EngineError } from "../../src/lib/base/errors.ts";
import { parseServiceSpec } from "../../src/server/api/parse/service.ts";
import { serviceJson } from "../../src/server/api/shapes/service.ts";
import { taskJson } from "../../src/server/api/shapes/task.ts";
import { createConfig, updateData } from "../../src/swarm/manager/control/data-writes.ts";
import { createService, removeService, updateService } from "../../src/swarm/manager/control/service-writes.ts";
import { ServiceWorld } from "../../src/swarm/manager/orchestrator/testing.ts";

export const currentCode = {
  client: { stackOf, observeSwarm, planChanges, releaseContentOf, rollOut, ServiceFailure },
  api: { parseServiceSpec, serviceJson, taskJson, EngineError },
  manager: { ServiceWorld, createService, updateService, removeService, createConfig, updateData },
  leader: { rollBackAbandoned, checkReleases },
};

export type ReleaseCode = typeof currentCode;

/** @param tree the sources of release 0.6.0. */
export async function importCodeOf060(tree: string): Promise<ReleaseCode> {
  async function exportsOf(...files: readonly string[]) {
    const modules = await Promise.all(files.map((file) => import(`${tree}/src/${file}.ts`)));
    return Object.assign({}, ...modules);
  }

  const leader = await exportsOf("manager/control/abandoned-releases", "manager/control/blue-green-checks");
  return {
    client: await exportsOf("deploy/mod", "deploy/plan/plan", "deploy/testing"),
    api: await exportsOf("api/parse/service", "api/shapes/service", "api/shapes/task", "base/errors"),
    manager: await exportsOf(
      "manager/orchestrator/testing",
      "manager/control/service-writes",
      "manager/control/data-writes",
    ),
    leader: {
      rollBackAbandoned: leader.rollBackAbandoned,
      checkReleases: ({ proxies, ...options }) => leader.checkBlueGreenUpdates({ ...options, ...proxies }),
    },
  };
}
