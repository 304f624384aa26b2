// `weft volume restore`: a node makes new volumes from snapshots while the services go on. Only then do they switch.

import { crashPoint } from "../base/crash-point.ts";
import { EngineError, messageOf } from "../base/errors.ts";
import { shell } from "../base/foreign-text.ts";
import { ageOf } from "../base/human-duration.ts";
import { humanSize } from "../base/human-size.ts";
import { newSwarmId } from "../base/ids.ts";
import { isVolumeName, restoredCopyName } from "../engine/mod.ts";
import { keepsVolumes, type RestorePlan } from "../swarm/mod.ts";
import { BackupCalls } from "../wire/gen/node_backups_pb.ts";
import { responseOf } from "./calls.ts";
import { type Catalogue, chooseSnapshot, type VolumeEntry } from "./catalogue.ts";
import type { Report, SwarmBackupDeps } from "./deps.ts";
import { findMismatch, predecessorOf, savedWith, similarNames } from "./related-snapshots.ts";
import type { Repository } from "./repository.ts";

export interface VolumeRestoreRequest {
  readonly names: readonly string[];
  readonly service?: string | undefined;
  readonly nodeId?: string | undefined;
  readonly atMs?: number | undefined;
  /** Makes a volume of this name, and changes no service. */
  readonly as?: string | undefined;
  /** Whether volumes that were saved together with these may keep their current data. */
  readonly only?: boolean | undefined;
  readonly dryRun?: boolean | undefined;
}

/** The repository as it was when the command began. */
export interface Source {
  readonly repository: Repository;
  readonly catalogue: Catalogue;
  readonly report: Report;
}

export async function restoreVolumes(
  deps: SwarmBackupDeps,
  request: VolumeRestoreRequest & Source,
  signal: AbortSignal,
): Promise<void> {
  const { names, service = "", nodeId = "", report } = request;
  if (request.as !== undefined) return await restoreBeside(deps, { ...request, as: request.as }, signal);
  const control = deps.swarm.control();
  for (const name of names) requireSnapshot(request, { name, foreignIds: [] });
  const plan = await control.planRestore({ names, service, nodeId });
  const chosen = chooseSnapshots(plan, request);
  await checkNode(deps, { ...plan, volumes: chosen, downloaded: [] }, signal);
  for (const { entry } of chosen) reportChoice(deps, { ...request, entry, node: plan.node });
  await reportOtherReleases(deps, { entries: chosen.map(({ entry }) => entry), report });
  if (request.dryRun === true) return report(`it would be restored on ${plan.node}; nothing was changed`);
  report(`restoring on ${plan.node}`);
  const tag = newSwarmId(deps.random);
  const volumes = chosen.map((one) => ({
    ...one,
    savedAtMs: one.entry.timeMs,
    restoredAs: one.services.length > 0 ? restoredCopyName(one.name, tag) : one.name,
  }));
  const restored = { ...plan, volumes: volumes.filter(({ services }) => services.length > 0) };
  const made: string[] = [];
  try {
    for (const { entry, restoredAs } of volumes) {
      await download(deps, { ...request, entry, nodeId: plan.nodeId, name: restoredAs }, signal);
      made.push(restoredAs);
      crashPoint("restore.downloaded");
    }
    if (restored.volumes.length === 0)
      return report(`restored ${made.join(", ")}: a service that mounts it will start on ${plan.node}`);
    // The download may have taken hours.
    await checkNode(deps, { ...restored, downloaded: made }, signal);
    await control.switchToRestored(restored);
  } catch (cause) {
    if (made.length === 0 || !(cause instanceof EngineError)) throw cause;
    const left = `${plan.node} has the files as ${made.join(", ")}; if weft volume ls shows no restore, remove that there`;
    throw new EngineError(cause.code, `${messageOf(cause)}; ${left}`, { cause });
  }
  report(`switching ${[...new Set(volumes.flatMap(({ services }) => services))].join(", ")} to the restored data`);
  await control.untilRestored(restored, signal);
  report(
    `restored ${volumes.map(({ name }) => name).join(", ")} on ${plan.node}. Any former data is set aside: weft volume ls shows how to switch back`,
  );
}

