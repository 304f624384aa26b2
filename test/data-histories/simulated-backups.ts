// The leader's real jobs, the nodes' real handlers and the decisions of restore-volumes.ts, with a repository in memory.

import { restoredCopyName } from "../../src/core/engine/mod.ts";
import { chooseSnapshot, readCatalogue } from "../../src/features/backups/swarm/catalogue.ts";
import type { SwarmBackupDeps } from "../../src/features/backups/swarm/deps.ts";
import { Jobs } from "../../src/features/backups/swarm/jobs.ts";
import { nodeHandlers } from "../../src/features/backups/swarm/node-handlers.ts";
import { jobsOf } from "../../src/features/backups/swarm/schedule.ts";
import type { Snapshot } from "../../src/features/backups/swarm/snapshot-list.ts";
import { EngineError } from "../../src/lib/base/errors.ts";
import { newSwarmId } from "../../src/lib/base/ids.ts";
import { Secret } from "../../src/lib/base/secret.ts";
import { planRestore } from "../../src/swarm/manager/volumes/restores/plan.ts";
import { switchToRestored } from "../../src/swarm/manager/volumes/restores/switch.ts";
import type { FakeVolume } from "../../src/swarm/node/tasks/fake-volumes.ts";
import type { ObjectStore } from "../../src/swarm/shared/state/objects.ts";
import { backupOverviewOf } from "../../src/swarm/shared/volumes/backups.ts";
import type { RestoredVolumes } from "../../src/swarm/shared/volumes/model.ts";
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
  /** By the id of the snapshot. */
  readonly #copies = new Map<string, Copy>();
  /** The command ends with the manager that runs it. */
  #command: { readonly objects: ObjectStore; readonly restored: RestoredVolumes } | undefined;

  constructor(swarm: Swarm) {
    this.#swarm = swarm;
  }

  async save(): Promise<Copy | undefined> {
    const overview = backupOverviewOf(this.#swarm.objects());
    const job = overview && jobsOf(overview).find(({ kind }) => kind === "volumes");
    if (overview === undefined || job === undefined) return undefined;
    const jobs = new Jobs(this.#leaderDeps(overview.settings.secret));
    const outcome = await unlessRefused(() => jobs.run(job, overview.settings, new AbortController().signal));
    return outcome && this.#copies.get(readCatalogue(this.#entries).volumes.at(-1)?.snapshotId ?? "");
  }

  #leaderDeps(secret: string): SwarmBackupDeps {
    const { clock } = this.#swarm;
    const control = {
      secrets: async () => [{ spec: { annotations: { name: secret } } }],
      secretData: async () => new Secret(Buffer.from(JSON.stringify({ location: "rest:http://127.0.0.1/shop" }))),
    };
    const restic = {
      ensure: async () => true,
      snapshots: async () => this.#entries,
      backup: async (_: unknown, { tags }: Pick<Snapshot, "tags">) =>
        this.#entries.push({ id: String(this.#entries.length), timeMs: clock.wall().getTime(), tags }),
    };
    const swarm = { control: () => control, nodeClient: (_: unknown, id: string) => nodeHandlers(this.#nodeDeps(id)) };
    return { clock, restic, swarm } as unknown as SwarmBackupDeps;
  }

  /** The directory of a consistent copy is also the id of its snapshot. */
  #nodeDeps(nodeId: string): SwarmBackupDeps {
    const [host, node] = this.#connected(nodeId) ?? [];
    if (host === undefined || node === undefined) throw new EngineError("unavailable", "the node is not connected");
    const copy = ({ name, rows }: FakeVolume) => {
      const directory = String(this.#copies.size).padStart(64, "0");
      this.#copies.set(directory, { host, name, rows: [...rows] });
      return { name, directory };
    };
    return {
      clock: this.#swarm.clock,
      volumes: node.volumes,
      containers: { list: () => [] },
      copies: { of: ({ volumes }: { volumes: readonly FakeVolume[] }) => volumes.map(copy) },
      restic: {
        backup: async (_: unknown, { source }: { source: { directory: string } }) => ({
          id: source.directory,
          bytes: 0,
        }),
      },
    } as unknown as SwarmBackupDeps;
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
    const rows = this.#copies.get(entry?.snapshotId ?? "")?.rows;
    const isUsed = volume.services.length > 0;
    const name = isUsed ? restoredCopyName(volumeName, newSwarmId(this.#swarm.random)) : volumeName;
    if (rows === undefined || node.volumes.records.has(name)) return undefined;
    node.volumes.put({ ...node.volumes.ensure(name), rows: [...rows] });
    const volumes = [{ ...volume, restoredAs: name, savedAtMs: entry?.timeMs ?? 0 }];
    if (isUsed) this.#command = { objects, restored: { ...plan, volumes } };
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
