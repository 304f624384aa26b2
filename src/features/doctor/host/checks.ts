import { shell } from "../../../lib/base/foreign-text.ts";
import { getOwn } from "../../../lib/base/records.ts";
import type { CauseCode } from "../causes.ts";
import { advise, commandLine, type Remedy, run } from "../remedy.ts";
import { cause, type HostCheck } from "./check.ts";
import { containersCheck, recoveryCheck } from "./containers.ts";
import { daemonSettingsCheck } from "./daemon-settings.ts";
import { diskCheck } from "./disk.ts";
import { edgeChecks } from "./edge.ts";
import { findEncryptionProblems } from "./encryption.ts";
import { fullestTracking, fullTablesCheck } from "./full-tables.ts";
import { gatewayBridgeCheck } from "./gateway-bridge.ts";
import { findMissingGossip } from "./gossip-port.ts";
import { kernelFailuresCheck } from "./kernel-failures.ts";
import { kernelFeatureCheck } from "./kernel-features.ts";
import { listenersCheck } from "./listeners.ts";
import { loadChecks } from "./load-checks.ts";
import { missingFilesCheck } from "./missing-files.ts";
import { networkSettingsCheck } from "./network-settings.ts";
import { networkChecks } from "./networks.ts";
import { operatorProgramsCheck } from "./operator-programs.ts";
import { otherFirewallsCheck } from "./other-firewalls.ts";
import { peerCheck } from "./peers.ts";
import { programCheck } from "./programs.ts";
import type { Fill, HostReadings } from "./readings.ts";
import { savedRulesCheck } from "./saved-rules.ts";
import { subnetOverlapsCheck } from "./subnet-overlaps.ts";
import { describeSwarm, findOldEncryption, findStrayAddress, findSwarmProblems } from "./swarm.ts";
import { tunnelPathCheck } from "./tunnel-paths.ts";
import { underlayCheck, withoutLostPaths } from "./underlay.ts";
import { vulnerabilityCheck } from "./vulnerabilities.ts";

/** A table that is filled to this part counts as nearly full. */
const nearlyFull = 0.8;
/** The value of `net.ipv4.tcp_keepalive_time` in a new namespace. */
const keepaliveS = 7200;

/**
 * The checks, sorted so that each comes after those on which it depends: a problem early in the list explains later
 * ones. All are pure.
 */
