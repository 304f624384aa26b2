// Brings a swarm back from its repository. A file in the data root has the phase, so the same request continues:
//
//   no file --- images and records are restored, weftd restarts ---> records
//   records --- this host is the only manager, backups are held, lost nodes are removed ---> volumes
//   volumes --- each kept volume is restored ---> no file

import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import type { Readable } from "node:stream";
import * as z from "zod";
import { writeFileAtomic } from "../base/atomic-file.ts";
import { crashPoint } from "../base/crash-point.ts";
import { EngineError, messageOf } from "../base/errors.ts";
import { shell } from "../base/foreign-text.ts";
import { tryParseIp } from "../base/ip.ts";
import { Secret } from "../base/secret.ts";
import { type BackupVolume, parseJson, probeHost } from "../swarm/mod.ts";
import { NodeStatus_State } from "../wire/gen/swarm_types_pb.ts";
import type { RecordsEntry, SavedImage } from "./catalogue.ts";
import type { Report, SwarmBackupDeps } from "./deps.ts";
import { imagesInUse, openRecords, readImages } from "./records.ts";
import type { Repository } from "./repository.ts";
import { describeSnapshot, restoreVolumes, type Source } from "./restore-volumes.ts";
import { groupsOf } from "./schedule.ts";
import { fetchCatalogue, readOverview, requireRepositoryId, storeRepository } from "./settings.ts";

export interface RecoverRequest {
  readonly repository: Repository;
  readonly advertiseAddress: string;
  readonly atMs?: number | undefined;
  /** Whether only the managers are lost. Other nodes may then have newer data, so no volume is restored. */
  readonly keepNodes?: boolean | undefined;
  readonly report: Report;
}

const fileName = "recovery.json";
const recovery = z.object({
  phase: z.enum(["records", "volumes"]),
  nodeId: z.string(),
  entryId: z.string(),
  isLocked: z.boolean(),
  atMs: z.number().optional(),
  keepNodes: z.boolean(),
});
type Recovery = z.infer<typeof recovery>;

const pathIn = (dataRoot: string) => join(dataRoot, "weft", fileName);

/** Undefined unless a recovery of this host's swarm is unfinished. */
export async function readRecovery({ dataRoot, swarm }: SwarmBackupDeps): Promise<Recovery | undefined> {
  const found = recovery.safeParse(parseJson(await readFile(pathIn(dataRoot), "utf8").catch(() => ""))).data;
  const { state, nodeId } = swarm.info();
  return state !== "inactive" && (nodeId === "" || nodeId === found?.nodeId) ? found : undefined;
}

/** @returns `restart` if weftd must restart, and the request be repeated. */
export async function recoverSwarm(
  deps: SwarmBackupDeps,
  request: RecoverRequest,
  signal: AbortSignal,
): Promise<"restart" | "done"> {
  const state = await readRecovery(deps);
  if (state === undefined) {
    await restoreRecords(deps, request, signal);
    return "restart";
  }
  const source = { ...request, catalogue: await fetchCatalogue(deps, request.repository, signal, request.report) };
  if (state.phase === "records") {
    await takeOverSwarm(deps, { ...request, state }, signal);
    await writeFileAtomic(pathIn(deps.dataRoot), JSON.stringify({ ...state, phase: "volumes" }));
    crashPoint("recovery.manager");
  }
  if (state.keepNodes) request.report("no volume was restored; for those on lost nodes, run weft volume restore");
  const waiting = state.keepNodes ? [] : await restoreLostVolumes(deps, { ...source, atMs: state.atMs }, signal);
  const saved = source.catalogue.records.find(({ entryId }) => entryId === state.entryId)?.images ?? [];
  const used = await imagesInUse(deps);
  // The swarm may have run for a while, so a name that is taken can belong to a newer build.
  const taken = new Set((await deps.images.list()).flatMap(({ repoTags }) => repoTags));
  const images = saved
    .map(({ id, names }) => ({ id, names: names.filter((name) => !taken.has(name)) }))
    .filter(({ id, names }) => used.ids.has(id) || names.some((name) => used.names.has(name)));
  const hasImages = await loadImages(deps, { ...request, images }, signal);
  if (waiting.length > 0 || !hasImages) {
    const found =
      waiting.length > 0 ? `the services of ${waiting.join(", ")} wait for their data` : "images are missing";
    const remedy = "see the reasons above, add the nodes or node labels that they need, and run this command again";
    throw new EngineError(
      "conflict",
      `the swarm runs, but ${found}: ${waiting.length > 0 ? remedy : "run this command again, or deploy them"}`,
    );
  }
  await rm(pathIn(deps.dataRoot));
  return "done";
}

