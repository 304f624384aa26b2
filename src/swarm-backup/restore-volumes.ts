// `weft volume restore`: a node makes new volumes from snapshots while the services go on. Only then do they switch.
import { EngineError, hasCode, messageOf } from "../base/errors.ts";
import { shell } from "../base/foreign-text.ts";
import { ageOf } from "../base/human-duration.ts";
import { newSwarmId } from "../base/ids.ts";
import { isVolumeName, restoredCopyName } from "../engine/mod.ts";
import { keepsVolumes, type RestorePlan } from "../swarm/mod.ts";
import { BackupCalls } from "../wire/gen/node_backups_pb.ts";
import { VolumeCalls } from "../wire/gen/node_volumes_pb.ts";
import { responseOf } from "./calls.ts";
import { type Catalogue, chooseSnapshot, type VolumeEntry } from "./catalogue.ts";
import type { Report, SwarmBackupDeps } from "./deps.ts";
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
  for (const { name } of chosen) await checkNoOtherUsers(deps, { plan, name }, signal);
  for (const { entry } of chosen) reportChoice(deps, { entry, node: plan.node, report });
  if (request.dryRun === true) return report(`it would be restored on ${plan.node}; nothing was changed`);
  report(`restoring on ${plan.node}`);
  const tag = newSwarmId(deps.random);
  const volumes = chosen.map((one) => ({
    ...one,
    restoredAs: one.services.length > 0 ? restoredCopyName(one.name, tag) : one.name,
  }));
  const restored = { ...plan, volumes: volumes.filter(({ services }) => services.length > 0) };
  const made: string[] = [];
  try {
    for (const { entry, restoredAs } of volumes) {
      await download(deps, { ...request, entry, nodeId: plan.nodeId, name: restoredAs }, signal);
      made.push(restoredAs);
    }
    if (restored.volumes.length === 0)
      return report(`restored ${made.join(", ")}: a service that mounts it will start on ${plan.node}`);
    await control.switchToRestored(restored);
  } catch (cause) {
    if (made.length === 0 || !(cause instanceof EngineError)) throw cause;
    const left = `${plan.node} has the files as ${made.join(", ")}; if weft volume ls shows no restore, remove that there`;
    throw new EngineError(cause.code, `${messageOf(cause)}; ${left}`, { cause });
  }
  report(`switching ${[...new Set(volumes.flatMap(({ services }) => services))].join(", ")} to the restored data`);
  await control.untilRestored(restored, signal);
  report(
    `restored ${volumes.map(({ name }) => name).join(", ")} on ${plan.node}. Former data is set aside: see weft volume ls`,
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
  const together = catalogue.volumes.filter(({ entryId }) => chosen.some(({ entry }) => entry.entryId === entryId));
  const others = [...new Set(together.map(({ name }) => name)).difference(new Set(chosen.map(({ name }) => name)))];
  if (others.length === 0 || request.only === true || plan.sourceId !== plan.nodeId) return chosen;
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
  throw new EngineError(
    "not-found",
    `there is no snapshot of volume ${JSON.stringify(volume.name)}${when}: see weft backups ls`,
  );
}

/** Only the tasks of services with `weft.volumes=keep` stop and wait, and a volume that is in use cannot be set aside. */
async function checkNoOtherUsers(
  { swarm }: SwarmBackupDeps,
  { plan, name }: { readonly plan: RestorePlan; readonly name: string },
  signal: AbortSignal,
): Promise<void> {
  const control = swarm.control();
  const details = await swarm
    .nodeClient(VolumeCalls, plan.nodeId)
    .inspectVolume({ name }, signal)
    .catch((error: unknown) => {
      if (hasCode(error, "not-found")) return undefined;
      throw error;
    });
  const services = plan.volumes.find((volume) => volume.name === name)?.services ?? [];
  if (details !== undefined && services.length === 0) {
    throw new EngineError(
      "conflict",
      `node ${plan.node} has a volume "${name}" that no service uses: remove it, or use --as`,
    );
  }
  for (const user of details?.users ?? []) {
    const task = await control.findTask(user.taskId || "none").catch(() => undefined);
    const service = task && (await control.findService(task.serviceId).catch(() => undefined));
    if (keepsVolumes(service?.spec) && task?.weftVolumes.some((claim) => claim.name === name)) continue;
    const remedy = service
      ? shell`first run docker service scale ${service.spec?.annotations?.name ?? ""}=0`
      : "stop it first";
    throw new EngineError("conflict", `container ${user.name} uses volume "${name}" on node ${plan.node}: ${remedy}`);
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
  reportChoice(deps, { entry, node: description?.hostname ?? id, report });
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
  await responseOf(swarm.nodeClient(BackupCalls, nodeId).restoreSnapshot(request, signal));
}

function reportChoice(
  deps: SwarmBackupDeps,
  { entry, node, report }: { readonly entry: VolumeEntry; readonly node: string; readonly report: Report },
): void {
  report(describeSnapshot(deps, entry), { volume: entry.name, time: new Date(entry.timeMs).toISOString(), node });
}

export function describeSnapshot(
  { clock }: SwarmBackupDeps,
  { name, timeMs }: { readonly name: string; readonly timeMs: number },
): string {
  return `${name}: the snapshot is from ${new Date(timeMs).toISOString()}, ${ageOf(timeMs, clock.wall().getTime())}`;
}
