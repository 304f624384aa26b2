// The kept volumes of a recovered swarm.
import { messageOf } from "../base/errors.ts";
import { shell } from "../base/foreign-text.ts";
import type { BackupVolume } from "../swarm/mod.ts";
import { type Catalogue, chooseSnapshot } from "./catalogue.ts";
import type { SwarmBackupDeps } from "./deps.ts";
import { restoreVolumes, type Source } from "./restore-volumes.ts";
import { incompleteRoundsOf } from "./rounds.ts";
import { groupsOf } from "./schedule.ts";
import { readOverview } from "./settings.ts";

type Request = Source & { readonly atMs: number };

/** One volume that fails stops no other. @returns the names of those that have failed. */
export async function restoreLostVolumes(
  deps: SwarmBackupDeps,
  request: Request,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { volumes } = await readOverview(deps);
  const source = {
    ...request,
    catalogue: chooseRounds(
      request,
      volumes.filter(({ intervalMs }) => intervalMs !== undefined),
    ),
  };
  const failed = new Set<string>();
  for (const {
    name,
    services: [service = ""],
  } of volumes) {
    // It may have been restored together with an earlier one.
    const lost = (await readOverview(deps)).volumes.filter(({ hasData }) => !hasData);
    const volume = lost.find((one) => one.name === name && one.services.includes(service));
    if (volume === undefined) continue;
    const together = groupsOf(lost).find((group) => group.includes(volume)) ?? [];
    const isSaved = (one: BackupVolume) => source.catalogue.volumes.some((entry) => entry.name === one.name);
    if (!isSaved(volume)) {
      source.report(
        `${name} has no snapshot; to start its service without data, run: ${shell`weft volume start-empty ${name}`}`,
      );
      if (volume.intervalMs !== undefined) failed.add(name);
      continue;
    }
    const names = together.filter(isSaved).map((one) => one.name);
    try {
      await restoreVolumes(deps, { ...source, names, service: names.length === 1 ? service : undefined }, signal);
    } catch (error) {
      signal.throwIfAborted();
      failed.add(name);
      source.report(`${name}: ${messageOf(error)}`);
    }
  }
  return [...failed];
}

/** Leaves incomplete rounds out, and reports the stacks that do not come back from one round. */
function chooseRounds({ catalogue: all, atMs, report }: Request, volumes: readonly BackupVolume[]): Catalogue {
  const skipped = incompleteRoundsOf(all, { names: volumes.map(({ name }) => name), atMs });
  for (const { name, timeMs } of skipped) {
    const command = shell`weft volume restore ${name} --at ${new Date(timeMs).toISOString()}`;
    report(`note: ${name} has a newer snapshot than the rest of its stack; to use that instead, run: ${command}`);
  }
  const catalogue = { ...all, volumes: all.volumes.filter((entry) => !skipped.includes(entry)) };
  for (const [stack, own] of Map.groupBy(volumes, (volume) => volume.stack)) {
    const entries = own.flatMap(({ name }) => chooseSnapshot(catalogue, { name, foreignIds: [], atMs }) ?? []);
    if (stack !== undefined && new Set(entries.map(({ round, entryId }) => round ?? entryId)).size > 1)
      report(`warning: the volumes of ${stack} were not saved in one round, and may not fit each other`);
  }
  return catalogue;
}
