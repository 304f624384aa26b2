/**
 * Writes a host's state into one file and restores it: the store with the swarm, containers and their changed files,
 * images and volumes. The format is described in docs/protocols/backup.md. A restore prepares everything
 * beside this host's own state. The next start of weftd puts it in place before it opens anything.
 */
export type { Backups } from "./backups.ts";
export { restartAfterResponse } from "./backups.ts";
export { installRestored, readyDirectory, stagingDirectory } from "./staging.ts";
export { extractOptions } from "./volume-files.ts";

import { EngineError, messageOf } from "../../../lib/base/errors.ts";
import { newHexId } from "../../../lib/base/ids.ts";
import type { BackupDeps, Backups } from "./backups.ts";
import type { BackupContents } from "./contents.ts";
import { createBackup, planBackup } from "./create.ts";
import { existingObjectsOf, readBackup, restoreBackup } from "./restore.ts";
import { restoreVolume } from "./restore-volume.ts";

/**
 * The number of backups whose contents are remembered, because clients request them after they have read the backup.
 */
const rememberedContents = 8;

export function openBackups(deps: BackupDeps): Backups {
  const taken = new Map<string, BackupContents | EngineError>();
  let isRestoring = false;
  return {
    async take(request, signal) {
      const plan = await planBackup(deps, request);
      const id = newHexId(deps.random).slice(0, 16);
      const remember = (result: BackupContents | EngineError) => {
        taken.set(id, result);
        for (const old of [...taken.keys()].slice(0, -rememberedContents)) taken.delete(old);
      };
      async function* chunks() {
        try {
          remember({ ...(yield* createBackup(deps, plan, signal)), digests: {} });
        } catch (cause) {
          remember(cause instanceof EngineError ? cause : new EngineError("internal", messageOf(cause), { cause }));
          throw cause;
        }
      }
      return { id, chunks: chunks() };
    },
    async takeRecords(signal) {
      const plan = await planBackup(deps, { volumes: [], consistent: false, images: false });
      return { chunks: createBackup(deps, { ...plan, isRecordsOnly: true }, signal), unlockKey: plan.key?.text };
    },
    contents(id) {
      const contents = taken.get(id);
      if (contents === undefined) throw new EngineError("not-found", `no backup ${id} was read to its end`);
      if (contents instanceof EngineError) throw contents;
      return contents;
    },
    read: (file, keys) =>
      readBackup(file, keys, async (_name, chunks) => {
        for await (const _ of chunks); // the content must be read to be verified
      }),
    occupants: () => existingObjectsOf(deps),
    async restore(request, signal) {
      if (isRestoring) throw new EngineError("conflict", "another restore is running on this host");
      isRestoring = true;
      try {
        const report = await restoreBackup(deps, request, signal);
        deps.log.info("a backup was restored; weftd restarts with it", { host: report.contents.hostname });
        return report;
      } catch (error) {
        isRestoring = false;
        throw error;
      }
    },
    restoreVolume: (request, signal) => restoreVolume(deps, request, signal),
    restart: deps.restart,
  };
}
