import { KeyedMutex } from "../../../lib/base/async.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { contains, type IpAddress } from "../../../lib/base/ip.ts";
import { truth } from "../../../lib/base/labels/grammars.ts";
import type { Log } from "../../../lib/base/log.ts";
import { type Kernel, type KernelObject, type Netns, type NftTable, nftTables, nsKey } from "../../kernel/mod.ts";
import type { Host } from "../model/host.ts";
import type { Endpoint, NetworkSpec, SandboxRequest } from "../model/model.ts";
import { ingressSandboxId } from "../model/scope.ts";
import {
  advertisementElements,
  advertisementTable,
  autoconfiguredElements,
  guardTable,
  protectedElements,
  routerElements,
  strictElements,
} from "./source-guard-table.ts";

export const sourceGuardKey = "weft.source-guard";

/** Whether the guard applies to an endpoint of a network that may decline it. */
export function hasSourceGuard(
  { options }: Pick<NetworkSpec, "options">,
  endpoint: Pick<Endpoint, "beganGuarded">,
): boolean {
  return truth.parse(options[sourceGuardKey] ?? "") ?? endpoint.beganGuarded === true;
}

/** A network's option demands this of an endpoint's port. */
export function checksOf(spec: Pick<NetworkSpec, "options">, endpoint: Pick<Endpoint, "beganGuarded">): Checks {
  if (!hasSourceGuard(spec, endpoint)) return "none";
  return truth.parse(spec.options[sourceGuardKey] ?? "") === true ? "strict" : "usual";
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

/**
 * A network demands one of these checks at its ports.
 *
 * | checks    | for                                | with NET_ADMIN it may send               | other containers may send       |
 * |-----------|------------------------------------|------------------------------------------|---------------------------------|
 * | `none`    | the option `false`                 | anything                                 | anything                        |
 * | `usual`   | all others                         | anything, as may one that forwards       | from any of their own addresses |
 * | `strict`  | `true`, and bridges without `icc`  | from any address, but claim no neighbour | from their addresses there      |
 * | `ingress` | the ingress network                | from its addresses there                 | from their addresses there      |
 */
type Checks = "none" | "usual" | "strict" | "ingress";

/** An endpoint's port on a bridge, as its driver describes it. */
export interface GuardedPort {
  /** The namespace of the bridge. */
  readonly ns: Netns;
  readonly port: string;
  readonly checks: Checks;
  /** Set on a user's own bridge, where only the port tells a container's router advertisement from a real router's. */
  readonly isBesideRouters?: boolean;
}

/** A port's elements, and the table that has them. */
interface PortRules {
  readonly table: NftTable;
  readonly elements: readonly KernelObject[];
}

interface SourceGuardDeps extends Pick<Host, "liveSandboxes"> {
  readonly kernel: Pick<Kernel, "reconcile" | "tableError">;
  readonly catalogue: Pick<Host["catalogue"], "network" | "endpointsOf">;
  readonly log: Log;
}

/**
 * Keeps the source guard in force for the ports that drivers name. A namespace has a table only while a port needs it.
 * On a kernel that cannot load the tables, ports stay unguarded.
 */
export class SourceGuard {
  readonly #deps: SourceGuardDeps;
  /** By endpoint id. */
  readonly #ports = new Map<string, GuardedPort>();
  /** The ids of the endpoints that need a table, by its unit. */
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
    if (port.checks === "none" && port.isBesideRouters !== true) return;
    this.#support ??= this.#probe();
    if (this.#support.warning !== undefined) return;

    await this.#mutex.run(nsKey(port.ns), async () => {
      this.#ports.set(endpoint.id, port);
      await this.#apply(endpoint.id, { ns: port.ns, rules: this.#rulesOf(endpoint, port) }, signal);
    });
  }

  /** Follows a change of the sandbox's rights or networks. Does nothing for an endpoint without a guarded port. */
  async refresh(endpoint: Endpoint, signal: AbortSignal): Promise<void> {
    const port = this.#ports.get(endpoint.id);
    if (port !== undefined) await this.ensure(endpoint, port, signal);
  }

  /** Call it after the port is gone. Idempotent. */
  async remove(endpointId: string, signal: AbortSignal): Promise<void> {
    const ns = this.#ports.get(endpointId)?.ns;
    if (ns === undefined) return;
    await this.#mutex.run(nsKey(ns), async () => {
      await this.#apply(endpointId, { ns, rules: undefined }, signal);
      this.#ports.delete(endpointId);
    });
  }

  /** Gives a port exactly these rules, and removes a table that has lost its last port. */
  async #apply(
    endpointId: string,
    { ns, rules }: { readonly ns: Netns; readonly rules: PortRules | undefined },
    signal: AbortSignal,
  ): Promise<void> {
    const { kernel } = this.#deps;
    const needed = rules && tableUnit(ns, rules.table);
    if (rules !== undefined && needed !== undefined) {
      this.#users.getOrInsertComputed(needed, () => new Set<string>()).add(endpointId);
      await kernel.reconcile(needed, [{ kind: "nft-table", ns, table: rules.table }], signal);
    }
    await kernel.reconcile(portUnit(endpointId), rules?.elements ?? [], signal);

    for (const table of [nftTables.sourceGuard, nftTables.advertisements]) {
      const unit = tableUnit(ns, table);
      const users = this.#users.get(unit);
      if (unit === needed || users === undefined) continue;
      users.delete(endpointId);
      if (users.size > 0) continue;
      await kernel.reconcile(unit, [], signal);
      this.#users.delete(unit);
    }
  }

  /** Undefined if the port needs none. */
  #rulesOf(endpoint: Endpoint, guarded: GuardedPort): PortRules | undefined {
    const { ns, checks, isBesideRouters } = guarded;
    const port = { ...guarded, endpoint };
    const request = this.#deps.liveSandboxes.get(endpoint.sandboxId)?.request;
    const isRouter = request !== undefined && isRouting(request);

    if (checks === "none" || (checks === "usual" && isRouter)) {
      return isBesideRouters ? { table: advertisementTable, elements: advertisementElements(port) } : undefined;
    }

    const table = guardTable(ns, { dropsAllTags: ns !== "host" && checks !== "usual" });
    // The routing mesh forwards with its clients' addresses.
    if (endpoint.sandboxId === ingressSandboxId) return { table, elements: protectedElements(port) };
    if (checks === "ingress") return { table, elements: strictElements(port) };
    if (checks === "strict" && request?.controlsNetwork === true) return { table, elements: routerElements(port) };
    if (checks === "strict") return { table, elements: [...strictElements(port), ...protectedElements(port)] };

    const own = strictElements(port, this.#otherAddresses(endpoint));
    return { table, elements: [...own, ...autoconfiguredElements(port)] };
  }

  /**
   * The addresses that the container's programs see on its other networks. A socket with one of them sends through any interface.
   * One that lies in this network's subnets does not count, because it may be a neighbour's.
   * An HTTP proxy binds no socket to its address on a route's network, and may be on hundreds of those.
   */
  #otherAddresses({ sandboxId, networkId, request }: Endpoint): readonly IpAddress[] {
    if (request.isAutomatic) return [];
    const { catalogue } = this.#deps;
    const pools = catalogue.network(networkId)?.pools ?? [];
    return catalogue
      .endpointsOf(sandboxId)
      .filter((other) => other.hiddenBehind === undefined && !other.request.isAutomatic)
      .flatMap(({ ipv4, ipv6 }) => [ipv4?.address, ipv6?.address])
      .filter((address) => address !== undefined)
      .filter((address) => !pools.some(({ subnet }) => contains(subnet, address)));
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

const forwardingSysctl = /^net\.(ipv4\.ip_forward|ipv[46]\.conf\.[^.]+\.forwarding)$/;

/** Whether the sandbox may change its network, or was told to forward. */
function isRouting({ controlsNetwork, sysctls }: SandboxRequest): boolean {
  const forwards = Object.entries(sysctls).some(([name, value]) => forwardingSysctl.test(name) && Number(value) > 0);
  return controlsNetwork === true || forwards;
}

function tableUnit(ns: Netns, { name }: Pick<NftTable, "name">): string {
  return `source-guard/${name}/${nsKey(ns)}`;
}

function portUnit(endpointId: string): string {
  return `source-guard/port/${endpointId}`;
}
