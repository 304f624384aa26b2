import { isDeepStrictEqual } from "node:util";
import type { IpFamily } from "../../base/ip.ts";
import type { Log } from "../../base/log.ts";
import type { Kernel, TrackedConnection } from "../../kernel/mod.ts";
import { type MeshTask, taskObjects } from "./task-desired.ts";
import { migrationElement, unzonedElements, zoneProbe } from "./task-zones.ts";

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
  #hasZones: boolean | undefined;

  constructor(deps: TaskTablesDeps) {
    this.#deps = deps;
  }

  /** Idempotent. */
  async ensure(unit: string, task: MeshTask, signal: AbortSignal): Promise<void> {
    if (isDeepStrictEqual(this.#installed.get(unit), task)) return;
    this.#installed.delete(unit);
    const { kernel } = this.#deps;
    this.#hasZones ??= this.#probeZones();
    const hasZones = this.#hasZones;
    const open = this.#connectionsOf(task);
    const objects = taskObjects(task, { hasZones, open });
    const unzoned = hasZones ? unzonedElements(task, open) : [];
    const migrating = unzoned.length === 0 ? [] : familiesOf(task).map((family) => migrationElement(task, family));
    await kernel.reconcile(unit, [...objects, ...unzoned, ...migrating], signal);
    if (hasZones && (unzoned.length > 0 || open.length === 0)) {
      // More connections may have begun before the table was replaced.
      const all = unzonedElements(task, [...open, ...this.#connectionsOf(task)]);
      if (all.length > 0) await kernel.reconcile(unit, [...objects, ...all], signal);
    }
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

  #probeZones(): boolean {
    const reason = this.#deps.kernel.tableError(zoneProbe);
    // Any other error may pass, and to go without zones would break the connections that have one.
    if (reason?.includes("not supported") !== true) return true;
    const message = "without CONFIG_NF_CONNTRACK_ZONES, a client that uses one source port towards two nodes may hang";
    this.#deps.log.warn(message, { reason });
    return false;
  }
}

function familiesOf({ ipv6 }: MeshTask): readonly IpFamily[] {
  return ipv6 === undefined ? [4] : [4, 6];
}
