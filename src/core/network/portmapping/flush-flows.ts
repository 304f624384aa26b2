import { messageOf } from "../../../lib/base/errors.ts";
import { familyOf, type IpAddress, type IpFamily } from "../../../lib/base/ip.ts";
import type { Log } from "../../../lib/base/log.ts";
import type { ConntrackMatch, Kernel } from "../../kernel/mod.ts";
import type { Endpoint } from "../model/model.ts";

interface FlowsDeps {
  readonly kernel: Pick<Kernel, "links" | "flushConntrack">;
  readonly log: Log;
}

/** Ends the UDP flows that would not go where an endpoint's ports lead now. Never throws. */
export async function flushChangedFlows(
  deps: FlowsDeps,
  { before, after }: Readonly<Record<"before" | "after", Endpoint | undefined>>,
  signal: AbortSignal,
): Promise<void> {
  for (const family of [4, 6] as const) {
    const addressOf = (endpoint: Endpoint | undefined) => (family === 4 ? endpoint?.ipv4 : endpoint?.ipv6)?.address;
    const [had, has] = [udpPortsOf(before, family), udpPortsOf(after, family)];
    const former = addressOf(before);
    if (former !== undefined && had.difference(has).size > 0) await flushFlowsTo(deps, former, signal);
    const ports = has.difference(had);
    if (ports.size > 0) await flushEarlierFlows(deps, { ports, targets: [addressOf(after)], family }, signal);
  }
}

/**
 * Ends the UDP flows of whoever had a new endpoint's addresses before. The endpoint would get their replies, and its own
 * packets their translation and their way through the firewall. Never throws.
 */
export async function flushInheritedFlows(
  { kernel, log }: { readonly kernel: Pick<Kernel, "flushUdpFlowsFrom">; readonly log: Log },
  { ipv4, ipv6 }: Endpoint,
  signal: AbortSignal,
): Promise<void> {
  for (const source of [ipv4?.address, ipv6?.address]) {
    if (source !== undefined) await bestEffort(log, () => kernel.flushUdpFlowsFrom("host", source, signal));
  }
}

function udpPortsOf(endpoint: Endpoint | undefined, family: IpFamily): ReadonlySet<number> {
  const bindings = endpoint?.ports.filter((one) => one.protocol === "udp" && familyOf(one.hostAddress) === family);
  return new Set(bindings?.map(({ hostPort }) => hostPort));
}

interface NewPorts {
  readonly ports: ReadonlySet<number>;
  readonly targets: readonly (IpAddress | undefined)[];
  /** Undefined for both. */
  readonly family?: IpFamily;
}

/**
 * Ends UDP flows to these ports of this host that began before the ports were published; they would keep their old
 * destination. Flows to the same ports of other hosts are not touched, nor are those that already go to one of
 * `targets`, as after a restart. Never throws.
 */
export function flushEarlierFlows(
  { kernel, log }: FlowsDeps,
  { ports, targets, family }: NewPorts,
  signal: AbortSignal,
): Promise<void> {
  let own: ReadonlySet<IpAddress> | undefined;
  // The host's addresses are only looked up if there is such a flow.
  const isOriginalAddress = (ip: IpAddress) => {
    own ??= new Set(kernel.links("host").flatMap((link) => link.addresses.map(({ address }) => address)));
    return own.has(ip);
  };
  const isReplySource = (ip: IpAddress) => !targets.includes(ip) && (family === undefined || familyOf(ip) === family);
  return bestEffort(log, () =>
    kernel.flushConntrack("host", { protocol: "udp", originalPorts: ports, isOriginalAddress, isReplySource }, signal),
  );
}

/** Ends the UDP flows that were led to these ports of `targets` from addresses that are not open any more. Never throws. */
export function flushClosedFlows(
  { kernel, log }: FlowsDeps,
  flows: {
    readonly ports: ReadonlySet<number>;
    readonly open: readonly IpAddress[];
    readonly targets: readonly IpAddress[];
  },
  signal: AbortSignal,
): Promise<void> {
  const match = {
    protocol: "udp",
    replyPorts: flows.ports,
    isOriginalAddress: (ip: IpAddress) => !flows.open.includes(ip),
    isReplySource: (ip: IpAddress) => flows.targets.includes(ip),
  } as const;
  return bestEffort(log, () => kernel.flushConntrack("host", match, signal));
}

/** Ends UDP flows that were led to this address, which serves nobody any more. Never throws. */
export function flushFlowsTo({ kernel, log }: FlowsDeps, replySource: IpAddress, signal: AbortSignal): Promise<void> {
  return bestEffort(log, () => kernel.flushConntrack("host", { protocol: "udp", replySource }, signal));
}

/** Ends all UDP flows through a namespace. Never throws. */
export function flushFlowsIn({ kernel, log }: FlowsDeps, path: string, signal: AbortSignal): Promise<void> {
  return bestEffort(log, () => kernel.flushConntrack({ path }, { protocol: "udp" }, signal));
}

interface AddressChange {
  readonly gained: ReadonlySet<IpAddress>;
  readonly lost: ReadonlySet<IpAddress>;
  readonly isContainer: (ip: IpAddress) => boolean;
}

/**
 * Ends the UDP flows that went past this host to an address that it has now, and containers' flows to one that it has
 * lost. Outside clients keep theirs, in case the address returns. Never throws.
 */
export async function flushMovedFlows(
  { kernel, log }: FlowsDeps,
  { gained, lost, isContainer }: AddressChange,
  signal: AbortSignal,
): Promise<void> {
  const flush = (match: ConntrackMatch) =>
    bestEffort(log, () => kernel.flushConntrack("host", { ...match, protocol: "udp" }, signal));
  if (gained.size > 0)
    await flush({ isTranslation: ({ address, backend }) => gained.has(address) && backend === address });
  if (lost.size > 0) await flush({ isOriginalAddress: (ip) => lost.has(ip), isOriginalSource: isContainer });
}

async function bestEffort(log: Log, flush: () => Promise<unknown>): Promise<void> {
  try {
    await flush();
  } catch (error) {
    log.debug("could not flush connection tracking", { error: messageOf(error) });
  }
}
