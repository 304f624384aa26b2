import { join } from "node:path";
import type { ConsistentCopies } from "../../../core/engine/mod.ts";
import { BackupCalls } from "../../../lib/wire/gen/node_backups_pb.ts";
import type { Feature } from "../../../swarm/feature/mod.ts";
import { provide } from "../../../swarm/shared/mod.ts";
import type { Backups } from "../host/mod.ts";
import { swarmBackupRoutes } from "./api/routes.ts";
import { backupMetrics } from "./metrics.ts";
import { Restic } from "./restic.ts";
import { repositoryKind } from "./settings.ts";
import { openSwarmBackups, type SwarmBackups } from "./swarm-backups.ts";
import { backupsSwarmHooks } from "./swarm-hooks.ts";

export const swarmBackupsFeature: Feature<
  { readonly swarmBackups: SwarmBackups },
  { readonly backups: Backups; readonly copies: ConsistentCopies }
> = {
  start(modules, stack) {
    const { environment, clock, random, swarm, backups, images, volumes, containers, copies } = modules;
    const { dataRoot, execRoot } = modules.config();
    const directories = { directory: join(modules.weftRoot, "restic"), runDirectory: join(execRoot, "restic") };
    const restic = new Restic({ ...directories, environment, clock });
    const base = { containerd: modules.runtime.client, clock, random, log: modules.logOf("backup"), dataRoot };
    const swarmBackups = openSwarmBackups({ ...base, swarm, backups, images, volumes, containers, copies, restic });
    return { swarmBackups: stack.use(swarmBackups) };
  },
  swarmHooks: () => backupsSwarmHooks,
  calls: (_host, started) =>
    provide(
      BackupCalls,
      started.then(({ swarmBackups }) => swarmBackups.handlers),
    ),
  metrics: backupMetrics,
  routes: swarmBackupRoutes,
  recordKinds: [repositoryKind],
};
