import { Hub } from "../../../lib/base/async.ts";
import { contains, familyOf, isLinkLocal, isLoopback, parseIp } from "../../../lib/base/ip.ts";
import { readLabel } from "../../../lib/base/labels/read.ts";
import type { Log } from "../../../lib/base/log.ts";
import { type Kernel, KernelError } from "../../kernel/mod.ts";
import { withEgressAddress, withoutEgressAddress } from "../drivers/bridge/egress-addresses.ts";
import { parseBridgeOptions } from "../drivers/bridge/options.ts";
import { minIpv6MtuBytes } from "../drivers/overlay/mod.ts";
import { meshPrefix } from "../ingress/mod.ts";
import type { Network } from "../model/model.ts";
import type { Attached } from "./gateway.ts";
import { refusesIpv6 } from "./ipv6-off.ts";
import { isImplicitGateway, type LiveSandbox } from "./live-sandbox.ts";

interface Ipv6EgressDeps {
  readonly kernel: Pick<Kernel, "sourceAddressFor" | "watchForwarding">;
  /** Whether the host has IPv6, and can keep a bridge's containers apart in that family. */
  readonly isSupported: boolean;
  /** The MTU of a bridge that names none. */
  readonly mtuBytes: number;
  /** Makes the host forward IPv6 for containers, if it may. Resolves to whether it does. */
  readonly forwardIpv6: (signal: AbortSignal) => Promise<boolean>;
  readonly log: Log;
}

/** Stands for the internet in a lookup of the host's routes. Nothing is sent to it. */
const anyGlobalAddress = parseIp("2000::");

/**
 * Gives containers with `weft.ipv6-egress` an address and a default route on docker_gwbridge, for as long as the host
 * itself has a route to the IPv6 internet. Without one, their connections fail at once and programs go on to IPv4.
 */
export class Ipv6Egress implements Disposable {
  /** Reports that the host has got or lost its route. The kernel is watched from the first such container on. */
  readonly changes = new Hub<void>();
  readonly #deps: Ipv6EgressDeps;
  #watch: Disposable | undefined;
  #hasRoute = false;

  constructor(deps: Ipv6EgressDeps) {
    this.#deps = deps;
  }

  /** The sandbox's endpoints, with or without that address. Enables forwarding if necessary. */
  async plan(live: LiveSandbox, planned: readonly Attached[], signal: AbortSignal): Promise<readonly Attached[]> {
    const gateway = planned.find(isImplicitGateway);
    if (gateway === undefined) return planned;

    const isWanted = wantsIpv6Egress(live, planned) && this.#canCarry(gateway.network);
    const isGiven = isWanted && (await this.#isAvailable(signal));
    const endpoint = isGiven ? withEgressAddress(gateway.endpoint) : withoutEgressAddress(gateway.endpoint);
    return planned.map((one) => (one === gateway ? { ...gateway, endpoint } : one));
  }

  [Symbol.dispose](): void {
    this.#watch?.[Symbol.dispose]();
  }

  /** An operator's own docker_gwbridge counts only if it is made like Weft's, apart from its IPv4 subnet. */
  #canCarry({ spec, pools }: Network): boolean {
    const { masquerade, icc, gatewayMode, mtuBytes = this.#deps.mtuBytes } = parseBridgeOptions(spec.options);
    const hasOwnIpv6 = pools.some(({ subnet }) => familyOf(subnet.address) === 6);
    const isClosedNat = masquerade && !icc && gatewayMode[6] === "nat" && !spec.internal;
    return this.#deps.isSupported && isClosedNat && !hasOwnIpv6 && mtuBytes >= minIpv6MtuBytes;
  }

  async #isAvailable(signal: AbortSignal): Promise<boolean> {
    if (this.#watch === undefined) {
      this.#watch = this.#deps.kernel.watchForwarding("host", () => this.#refresh());
      this.#hasRoute = this.#readRoute();
    }
    if (!this.#hasRoute) return false;

    try {
      return await this.#deps.forwardIpv6(signal);
    } catch (error) {
      signal.throwIfAborted();
      this.#deps.log.warn("cannot forward IPv6, so a container reaches the outside only over IPv4", { error });
      return false;
    }
  }

  #refresh(): void {
    const before = this.#hasRoute;
    this.#hasRoute = this.#readRoute();
    if (this.#hasRoute !== before) this.changes.emit();
  }

  /** A route is of no use unless the host also has an address to which servers can reply. */
  #readRoute(): boolean {
    try {
      const source = this.#deps.kernel.sourceAddressFor("host", anyGlobalAddress);
      return source !== undefined && !isLinkLocal(source) && !isLoopback(source) && !contains(meshPrefix, source);
    } catch (error) {
      if (!(error instanceof KernelError)) throw error;
      this.#deps.log.debug("cannot look up the host's IPv6 route", { error });
      return this.#hasRoute;
    }
  }
}

/** Whether the container or its service has the label, and no other setting keeps it on IPv4. */
export function wantsIpv6Egress({ kind, request }: LiveSandbox, attached: readonly Attached[]): boolean {
  const gateway = attached.find(isImplicitGateway)?.endpoint;
  if (kind !== "container" || gateway === undefined) return false;
  if (refusesIpv6(request, gateway.request, gateway.interfaceName)) return false;

  // The gateways of `weft.egress` carry only IPv4.
  const tasks = attached.flatMap(({ endpoint }) => endpoint.request.task ?? []);
  if (tasks.some(({ egress }) => egress !== undefined)) return false;

  return readLabel(request.labels, "weft.ipv6-egress") ?? tasks.some(({ ipv6Egress }) => ipv6Egress);
}
