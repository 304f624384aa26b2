// A node's side of backups: it copies volumes into their repositories, and snapshots into new volumes.
import { dirname } from "node:path";
import { EngineError, messageOf } from "../base/errors.ts";
import { type ConsistentCopy, reserveFreeSpace, type Volume } from "../engine/mod.ts";
import type { NodeHandlers } from "../swarm/mod.ts";
import type { BackupCalls, SaveVolumesRequest } from "../wire/gen/node_backups_pb.ts";
import type { SwarmBackupDeps } from "./deps.ts";
import { dumpVolume } from "./dump.ts";
import { Repository } from "./repository.ts";
import { openScratch } from "./scratch.ts";

export function nodeHandlers(deps: SwarmBackupDeps): Omit<NodeHandlers<typeof BackupCalls>, "runJobs"> {
  const { volumes, restic, clock } = deps;
  return {
    async *saveVolumes(request, signal) {
      const startMs = clock.now();
      const found = await findVolumes(deps, request);
      const snapshots = [];
      for await (const { name, directory } of copiesOf(deps, { ...request, volumes: found }, signal)) {
        const copiedAfterMs = clock.now() - startMs;
        const repository = new Repository(request.volumes.find((one) => one.name === name)?.repository ?? {});
        const snapshot = await restic.backup(repository, { source: { directory } }, signal);
        snapshots.push({ name, ...snapshot, copiedAfterMs, labels: found.find((one) => one.name === name)?.labels });
      }
      // A move or a restore may have given the name to another volume.
      await findVolumes(deps, request);
      yield { snapshots };
    },

    async *restoreSnapshot({ repository, snapshotId, name, labels }, signal) {
      await using staged = await (name === "" ? openScratch(deps) : volumes.stage(name));
      const { directory } = staged;
      const restore = (until: AbortSignal) =>
        restic.restore(new Repository(repository ?? {}), { id: snapshotId, directory }, until);
      await reserveFreeSpace({ path: dirname(directory), clock }, restore, signal);
      signal.throwIfAborted();
      if (name !== "") await staged.commit(labels);
      yield {};
    },
  };
}

/** @throws {EngineError} `conflict` unless each volume is the one that the managers mean. */
async function findVolumes({ volumes }: SwarmBackupDeps, request: SaveVolumesRequest): Promise<readonly Volume[]> {
  const all = await volumes.list();
  return request.volumes.map(({ name, identity }) => {
    const found = all.find((volume) => volume.name === name);
    if (identity && found?.identity?.id === identity.id && found.identity.generation === identity.generation)
      return found;
    throw new EngineError("conflict", `volume "${name}" on this node is not the one that has the service's data`);
  });
}

async function* copiesOf(
  deps: SwarmBackupDeps,
  { volumes, dump, maxPauseMs }: Omit<SaveVolumesRequest, "volumes"> & { readonly volumes: readonly Volume[] },
  signal: AbortSignal,
): AsyncGenerator<Omit<ConsistentCopy, "pauseMs">> {
  const [volume] = volumes;
  const container = deps.containers
    .list()
    .filter(
      ({ state, spec }) => dump !== undefined && state.kind === "running" && spec.task?.serviceId === dump.serviceId,
    )
    .find(({ mounts }) => mounts.some(({ name }) => name === volume?.name));
  if (dump !== undefined && volume !== undefined && container !== undefined) {
    await using scratch = await openScratch(deps);
    const { directory } = scratch;
    await dumpVolume(deps, { containerId: container.id, command: dump.command, volume, directory }, signal);
    yield { name: volume.name, directory };
    return;
  }
  try {
    yield* deps.copies.of({ volumes, maxPauseMs }, signal);
  } catch (cause) {
    if (!(cause instanceof EngineError)) throw cause;
    const text = messageOf(cause).replace("--max-pause", "the label weft.backup.max-pause, or set weft.backup.dump");
    throw new EngineError(cause.code, text, { cause });
  }
}