/** A volume that must leave a lost node too, but has no snapshot, is left to the user. */
function chooseSnapshots(plan: RestorePlan, request: VolumeRestoreRequest & Source) {
  const { names, catalogue, atMs, report } = request;
  const chosen = plan.volumes.flatMap((volume) => {
    const entry = names.includes(volume.name)
      ? requireSnapshot(request, volume)
      : chooseSnapshot(catalogue, { ...volume, atMs });
    const remedy = shell`weft volume start-empty ${volume.name}`;
    if (entry === undefined)
      report(`${volume.name} has no snapshot, and its service will wait for it; to go on without it, run: ${remedy}`);
    return entry === undefined ? [] : { ...volume, entry };
  });
  if (request.only === true) return chosen;
  const entries = chosen.map(({ entry }) => entry);
  const mismatch = findMismatch(catalogue, entries);
  if (mismatch !== undefined) {
    const found = `${mismatch.names.join(" and ")} belong together, but their newest snapshots are from different backups`;
    const command = `weft volume restore ${chosen.map(({ name }) => name).join(" ")}`;
    const remedy = `run ${command} with --at ${new Date(mismatch.timeMs).toISOString()} for the last one that has both, or with --only to take these`;
    throw new EngineError("conflict", `${found}: ${remedy}`);
  }
  const others = savedWith(catalogue, entries);
  if (others.length === 0 || plan.sourceId !== plan.nodeId) return chosen;
  const found = `${names.join(", ")} was saved together with ${others.join(", ")}, and may not fit the data that is there now`;
  throw new EngineError("conflict", `${found}: name all of them, or add --only`);
}

function requireSnapshot(
  { catalogue, atMs }: VolumeRestoreRequest & Source,
  volume: { readonly name: string; readonly foreignIds: readonly string[] },
): VolumeEntry {
  const entry = chooseSnapshot(catalogue, { ...volume, atMs });
  if (entry !== undefined) return entry;
  const when = atMs === undefined ? "" : ` from ${new Date(atMs).toISOString()} or before`;
  const similar = similarNames(catalogue, volume.name).map((name) => JSON.stringify(name));
  const remedy =
    similar.length > 0
      ? `did you mean ${similar.join(" or ")}? See weft backups ls`
      : "see weft backups ls, or go on without data by weft volume start-empty";
  throw new EngineError("not-found", `there is no snapshot of volume ${JSON.stringify(volume.name)}${when}: ${remedy}`);
}

/** Only the tasks of services with `weft.volumes=keep` stop and wait, and a volume that is in use cannot be set aside. */
export async function checkNode(
  { swarm }: SwarmBackupDeps,
  { nodeId, node, volumes, downloaded }: RestorePlan & { readonly downloaded: readonly string[] },
  signal: AbortSignal,
): Promise<void> {
  const control = swarm.control();
  const names = [...volumes.map(({ name }) => name), ...downloaded];
  const found = await swarm.nodeClient(BackupCalls, nodeId).findVolumes({ names }, signal);
  const gone = downloaded.find((name) => !found.names.includes(name));
  if (gone !== undefined) throw new EngineError("conflict", `volume "${gone}" was removed from node ${node} meanwhile`);
  const taken = volumes.find(({ name, services }) => services.length === 0 && found.names.includes(name));
  if (taken !== undefined) {
    throw new EngineError(
      "conflict",
      `node ${node} has a volume "${taken.name}" that no service uses: remove it, or use --as`,
    );
  }
  for (const { volume, name, taskId } of found.users) {
    const task = taskId === "" ? undefined : await control.findTask(taskId).catch(() => undefined);
    const service = task && (await control.findService(task.serviceId).catch(() => undefined));
    if (keepsVolumes(service?.spec) && task?.weftVolumes.some((claim) => claim.name === volume)) continue;
    const remedy = service
      ? shell`first run docker service scale ${service.spec?.annotations?.name ?? ""}=0`
      : "stop it first";
    throw new EngineError("conflict", `container ${name} uses volume "${volume}" on node ${node}: ${remedy}`);
  }
}

