import type { Clock } from "../../../lib/base/clock.ts";
import { familyOf } from "../../../lib/base/ip.ts";
import type { Log } from "../../../lib/base/log.ts";
import { KeyedLoop } from "../../../lib/base/reconcile.ts";
import type { Kernel, KernelObject } from "../../kernel/mod.ts";
import { dataPathGuard } from "../firewall/data-path-guard.ts";
import { hostElement } from "../firewall/host-table.ts";
import { type DataPath, dataPathLinks, isSameDataPath } from "../model/data-path-address.ts";
import type { SwarmNetworks } from "../model/swarm.ts";
import { arrivalGuard, segmentLimit } from "./data-path-link.ts";

interface TunnelGuardDeps {
  readonly kernel: Pick<Kernel, "reconcile" | "links" | "routes" | "tableError" | "watchAddresses" | "watchLinks">;
  readonly swarm: () => Pick<SwarmNetworks, "dataPath">;
  readonly clock: Clock;
  readonly log: Log;
}

const unit = "tunnels";

/**
 * Keeps containers from sending to the tunnels of this and other hosts. Such a packet leaves with this host's address,
 * and whoever gets it would take the frame inside for one of the network that it names. Also keeps the tables of
 * data-path-guard.ts and data-path-link.ts in step with the host's interfaces and routes.
 */
export class TunnelGuard implements AsyncDisposable {
  readonly #deps: TunnelGuardDeps;
  readonly #loop: KeyedLoop<string>;
  #guarded: { readonly dataPath: DataPath; readonly watch: Disposable } | undefined;
  #isDataPathOnly = false;
  /** The indexes of the data path's interfaces. */
  #ownLinks: readonly number[] = [];

  constructor(deps: TunnelGuardDeps) {
    this.#deps = deps;
    this.#loop = new KeyedLoop({
      clock: deps.clock,
      apply: (_, signal) => deps.kernel.reconcile(unit, this.#objects(), signal),
      onRefused: (_, error) => deps.log.warn("cannot guard this host's VXLAN traffic", { error }),
      keysPerTurn: Number.POSITIVE_INFINITY,
    });
  }

  /** Installs the guard. Idempotent. Must be called whenever the address or port of tunnels may have changed. */
  async close(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const { dataPath } = this.#deps.swarm();
    if (dataPath === undefined) return;
    const before = this.#guarded;
    const isSame = isSameDataPath(before?.dataPath, dataPath);
    const watch = before?.watch ?? this.#watch();
    this.#guarded = { dataPath, watch };
    if (!isSame || this.#loop.refused.size > 0) this.#loop.mark([unit]);
    await this.#loop.ready(unit);
  }

  /** Removes the guard: this host has no tunnels any more, and the port is one like others. */
  async open(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    this.#guarded?.watch[Symbol.dispose]();
    this.#guarded = undefined;
    this.#loop.mark([unit]);
    await this.#loop.ready(unit);
  }

  /** Sets whether VXLAN is accepted only on the data path's interface. */
  setDataPathOnly(isOn: boolean): void {
    if (isOn === this.#isDataPathOnly) return;
    this.#isDataPathOnly = isOn;
    this.#loop.mark([unit]);
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#guarded?.watch[Symbol.dispose]();
    return this.#loop.stop();
  }

  #watch(): Disposable {
    const { kernel } = this.#deps;
    const onChange = () => this.#loop.mark([unit]);
    using stack = new DisposableStack();
    stack.use(kernel.watchAddresses("host", onChange));
    stack.use(kernel.watchLinks("host", (index) => this.#ownLinks.includes(index), onChange));
    return stack.move();
  }

  #objects(): readonly KernelObject[] {
    if (this.#guarded === undefined) return [];
    const { kernel } = this.#deps;
    const { dataPath } = this.#guarded;
    const element = hostElement(familyOf(dataPath.address), "tunnels", String(dataPath.portHostOrder));
    const host = { links: kernel.links("host"), routes: kernel.routes("host") };
    let table = dataPathGuard(dataPath, { ...host, hasIpsec: true });
    if (table !== undefined && kernel.tableError(table) !== undefined) {
      table = dataPathGuard(dataPath, { ...host, hasIpsec: false });
    }
    const own = dataPathLinks(dataPath, host);
    this.#ownLinks = own.map(({ index }) => index);
    const tables = [table ?? [], segmentLimit(own) ?? [], this.#isDataPathOnly ? arrivalGuard(dataPath, own) : []];
    return [element, ...tables.flat().map((one): KernelObject => ({ kind: "nft-table", ns: "host", table: one }))];
  }
}
