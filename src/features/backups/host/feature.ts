import { hostname } from "node:os";
import { ConsistentCopies, WrittenLayers } from "../../../core/engine/mod.ts";
import { packageVersion } from "../../../lib/base/installation.ts";
import type { Feature } from "../../../swarm/feature/mod.ts";
import { backupRoutes } from "./api/routes.ts";
import { type Backups, installRestored, openBackups } from "./mod.ts";

export const hostBackupsFeature: Feature<{ readonly backups: Backups; readonly copies: ConsistentCopies }> = {
  async prepare({ config, logOf }) {
    if (await installRestored(config().dataRoot)) logOf("backup").info("restored the state from a backup");
    return {};
  },
  start({ config, runtime, clock, random, logOf, engineId, containers, images, volumes, networks, swarm, restart }) {
    const { dataRoot } = config();
    const base = { containerd: runtime.client, clock, random, log: logOf("backup") };
    const copies = new ConsistentCopies({
      ...base,
      containerdAddress: runtime.containerdAddress,
      containers,
      dataRoot,
    });
    const layers = new WrittenLayers({ ...base, engineId });
    const host = { dataRoot, restart, weftVersion: packageVersion(), hostname: hostname() };
    const backups = openBackups({ ...base, ...host, containers, images, volumes, networks, swarm, copies, layers });
    return { backups, copies };
  },
  routes: backupRoutes,
};
