// The decisions of src/swarm-backup/jobs.ts and restore-volumes.ts, with a repository in memory.
import { EngineError } from "../../src/base/errors.ts";
import { newSwarmId } from "../../src/base/ids.ts";
import { restoredCopyName } from "../../src/engine/mod.ts";
import { planRestore } from "../../src/manager/volumes/restores/plan.ts";
import { switchToRestored } from "../../src/manager/volumes/restores/switch.ts";
import type { ObjectStore } from "../../src/swarm/state/objects.ts";
import type { RestoredVolumes } from "../../src/swarm/swarm.ts";
import { backupOverviewOf } from "../../src/swarm/volumes/backups.ts";
import { chooseSnapshot, readCatalogue, volumeTags } from "../../src/swarm-backup/catalogue.ts";
import { jobsOf } from "../../src/swarm-backup/schedule.ts";
import type { Snapshot } from "../../src/swarm-backup/snapshot-list.ts";
import type { Copy, Snapshots } from "./history.ts";
import type { Environment } from "./simulated-manager.ts";
import type { SimulatedNode } from "./simulated-node.ts";
import { volumeName } from "./steps.ts";

interface Swarm extends Environment {
  readonly nodes: ReadonlyMap<number, SimulatedNode>;
  readonly objects: () => ObjectStore;
}

export class SimulatedBackups implements Snapshots {
  readonly #swarm: Swarm;
  readonly #entries: Snapshot[] = [];
  readonly #rows = new Map<string, readonly number[]>();
  /** The command ends with the manager that runs it. */
  #command: { readonly objects: ObjectStore; readonly restored: RestoredVolumes } | undefined;

  constructor(swarm: Swarm) {
    this.#swarm = swarm;
  }

  async save(): Promise<Copy | undefined> {
    const overview = backupOverviewOf(this.#swarm.objects());
    const [item] = (overview ? jobsOf(overview) : []).flatMap((job) => (job.kind === "volumes" ? job.items : []));
    const [host, node] = this.#connected(item?.nodeId) ?? [];
    if (item?.identity === undefined || host === undefined) return undefined;
    const { name, identity, services } = item;
    const volume = node?.volumes.records.get(name);
    if (volume?.identity?.id !== identity.id || volume.identity.generation !== identity.generation) return undefined;
    const [id, timeMs] = [String(this.#entries.length).padStart(64, "0"), this.#swarm.clock.wall().getTime()];
    const saved = { name, identity, services: [...services], snapshotId: id, timeMs, bytes: 0, labels: {} };
    this.#entries.push({ id, timeMs, tags: volumeTags([saved]) });
    this.#rows.set(id, [...volume.rows]);
    return { host, name, rows: [...volume.rows] };
  }

  async download({ skipped, to }: Parameters<Snapshots["download"]>[0]): Promise<Copy | undefined> {
    const objects = this.#swarm.objects();
    this.#command = undefined;
    const request = { names: [volumeName], service: "", nodeId: this.#swarm.nodes.get(to)?.nodeId ?? "" };
    const plan = await unlessRefused(async () => planRestore(objects, request));
    const [volume] = plan?.volumes ?? [];
    const [host, node] = this.#connected(plan?.nodeId) ?? [];
    if (plan === undefined || volume === undefined || host === undefined || node === undefined) return undefined;
    const atMs = skipped === 0 ? undefined : (this.#entries.at(-skipped)?.timeMs ?? 0) - 1;
    const entry = chooseSnapshot(readCatalogue(this.#entries), { ...volume, atMs });
    const rows = this.#rows.get(entry?.snapshotId ?? "");
    const isUsed = volume.services.length > 0;
    const name = isUsed ? restoredCopyName(volumeName, newSwarmId(this.#swarm.random)) : volumeName;
    if (rows === undefined || node.volumes.records.has(name)) return undefined;
    node.volumes.put({ ...node.volumes.ensure(name), rows: [...rows] });
    if (isUsed) this.#command = { objects, restored: { ...plan, volumes: [{ ...volume, restoredAs: name }] } };
    return { host, name, rows };
  }

  async switchOver(): Promise<boolean> {
    const { objects, restored } = this.#command ?? {};
    this.#command = undefined;
    if (objects !== this.#swarm.objects() || restored === undefined) return false;
    const id = newSwarmId(this.#swarm.random);
    const write = () => objects.write((draft) => switchToRestored(draft, restored, id)).then(() => true);
    return (await unlessRefused(write)) ?? false;
  }

  #connected(nodeId: string | undefined) {
    return [...this.#swarm.nodes].find(([, node]) => node.nodeId === nodeId && node.isConnected);
  }
}

async function unlessRefused<T>(act: () => Promise<T>): Promise<T | undefined> {
  try {
    return await act();
  } catch (error) {
    if (error instanceof EngineError) return undefined;
    throw error;
  }
}
