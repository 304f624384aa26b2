// Finds the ports that bypass the host's input rules now, and would close if those decided. It runs beside dockerd or
// beside a weftd of any release, so it asks only the kernel.
import { systemClock } from "../../../../lib/base/clock.ts";
import { anyAddress, type IpFamily, parseIp } from "../../../../lib/base/ip.ts";
import { silentLog } from "../../../../lib/base/log.ts";
import { type HostKernel, nftTables, protocolNumbers } from "../../../kernel/mod.ts";
import { hostIpv6 } from "../../firewall/host-facts.ts";
import { nftKeywords } from "../../firewall/nft-keywords.ts";
import { entryLink, exitLink, obeyInputObjects } from "../../firewall/obey-input.ts";
import { closedOutputs } from "./facts.ts";
import { findFirewalls } from "./port-opening.ts";
import { FirewallProbe, type PlannedPort, type ProbeResult, plannedPortAt } from "./probe.ts";

/** The maps of host-table.ts and limited-ports.ts whose keys are `[ADDRESS .] PROTOCOL . PORT`. */
const portMaps = ["everywhere", "addressed", "learntMesh", "limitedTo", "learntLimitedTo"];

const unit = "firewall-probe/pair";

function obeys(kernel: HostKernel, family: IpFamily): boolean {
  return kernel.foreignChains.has({ family: nftKeywords(family).ip, table: nftTables.host.name, chain: "input" });
}

/** The ports that Weft's tables translate before the input rules see them. */
export async function bypassingPorts(kernel: HostKernel): Promise<readonly PlannedPort[]> {
  const ports: PlannedPort[] = [];
  for (const family of ([4, 6] as const).filter((one) => !obeys(kernel, one))) {
    const table = { family: nftKeywords(family).ip, name: nftTables.host.name };
    for (const name of portMaps) {
      for (const key of (await kernel.nftMap("host", table, name)).keys()) ports.push(parsePort(key, family));
    }
  }
  return ports;
}

function parsePort(key: string, family: IpFamily): PlannedPort {
  const [port, protocol, address] = key.split(" . ").reverse();
  const isProtocol = (name: "tcp" | "udp") => protocol === name || protocol === String(protocolNumbers[name]);
  return plannedPortAt({
    protocol: (["tcp", "udp"] as const).find(isProtocol) ?? "sctp",
    hostPort: Number(port),
    hostAddress: address === undefined ? anyAddress[family] : parseIp(address),
  });
}

/**
 * Tests the ports as if they obeyed. The host is afterwards as it was.
 * @throws if it cannot be tested.
 */
export async function testBeforeObeying(
  kernel: HostKernel,
  ports: readonly PlannedPort[],
  signal: AbortSignal,
): Promise<ProbeResult> {
  if (ports.length === 0) return { blocked: [] };
  const chains = kernel.foreignChains;
  const hasRules = (await findFirewalls(chains, signal)).length > 0 || (await closedOutputs(chains, signal)).length > 0;
  if (!hasRules) return { blocked: [] };

  const families: readonly IpFamily[] = hostIpv6() === "absent" ? [4] : [4, 6];
  const probe = new FirewallProbe({ kernel, families, isBypassed: true, clock: systemClock, log: silentLog });
  if (families.some((family) => obeys(kernel, family))) {
    // The pair is weftd's. It may lack the route for the other family's copies, which says nothing of the output rules.
    const { blocked, outputOpenings = [] } = await probe.test(ports, signal);
    return outputOpenings.length === 0 ? { blocked } : { blocked, outputOpenings };
  }

  try {
    await kernel.reconcile(unit, obeyInputObjects(families), signal);
    const receivers = kernel
      .links("host")
      .filter(({ name, master, isOurs }) => !isOurs && master === undefined && ![exitLink, "lo"].includes(name));
    kernel.setReturns(kernel.linkIndex("host", entryLink) ?? 0, receivers);
    return await probe.test(ports, signal);
  } finally {
    await kernel.reconcile(unit, [], new AbortController().signal);
  }
}