export const hostChecks: readonly HostCheck[] = [
  {
    name: "forwarding",
    seen: ({ isForwarding }) => `net.ipv4.ip_forward is ${isForwarding ? 1 : 0}`,
    find: ([, { isForwarding, networks }]) => {
      const cut = networks.filter(({ driver, members }) => driver === "bridge" && members > 0);
      if (isForwarding || cut.length === 0) return [];
      const names = cut.map(({ name }) => name).join(", ");
      return [
        cause("WEFT302", "error", {
          what: "this host does not forward packets, so containers reach nothing outside and published ports do not answer",
          evidence: ["net.ipv4.ip_forward is 0", `networks with containers here: ${names}`],
          remedy: advise`${run`sysctl -w net.ipv4.ip_forward=1`}, and remove what sets it to 0 from /etc/sysctl.conf and /etc/sysctl.d`,
        }),
      ];
    },
  },
  kernelFailuresCheck,
  otherFirewallsCheck,
  savedRulesCheck,
  {
    name: "way back",
    seen: ({ strictLinks, counters }) =>
      `${strictLinks.length === 0 ? "no interface uses strict filtering" : `strict on ${strictLinks.join(", ")}`}; ${counters.reversePath} packets dropped so far`,
    find: ([before, now]) => {
      const dropped = now.counters.reversePath - before.counters.reversePath;
      if (dropped <= 0 || now.strictLinks.length === 0) return [];
      const settings = now.strictLinks.map((link) => shell`net.ipv4.conf.${link}.rp_filter=2`).join(" ");
      return [
        cause("WEFT301", "error", {
          what: "this host drops packets because replies to them would leave through another interface",
          evidence: [
            `${dropped} packets dropped just now`,
            `strict check (rp_filter 1) on ${now.strictLinks.join(", ")}`,
          ],
          remedy: commandLine(`sysctl -w net.ipv4.conf.all.rp_filter=2 ${settings}`),
        }),
      ];
    },
  },
  ...networkChecks,
  networkSettingsCheck,
  gatewayBridgeCheck,
  subnetOverlapsCheck,
  {
    name: "published ports",
    seen: ({ takenPorts }) => `${takenPorts.length} taken by other programs`,
    find: ([, { takenPorts, closedPorts = [] }]) => [
      ...closedPorts.map(({ container, containerPort, fault = "" }) =>
        cause("WEFT339", "warning", {
          what: `port ${containerPort} of ${container} is not published on this host`,
          evidence: [fault],
          remedy:
            "correct the service's label weft.publish-on, or give it a constraint for the nodes with such an address",
        }),
      ),
      ...takenPorts.map(({ publish, of, service, why: reason, holder }) =>
        cause("WEFT311", "error", {
          what: `${holder ?? "another program"} has port ${publish} of this host, which ${of} publishes`,
          evidence: [reason],
          remedy:
            service === undefined
              ? `stop that program or give it another port, then run docker restart ${of}`
              : "give that program another port, or stop it unless it is ssh, and this one opens a minute later; or publish another port",
          ...(service !== undefined && { service }),
        }),
      ),
    ],
  },
  {
    name: "idle connections",
    seen: ({ forgetsAfterS }) =>
      forgetsAfterS === undefined
        ? { untested: "not visible in this network namespace" }
        : `kept for ${forgetsAfterS} s`,
    find: ([, { forgetsAfterS, networks }]) => {
      const isUsed = networks.some(({ driver, members }) => driver === "bridge" && members > 0);
      if (forgetsAfterS === undefined || forgetsAfterS >= keepaliveS || !isUsed) return [];
      return [
        cause("WEFT310", "warning", {
          what: `this host forgets containers' outgoing connections after ${forgetsAfterS} s without traffic, so connection pools hang`,
          evidence: [
            `net.netfilter.nf_conntrack_tcp_timeout_established is ${forgetsAfterS}`,
            `the kernel sends the first TCP keepalive after ${keepaliveS} s`,
          ],
          remedy: advise`${run`sysctl -w net.netfilter.nf_conntrack_tcp_timeout_established=432000`}, or docker run --sysctl net.ipv4.tcp_keepalive_time=${Math.floor(forgetsAfterS / 2)} for applications that use keepalive`,
        }),
      ];
    },
  },
  table("connections", "WEFT306", fullestTracking, {
    what: "new connections fail at random when the kernel's connection tracking table is full",
    remedy: ({ limit }) => run`sysctl -w net.netfilter.nf_conntrack_max=${limit * 2}`,
  }),
  fullTablesCheck,
  table("neighbours", "WEFT308", ({ neighbours }) => neighbours, {
    what: "containers lose connectivity at random when the kernel's neighbour (ARP) table is full",
    remedy: ({ limit, of = "ipv4" }) =>
      run`sysctl -w net.${of}.neigh.default.gc_thresh3=${limit * 4} net.${of}.neigh.default.gc_thresh2=${limit * 2}`,
  }),
  diskCheck,
  missingFilesCheck,
  programCheck,
  daemonSettingsCheck,
  kernelFeatureCheck,
  vulnerabilityCheck,
  {
    name: "volumes",
    seen: ({ volumeRemarks: remarks }) => `${remarks.length} with unexpected options`,
    find: ([, { volumeRemarks: remarks }]) =>
      remarks.map(({ of, remark }) =>
        cause("WEFT316", "warning", {
          what: remark,
          evidence: [`container ${of} requests different options`],
          remedy:
            "docker volume inspect shows its options; to change them, save the data, then remove and create the container and the volume",
        }),
      ),
  },
  ...loadChecks,
  {
    name: "packets in time",
    seen: ({ counters }) => `${counters.backlog} packets dropped so far`,
    find: ([before, now]) => {
      const dropped = now.counters.backlog - before.counters.backlog;
      if (dropped <= 0) return [];
      return [
        cause("WEFT313", "warning", {
          what: "this host drops packets because its CPUs cannot keep up",
          evidence: [`${dropped} packets dropped just now (/proc/net/softnet_stat)`],
          remedy: advise`${run`sysctl -w net.core.netdev_max_backlog=10000`}; spread the load over more CPUs or hosts`,
        }),
      ];
    },
  },
  {
    name: "provider's limits",
    seen: ({ counters }) => {
      const names = Object.keys(counters.beyondAllowance);
      return names.length === 0 ? { untested: "the network card does not report them" } : "not reached now";
    },
    find: ([before, now]) => {
      const evidence = Object.entries(now.counters.beyondAllowance).flatMap(([name, value]) => {
        const more = value - (getOwn(before.counters.beyondAllowance, name) ?? value);
        return more > 0 ? [`${name}: ${more} more just now (ethtool -S)`] : [];
      });
      if (evidence.length === 0) return [];
      return [
        cause("WEFT409", "warning", {
          what: "the cloud provider drops this machine's packets, because it sends or receives more than its size allows",
          evidence,
          remedy: "use a larger machine type, or spread the traffic over more hosts",
        }),
      ];
    },
  },
  {
    name: "swarm",
    seen: ({ swarm }) => describeSwarm(swarm),
    find: ([, now]) => [
      ...findSwarmProblems(withoutLostPaths(now)),
      ...findMissingGossip(now),
      ...findStrayAddress(now.swarm),
      ...findOldEncryption(now),
    ],
  },
  underlayCheck,
  tunnelPathCheck,
  {
    name: "encryption",
    seen: ({ encryption }) => encryption.fault ?? `${encryption.networks.length} encrypted networks`,
    find: ([before, now], isRequested) => {
      // Without encrypted networks nothing is wrong if the host cannot encrypt. Both lists are needed, because a host
      // that cannot encrypt has no such network in its report.
      const isWanted = now.encryption.networks.length > 0 || now.networks.some(({ isEncrypted }) => isEncrypted);
      if (!isWanted && (!isRequested || now.underlay?.isClosed)) return [];
      return findEncryptionProblems(now.encryption, before.encryption);
    },
  },
  peerCheck,
  ...edgeChecks,
  operatorProgramsCheck,
  containersCheck,
  listenersCheck,
  recoveryCheck,
];

function table(
  name: string,
  code: CauseCode,
  of: (readings: HostReadings) => Fill | undefined,
  texts: { readonly what: string; readonly remedy: (fill: Fill) => Remedy },
): HostCheck {
  const percent = ({ used, limit }: Fill) => Math.floor((100 * used) / limit);
  return {
    name,
    seen: (now) => {
      const fill = of(now);
      return fill === undefined ? { untested: "not visible in this network namespace" } : `${percent(fill)} % used`;
    },
    find: ([, now]) => {
      const fill = of(now);
      if (fill === undefined || fill.used < fill.limit * nearlyFull) return [];
      const { used, limit } = fill;
      const isFull = used >= limit;
      const evidence = [
        `${used} of ${limit} used (${percent(fill)} %)${fill.of === undefined ? "" : ` for ${fill.of}`}`,
      ];
      return [cause(code, isFull ? "error" : "warning", { what: texts.what, evidence, remedy: texts.remedy(fill) })];
    },
  };
}
