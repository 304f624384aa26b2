import { KeyedMutex } from "../../../lib/base/async.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { truth } from "../../../lib/base/labels/grammars.ts";
import type { Log } from "../../../lib/base/log.ts";
import { type Kernel, type Netns, nsKey } from "../../kernel/mod.ts";
import type { Endpoint, NetworkSpec } from "../model/model.ts";
import { ingressSandboxId } from "../model/scope.ts";
import { guardTable, type PortMode, portElements } from "./source-guard-table.ts";

export const sourceGuardKey = "weft.source-guard";

/** Whether the network's options turn the guard on. */
export function hasSourceGuard({ options }: Pick<NetworkSpec, "options">): boolean {
  return truth.parse(options[sourceGuardKey] ?? "") === true;
}

/** @throws {EngineError} `invalid` if a new network's option is malformed, or would have no effect. */
export function checkSourceGuardOption({ driver, options }: Pick<NetworkSpec, "driver" | "options">): void {
  const value = options[sourceGuardKey];
  if (value === undefined) return;
  const isOn = truth.parse(value);
  if (isOn === undefined) {
    throw new EngineError(
      "invalid",
      `invalid ${sourceGuardKey} value ${JSON.stringify(value)}: expected true or false`,
    );
  }
  if (isOn && driver !== "bridge" && driver !== "overlay") {
    throw new EngineError(
      "invalid",
      `${sourceGuardKey} needs the driver bridge or overlay, not ${JSON.stringify(driver)}`,
    );
  }
}

/** An endpoint's port on a bridge, as its driver describes it. */
export interface GuardedPort {
  /** The namespace of the bridge. */
  readonly ns: Netns;
  readonly port: string;
  /** Whose sources are checked: everybody's, those of containers without NET_ADMIN, or nobody's. */
  readonly checks: "all" | "unprivileged" | "none";
}

interface SourceGuardDeps {
  readonly kernel: Pick<Kernel, "reconcile" | "tableError">;
  /** Whether the sandbox's processes have NET_ADMIN. */
  readonly controlsNetwork: (sandboxId: string) => boolean;
  readonly log: Log;
}

/**
 * Keeps the source guard in force for the ports that drivers name. A namespace has the table only while it has such a
 * port, so other networks pay nothing for it. On a kernel that cannot load the table, ports stay unguarded.
 */
export class SourceGuard {
  readonly #deps: SourceGuardDeps;
  /** By endpoint id. */
  readonly #ports = new Map<string, GuardedPort>();
  /** The ids of each namespace's endpoints. */
  readonly #users = new Map<string, Set<string>>();
  /** Allows one change at a time in a namespace. */
  readonly #mutex = new KeyedMutex();
  #support: { readonly warning: string | undefined } | undefined;

  constructor(deps: SourceGuardDeps) {
    this.#deps = deps;
  }

  /** Says so if a network needed the guard and this kernel cannot load it. */
  get warning(): string | undefined {
    return this.#support?.warning;
  }

  /** Guards a port. Call it before the port exists, so that no frame passes unchecked. Idempotent. */
  async ensure(endpoint: Endpoint, port: GuardedPort, signal: AbortSignal): Promise<void> {
    this.#support ??= this.#probe();
    if (this.#support.warning !== undefined) return;
    const { kernel } = this.#deps;
    const { ns } = port;
    await this.#mutex.run(nsKey(ns), async () => {
      this.#ports.set(endpoint.id, port);
      this.#users.getOrInsertComputed(nsKey(ns), () => new Set<string>()).add(endpoint.id);
      await kernel.reconcile(tableUnit(ns), [{ kind: "nft-table", ns, table: guardTable(ns) }], signal);
      const elements = portElements(endpoint, { ...port, mode: this.#modeOf(endpoint, port) });
      await kernel.reconcile(portUnit(endpoint.id), elements, signal);
    });
  }

  /** Follows a change of `controlsNetwork`. Does nothing for an endpoint without a guarded port. */
  async refresh(endpoint: Endpoint, signal: AbortSignal): Promise<void> {
    const port = this.#ports.get(endpoint.id);
    if (port !== undefined) await this.ensure(endpoint, port, signal);
  }

  /** Call it after the port is gone. Idempotent. */
  async remove(endpointId: string, signal: AbortSignal): Promise<void> {
    const ns = this.#ports.get(endpointId)?.ns;
    if (ns === undefined) return;
    const { kernel } = this.#deps;
    await this.#mutex.run(nsKey(ns), async () => {
      await kernel.reconcile(portUnit(endpointId), [], signal);
      const users = this.#users.get(nsKey(ns));
      users?.delete(endpointId);
      if (users?.size === 0) {
        await kernel.reconcile(tableUnit(ns), [], signal);
        this.#users.delete(nsKey(ns));
      }
      this.#ports.delete(endpointId);
    });
  }

  #modeOf({ sandboxId }: Endpoint, { checks }: GuardedPort): PortMode {
    if (sandboxId === ingressSandboxId) return "trusted";
    if (checks === "none") return "open";
    return checks === "unprivileged" && this.#deps.controlsNetwork(sandboxId) ? "router" : "strict";
  }

  #probe(): { readonly warning: string | undefined } {
    const error = this.#deps.kernel.tableError(guardTable("host"));
    if (error === undefined) return { warning: undefined };
    const warning =
      "the source guard is off, so containers can pose as others: the kernel does not filter bridges with nftables. " +
      "Use a kernel with CONFIG_NF_TABLES_BRIDGE";
    this.#deps.log.warn(warning, { error });
    return { warning };
  }
}

function tableUnit(ns: Netns): string {
  return `source-guard/${nsKey(ns)}`;
}

function portUnit(endpointId: string): string {
  return `source-guard/port/${endpointId}`;
}
