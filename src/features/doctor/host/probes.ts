import { type Kernel, routeMtuBytes } from "../../../core/kernel/mod.ts";
import type { NetworkInspector } from "../../../core/network/mod.ts";
import { type IpAddress, parseIp } from "../../../lib/base/ip.ts";
import { type Random, shuffled } from "../../../lib/base/random.ts";
import { smallProbeBytes } from "../probes.ts";
import { sendPings } from "./pings.ts";
import type { HostProbes, TriedTunnels } from "./readings.ts";
import { type ServerTestOptions, testNameServers } from "./test-name-servers.ts";

/** The part of this host's report of its links that is read here. */
interface MeasuredLinks {
  readonly links: TriedTunnels["hosts"];
  readonly sampling: { readonly figures: readonly SizeFigures[] };
}

interface SizeFigures {
  readonly host: IpAddress;
  readonly sizeLimit?: { readonly isExact: boolean } | undefined;
}

export interface ProbeOptions extends ServerTestOptions {
  readonly kernel: Pick<Kernel, "openUnbound">;
  readonly examiner: ServerTestOptions["examiner"] & Pick<NetworkInspector, "ingress">;
  /** Finds the largest packet that each link carries. */
  readonly measureLinks: () => Promise<MeasuredLinks>;
  readonly random: Random;
}

/** The number of hosts that are tried at each check. In a large swarm they are chosen at random each time. */
const maxHosts = 64;
/** Only a default route leads to these addresses for documentation. They are looked up, and get no packet. */
const farAddresses = ["198.51.100.254", "2001:db8:ffff::1"].map((address) => parseIp(address));

/**
 * Sends packets to other hosts and queries to name servers. This takes two seconds if a name server does not answer, and
 * up to eight if one is slow, or a host does not answer.
 */
export async function probeHost(options: ProbeOptions, signal: AbortSignal): Promise<HostProbes> {
  const [tunnels, servers] = await Promise.all([tryTunnels(options, signal), testNameServers(options, signal)]);
  const unroutedServers = servers.silentServers.filter((address) => routeMtuBytes(address) === undefined);
  const hasDefaultRoute = farAddresses.some((address) => routeMtuBytes(address) !== undefined);
  return { tunnels, ...servers, unroutedServers, hasDefaultRoute };
}

async function tryTunnels(options: ProbeOptions, signal: AbortSignal): Promise<TriedTunnels | undefined> {
  const { kernel, examiner, clock, random } = options;
  const ingress = examiner.ingress();
  if (ingress === undefined) return undefined;
  const { ns, mtuBytes } = ingress;
  const hosts = shuffled(ingress.hosts, random).slice(0, maxHosts);
  const sizes = [smallProbeBytes, mtuBytes];
  const addresses = hosts.map(({ address }) => address);
  const answered = hosts.length === 0 ? new Map() : await sendPings(kernel, { ns, addresses, sizes }, clock, signal);
  const tried = hosts.map(({ host, address }) => ({
    host,
    largestBytes: Math.max(0, ...(answered.get(address)?.keys() ?? [])),
  }));

  if (tried.every(({ largestBytes }) => largestBytes === mtuBytes)) return { mtuBytes, hosts: tried };
  const measured = await options.measureLinks().catch(() => ({ links: [], sampling: { figures: [] } }));
  return { mtuBytes, hosts: tried.map((one) => withMeasurement(one, measured, mtuBytes)) };
}

type TriedHost = TriedTunnels["hosts"][number];

/**
 * Pings also fail on a link that is lossy or slow, is down for a moment, or has one dead path of several. Its
 * measurement tells these from a firewall or a small MTU, and has the exact limit. Pure.
 */
export function withMeasurement(tried: TriedHost, { links, sampling }: MeasuredLinks, mtuBytes: number): TriedHost {
  const { host } = tried;
  const largestBytes = links.find((link) => link.host === host)?.largestBytes ?? 0;
  if (largestBytes === 0 || tried.largestBytes === mtuBytes) return tried;

  // While the limit is being searched, the small probe remains the largest that is known.
  const isSearching = sampling.figures.find((link) => link.host === host)?.sizeLimit?.isExact === false;
  return { host, largestBytes: isSearching ? smallProbeBytes : largestBytes };
}