async function restoreRecords(deps: SwarmBackupDeps, request: RecoverRequest, signal: AbortSignal): Promise<void> {
  const { backups } = deps;
  const { repository, atMs, keepNodes = false, report } = request;
  const occupants = await backups.occupants();
  if (occupants.length > 0) {
    throw new EngineError(
      "conflict",
      `nothing was restored, because this host is not empty: it has ${occupants.join(", ")}`,
    );
  }
  const { records } = await fetchCatalogue(deps, repository, signal, report);
  const entry = records.findLast(({ timeMs }) => timeMs <= (atMs ?? timeMs));
  if (entry === undefined) {
    throw new EngineError(
      "not-found",
      `${repository.name} has no snapshot of a swarm${atMs === undefined ? "" : " from that time or before"}`,
    );
  }
  await checkIsLost(entry, request, signal);
  report(describeSnapshot(deps, { name: "the swarm", timeMs: entry.timeMs }));
  // An image that fails is tried again at the end, so that it keeps no data from coming back.
  await loadImages(deps, { ...request, images: entry.images }, signal);
  const { nodeId, entryId, isLocked } = entry;
  const state: Recovery = { phase: "records", nodeId, entryId, isLocked, atMs, keepNodes };
  const { file, keys } = await openRecords(deps, { repository, entry }, signal);
  const { contents } = await backups.restore(
    { file, keys, notes: new Map([[fileName, JSON.stringify(state)]]) },
    signal,
  );
  const { services, secrets, configs } = contents.swarm;
  report(`restored ${services.length} services, ${secrets} secrets and ${configs} configs`);
}

/** Loads those that this host lacks, or has without their names. @returns whether it has all. */
async function loadImages(
  deps: SwarmBackupDeps,
  { repository, report, images: all }: RecoverRequest & Pick<RecordsEntry, "images">,
  signal: AbortSignal,
): Promise<boolean> {
  const { images } = deps;
  const here = await images.list();
  const missing = all.filter(
    ({ id, names }) => !here.some((image) => image.id === id && names.every((name) => image.repoTags.includes(name))),
  );
  const read = async ({ id, names }: SavedImage, archive: Readable) => {
    await images.load(archive, () => {}, signal);
    crashPoint("recovery.image-loaded");
    for (const name of names) await images.tag(id, name);
    report(`restored image ${names[0] ?? id}`);
  };
  const problems = await readImages(deps, { repository, images: missing, read }, signal);
  for (const problem of problems) report(problem);
  return problems.length === 0;
}

/** The restored manager has the swarm's keys. It would take the nodes of a swarm that still runs. */
async function checkIsLost({ nodes }: RecordsEntry, { keepNodes }: RecoverRequest, signal: AbortSignal): Promise<void> {
  const probed = nodes.filter(
    ({ address, isManager }) => tryParseIp(address) !== undefined && (isManager || !keepNodes),
  );
  const results = await Promise.all(probed.map(({ address }) => probeHost(address, signal)));
  const running = probed.find((_, index) => results[index] === "listening");
  if (running === undefined) return;
  const remedy = running.isManager
    ? "if it has lost its quorum, run docker swarm init --force-new-cluster there"
    : "shut it down, or add --keep-nodes if only the managers are lost";
  const node = `${running.isManager ? "manager" : "node"} ${running.name} (${running.address})`;
  throw new EngineError("conflict", `nothing was restored, because the swarm's ${node} still runs: ${remedy}`);
}

async function takeOverSwarm(
  deps: SwarmBackupDeps,
  request: RecoverRequest & { readonly state: Recovery },
  signal: AbortSignal,
): Promise<void> {
  const { swarm } = deps;
  const { repository, state, advertiseAddress, report } = request;
  if (swarm.info().state === "locked") {
    const {
      keys: [key],
    } = await openRecords(deps, { repository, entry: state }, signal);
    await swarm.unlock(key ?? new Secret(""), signal).catch((error: unknown) => {
      // One of several managers is unlocked, and then finds no leader.
      if (swarm.info().state === "locked") throw error;
    });
  }
  const unchanged = {
    listenAddress: "",
    dataPathAddress: "",
    dataPathPort: 0,
    autoLock: false,
    defaultAddressPools: [],
    subnetSize: 0,
  };
  await swarm.init(
    { ...unchanged, advertiseAddress, forceNewCluster: true, availability: "active", spec: undefined },
    signal,
  );
  // The storage may have other credentials now, or be a copy.
  const repositoryId = await requireRepositoryId(deps, repository, signal);
  await storeRepository(deps, repository, { ...(await readOverview(deps)).settings, repositoryId, mode: "held" });
  report(`this host is the swarm's only manager, at ${swarm.info().nodeAddress}`);
  report("backups are held, in case this is a rehearsal; to make them from this swarm, run: weft backups enable");
  if (state.keepNodes) return;
  const lost = (await swarm.nodes()).filter(
    ({ id, status }) => id !== state.nodeId && status?.state !== NodeStatus_State.READY,
  );
  for (const { id } of lost) await swarm.removeNode(id, true);
  if (lost.length > 0)
    report(`removed the lost nodes ${lost.map(({ description }) => description?.hostname).join(", ")}`);
}

/** One volume that fails stops no other. @returns the names of those that have failed. */
async function restoreLostVolumes(
  deps: SwarmBackupDeps,
  source: Source & { readonly atMs: number | undefined },
  signal: AbortSignal,
): Promise<readonly string[]> {
  const failed = new Set<string>();
  for (const {
    name,
    services: [service = ""],
  } of (await readOverview(deps)).volumes) {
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