async function restoreBeside(
  deps: SwarmBackupDeps,
  request: VolumeRestoreRequest & Source & { readonly as: string },
  signal: AbortSignal,
): Promise<void> {
  const {
    names: [name = "", other],
    service,
    as,
    report,
  } = request;
  if (other !== undefined || !isVolumeName(as))
    throw new EngineError("invalid", "--as takes a valid name for one volume");
  const known = (await deps.swarm.control().volumes()).find((status) => status.name === as);
  if (known !== undefined) {
    throw new EngineError("conflict", `service ${known.service} has a volume "${as}": choose another name`);
  }
  const volumes = request.catalogue.volumes.filter(
    ({ services }) => service === undefined || services.includes(service),
  );
  const entry = requireSnapshot({ ...request, catalogue: { ...request.catalogue, volumes } }, { name, foreignIds: [] });
  const { id, description } = await deps.swarm.findNode(request.nodeId ?? deps.swarm.info().nodeId);
  reportChoice(deps, { ...request, entry, node: description?.hostname ?? id });
  if (request.dryRun === true) return report(`it would be restored on ${description?.hostname}; nothing was changed`);
  // Labels say which stack owns a volume, and that does not hold under another name.
  await download(deps, { ...request, entry: { ...entry, labels: {} }, nodeId: id, name: as }, signal);
  report(`restored it as ${as} on ${description?.hostname}`);
}

/** @param name of the new volume. If it is empty, the node only checks the files. */
export async function download(
  { swarm }: SwarmBackupDeps,
  {
    repository,
    entry,
    nodeId,
    name,
  }: Pick<Source, "repository"> & { readonly entry: VolumeEntry; readonly nodeId: string; readonly name: string },
  signal: AbortSignal,
): Promise<void> {
  const { snapshotId, labels } = entry;
  const request = { repository: repository.ofVolume(entry.name).reveal(), snapshotId, name, labels };
  const node = (await swarm.findNode(nodeId)).description?.hostname ?? nodeId;
  await responseOf(swarm.nodeClient(BackupCalls, nodeId).restoreSnapshot(request, signal), node);
}

function reportChoice(
  deps: SwarmBackupDeps,
  { entry, node, report, catalogue }: Source & { readonly entry: VolumeEntry; readonly node: string },
): void {
  const timeOf = ({ timeMs }: VolumeEntry) => new Date(timeMs).toISOString();
  report(`${describeSnapshot(deps, entry)}, and has ${humanSize(entry.bytes)}`, {
    volume: entry.name,
    time: timeOf(entry),
    node,
  });
  const former = predecessorOf(catalogue, entry);
  if (former === undefined) return;
  const found = `${entry.name} was started empty, restored or moved before this snapshot`;
  report(`note: ${found}; for the ${humanSize(former.bytes)} that it had until then, use --at ${timeOf(former)}`);
}

async function reportOtherReleases(
  { swarm }: SwarmBackupDeps,
  { entries, report }: { readonly entries: readonly VolumeEntry[]; readonly report: Report },
): Promise<void> {
  const volumes = (await swarm.control().backups())?.volumes ?? [];
  for (const { name, release } of entries) {
    const now = volumes.find((volume) => volume.name === name);
    if (release === undefined || now?.release === undefined || release === now.release) continue;
    report(`warning: ${name} was saved with release ${release} of ${now.stack}, which runs release ${now.release}`);
  }
}

export function describeSnapshot(
  { clock }: SwarmBackupDeps,
  { name, timeMs }: { readonly name: string; readonly timeMs: number },
): string {
  return `${name}: the snapshot is from ${new Date(timeMs).toISOString()}, ${ageOf(timeMs, clock.wall().getTime())}`;
}
