import { isDeepStrictEqual } from "node:util";
import type { Log } from "../../../lib/base/log.ts";
import {
  canFindListeners,
  canWriteHeaders,
  hasConntrackZones,
  type Kernel,
  type TrackedConnection,
} from "../../kernel/mod.ts";
import { type MeshTask, type TaskFeatures, taskObjects } from "./task-desired.ts";

interface TaskTablesDeps {
  readonly kernel: Pick<Kernel, "reconcile" | "tableError" | "trackedConnections">;
  readonly log: Log;
}

/** The most flows of a single request that a new table takes over. A name server has very many, and nearly all are over. */
const maxUnassured = 2048;

/** Installs the mesh's tables in tasks, so that the connections of a task that is already running go on. */
export class TaskTables {
  readonly #deps: TaskTablesDeps;
  /** The units that are complete. A task gains or loses its IPv6 address with `weft.ipv6`. */
  readonly #installed = new Map<string, MeshTask>();
  #features: TaskFeatures | undefined;

  constructor(deps: TaskTablesDeps) {
    this.#deps = deps;
  }

  get features(): TaskFeatures {
    this.#features ??= this.#probe();
    return this.#features;
  }

  /** Idempotent. */
  async ensure(unit: string, task: MeshTask, signal: AbortSignal): Promise<void> {
    if (isDeepStrictEqual(this.#installed.get(unit), task)) return;
    this.#installed.delete(unit);
    const objects = taskObjects(task, { ...this.features, open: this.#connectionsOf(task) });
    await this.#deps.kernel.reconcile(unit, objects, signal);
    this.#installed.set(unit, task);
  }

  remove(unit: string, signal: AbortSignal): Promise<void> {
    this.#installed.delete(unit);
    return this.#deps.kernel.reconcile(unit, [], signal);
  }

  #connectionsOf({ path, address, ipv6 }: MeshTask): readonly TrackedConnection[] {
    const incoming = this.#deps.kernel
      .trackedConnections({ path })
      .filter(({ original }) => original.sourcePort !== undefined && [address, ipv6].includes(original.destination));
    const unassured = incoming.filter(({ isAssured }) => !isAssured);
    return [...incoming.filter(({ isAssured }) => isAssured), ...unassured.slice(0, maxUnassured)];
  }

  #probe(): TaskFeatures {
    const { kernel, log } = this.#deps;
    const hasZones = hasConntrackZones(kernel);
    if (!hasZones) {
      log.warn("without CONFIG_NF_CONNTRACK_ZONES, a client that uses one source port towards two nodes may hang");
    }
    return {
      hasZones,
      findsListeners: canFindListeners(kernel),
      writesHeaders: canWriteHeaders(kernel),
    };
  }
}
