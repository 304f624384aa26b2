// The words for a fault of links. Pure.
import { withAddressProblems } from "../host/address-causes.ts";
import { type Cause, cause } from "../host/check.ts";
import { allowVxlan, fitMtu } from "../host/tunnel-paths.ts";
import type { Finding } from "../model.ts";
import { advise, run } from "../remedy.ts";
import { delayCause, flappingCause, lossCause } from "./degraded-findings.ts";
import type { LinkFault } from "./faults.ts";
import { suspectsOf } from "./suspect-addresses.ts";
import { between, hostsOf, mainHostOf, maxNamed, sinceText } from "./wording.ts";

export function findingOf(fault: LinkFault, now: Date): Finding {
  const found = causeOf(fault, now);
  const isSilence = ["vxlan-lost", "esp-lost", "no-gossip"].includes(fault.problem.kind);
  const suspects = isSilence ? fault.links.map(suspectsOf) : [];
  return { ...withAddressProblems(found, suspects), node: mainHostOf(fault).name };
}

function causeOf(fault: LinkFault, now: Date): Cause {
  const { problem } = fault;
  const host = mainHostOf(fault);
  const names = between(fault, "name");
  const addresses = between(fault, "address");
  const checkTunnels = advise`run ${run`weft doctor`} on ${host.name}, which checks its WireGuard tunnels`;

  switch (problem.kind) {
    case "duplicate-address":
      return duplicateCause(fault, problem.address);
    case "no-gossip":
      return cause("WEFT406", "error", {
        what: `gossip does not pass ${names}`,
        evidence: ["the hosts respond to the manager, but not to each other's gossip"],
        remedy: `allow TCP and UDP 7946 ${between(fault, "advertised")}, both ways, in cloud firewalls and security groups too`,
      });
    case "no-tunnel":
      return cause("WEFT702", "error", {
        what: `WireGuard finds no path ${names}`,
        evidence: silenceEvidence(fault, now),
        remedy: checkTunnels,
      });
    case "ipsec":
      return cause("WEFT504", "error", {
        what: `encrypted networks carry no traffic ${names}`,
        evidence: [problem.reason],
        remedy: advise`run ${run`weft doctor encryption`} on these hosts`,
      });
    case "esp-lost":
      return cause("WEFT501", "error", {
        what: `IPsec packets get lost ${names}`,
        evidence: silenceEvidence(fault, now),
        remedy: `allow IP protocol 50 (ESP) ${addresses}, in cloud firewalls and security groups too`,
      });
    case "vxlan-lost":
      return cause("WEFT204", "error", {
        what: `VXLAN packets get lost ${names}`,
        evidence: silenceEvidence(fault, now),
        remedy: problem.isInTunnel ? checkTunnels : allowVxlan(problem.port, addresses),
      });
    case "small-mtu": {
      const { largestBytes, wantedBytes, headerBytes } = problem;
      const sizes = { pathBytes: largestBytes + headerBytes, wantedBytes: wantedBytes + headerBytes };
      return cause("WEFT208", "error", {
        what: `packets over ${largestBytes} bytes get lost ${names}`,
        evidence: [`containers send up to ${wantedBytes} bytes, so small requests work and large ones hang`],
        remedy: problem.isInTunnel ? checkTunnels : fitMtu(sizes),
      });
    }
    case "delay":
      return delayCause(fault, now);
    case "flapping":
      return flappingCause(fault, now);
    case "loss":
    case "tcp-loss":
    case "large-loss":
      return lossCause(fault, now);
  }
}

function duplicateCause(fault: LinkFault, address: string): Cause {
  const { name, measured } = mainHostOf(fault);
  const duplicates = fault.links.flatMap(({ figures }) => figures.flatMap(({ duplicate }) => duplicate ?? []));
  const macs = [...new Set(duplicates.flatMap((one) => (one.address === address ? one.macs : [])))].slice(0, maxNamed);
  const answers = `ARP requests for it are answered by ${macs.join(" and ")}`;
  const renumber = "give the other machine another address; the switch's table of hardware addresses shows where it is";

  const ownMacs = measured?.sampling.macs.filter((mac) => macs.includes(mac));
  if (ownMacs === undefined) {
    return cause("WEFT234", "error", {
      what: `${name} is cut off, and two cards have its address ${address}: one is another machine's, unless it has both`,
      evidence: [answers],
      remedy: `${renumber}. If ${name} has both, check that its weftd runs and that its firewall allows VXLAN`,
    });
  }
  return cause("WEFT234", "error", {
    what: `another machine uses the address ${address} of ${name}, and can take its packets at any time`,
    evidence: [answers, ...ownMacs.map((mac) => `${name} has ${mac}`)],
    remedy: renumber,
  });
}

function silenceEvidence(fault: LinkFault, now: Date): readonly string[] {
  const silences = fault.links.flatMap(({ figures }) => figures.flatMap(({ silence }) => silence ?? []));
  const isAnswering = silences.some(({ isHostAnswering }) => isHostAnswering);
  const unchecked = hostsOf(fault).filter((host) => host.unchecked !== null);
  const evidence: string[] = [];

  if (!isAnswering) {
    for (const { name } of unchecked.slice(0, maxNamed)) {
      evidence.push(`${name} sends no measurements, so check that it is running`);
    }
  }

  const probes = silences.reduce((sum, silence) => sum + silence.probes, 0);
  evidence.push(probes === 0 ? "probes get no reply" : `${probes} probes got no reply${sinceText(fault, now)}`);

  if (isAnswering) evidence.push("the hosts reach each other outside the overlay");
  if (unchecked.some(({ isOfStore }) => isOfStore)) {
    evidence.push("the probes are pings between containers, whose own firewalls may drop them too");
  }
  if (fault.place.kind === "host") {
    evidence.push(`the links between other hosts work, so check the firewall of ${fault.place.host.name} first`);
  }
  return evidence;
}
