import { withoutPath } from "../host/underlay.ts";
import type { Finding } from "../model.ts";
import { smallProbeBytes } from "../probes.ts";
import { advise, onNode, type Remedy, run } from "../remedy.ts";
import type { Reach } from "./responses.ts";
import { bad, type End, named, nameOf, ok, type Path, type Step, untested, warning } from "./step.ts";

const maxClocksApartMs = 10_000;
/** The host's counter also has the damaged packets of others. */
const damagedThatCount = 3;
/** A host has received the probes if it has counted this share of the packets that the other has sent. */
const arrivedShare = 0.5;

/** Checks that the two hosts have a path for their WireGuard tunnel. */
export function hasTunnel({ from, to }: Path): Step {
  const name = "WireGuard tunnel";
  const peer = from.underlay?.peers.find(({ address }) => address === to.dataPath);
  if (from.underlay === undefined || peer === undefined) return untested(name);
  if (peer.path !== "none") return ok(name, `${peer.path} ${peer.via}`.trim());
  const { code, what, evidence, remedy, commands = [] } = withoutPath(from.node, from.underlay.port, peer);
  return bad(name, code, { what, evidence, remedy: { text: remedy, commands }, node: from.node });
}

export function hasRoute({ from, to, shared, trip }: Path): Step {
  const name = "route through the tunnel";
  const path = trip?.reach.way;
  if (path === undefined || path === null || shared === undefined || from.node === to.node) return untested(name);
  const { address, networkName } = shared.to;
  const common = { node: from.node, network: networkName };
  if (path.mac === null || path.host === null) {
    return bad(name, "WEFT202", {
      ...common,
      what: `${from.node} does not know on which host ${address} (${nameOf(to)}) is`,
      evidence: [
        `neighbour entry: ${path.mac ?? "none"}; its host: ${path.host ?? "none"}`,
        "nodes exchange this by gossip on port 7946",
      ],
      remedy: `allow TCP and UDP 7946 between ${from.node} and ${to.node}, both ways`,
    });
  }
  if (to.dataPath !== null && path.host !== to.dataPath) {
    return bad(name, "WEFT203", {
      ...common,
      what: `${from.node} looks for ${address} (${nameOf(to)}) on ${path.host}, but it is on ${to.dataPath}`,
      evidence: [`${to.node}'s data path address is ${to.dataPath}`],
      remedy: `restart weftd on ${from.node}; containers keep running`,
    });
  }
  return ok(name, `${address} is behind ${path.host}`);
}

export function usesSamePort({ from, to, shared }: Path): Step {
  const name = "VXLAN port";
  if (shared?.from.driver !== "overlay" || from.node === to.node) return untested(name);
  if (from.dataPort === 0 || to.dataPort === 0) return untested(name);
  if (from.dataPort === to.dataPort) return ok(name, `UDP ${from.dataPort}`);
  return bad(name, "WEFT411", {
    what: `${from.node} uses UDP ${from.dataPort} for VXLAN, but ${to.node} uses ${to.dataPort}`,
    evidence: ["all nodes of a swarm must use the same port, which they get from the manager"],
    remedy:
      "docker info on the manager shows the right port; restart weftd on the node with the wrong one, or let it join again",
    node: to.node,
    network: shared.to.networkName,
  });
}

export function isEncrypted({ from, to, shared, trip }: Path): Step {
  const name = "encryption";
  if (trip === undefined || shared === undefined) return untested(name);
  const { sealFault: encryptionProblem } = trip.reach;
  if (encryptionProblem === null) return ok(name, "not in the way");
  return bad(name, "WEFT504", {
    what: `no traffic from ${from.node} to ${to.node} on encrypted network "${shared.to.networkName}": ${encryptionProblem}`,
    evidence: [],
    remedy: advise`run ${run`weft doctor encryption`} on both hosts`,
    node: from.node,
    network: shared.to.networkName,
  });
}

/** Whether an earlier check already explains why packets get lost. */
function isExplained(path: Path): boolean {
  return [hasTunnel, hasRoute, isEncrypted, hasValidChecksums, keepsAddress].some(
    (judge) => judge(path).finding !== undefined,
  );
}

/** A loss of packets that `a` sends and `b` does not get. */
interface Loss {
  readonly a: End;
  readonly b: End;
  /** The numbers of packets that left `a` and arrived at `b`; undefined if both are on one host. */
  readonly sent: number | undefined;
  readonly came: number | undefined;
  readonly refused: Reach["refused"];
  readonly isReturn: boolean;
}

/** Where probes of this size get lost; undefined if they come back. */
function lossOf({ from, to, trip }: Path, size: number): Loss | undefined {
  if (trip === undefined || trip.reach.answered.includes(size)) return undefined;
  const { reach, received } = trip;
  return received.sizes.includes(size)
    ? { a: to, b: from, sent: received.frames?.out, came: reach.frames?.in, refused: reach.refused, isReturn: true }
    : {
        a: from,
        b: to,
        sent: reach.frames?.out,
        came: received.frames?.in,
        refused: received.refused,
        isReturn: false,
      };
}

/**
 * Checks that packets are not damaged. Network cards compute the checksums, and some do it wrong for packets inside a
 * tunnel.
 */
export function hasValidChecksums(path: Path): Step {
  const name = "checksums";
  const { shared, trip } = path;
  if (trip === undefined || shared === undefined) return untested(name);
  const { reach, received } = trip;
  const unanswered = reach.counts.sizes.reduce((sum, { sent, answered }) => sum + sent - answered, 0);
  // Some cards only damage TCP packets, so a connection without a response counts too.
  const isSilent = reach.connections.some(({ outcome }) => outcome === "silent");
  const hasLoss = unanswered > 0 || isSilent || reach.answered.length < reach.sent.length;

  const damage = [
    { a: path.from, b: path.to, refused: received.refused },
    { a: path.to, b: path.from, refused: reach.refused },
  ].find(({ refused }) => refused.damaged >= Math.max(damagedThatCount, unanswered / 4));
  if (!hasLoss || damage === undefined) return ok(name, "no packet was damaged");

  const { a, b, refused } = damage;
  return bad(name, "WEFT206", {
    what: `packets from ${a.node} arrive damaged at ${b.node}, which drops them`,
    evidence: [`${refused.damaged} packets with a wrong checksum during the test (InCsumErrors)`],
    remedy: onNode(
      a.node,
      advise`on ${a.node}, for the network card towards ${b.node}: ${run`ethtool -K eth0 tx-checksum-ip-generic off`}; on VMware, newer virtual hardware also solves it`,
    ),
    node: a.node,
    network: shared.to.networkName,
  });
}

/** Checks that the packets of tunnels come from the addresses that the nodes advertise. */
export function keepsAddress(path: Path): Step {
  const name = "VXLAN addresses";
  const { from, to, shared, trip } = path;
  if (trip === undefined || shared === undefined || from.node === to.node) return untested(name);
  if (lossOf(path, smallProbeBytes) === undefined) return ok(name, "not in the way");
  const seen = [
    { a: from, b: to, source: trip.received.frames?.unexpectedSources[0] },
    { a: to, b: from, source: trip.reach.frames?.unexpectedSources[0] },
  ].find(({ source }) => source !== undefined);
  if (seen === undefined) return ok(name, "packets come from the right addresses");
  const { a, b, source } = seen;
  const common = {
    evidence: [`${b.node} gets ${a.node}'s packets from ${source}, and sends its own to ${a.dataPath}`],
    node: a.node,
    network: shared.to.networkName,
  };
  if (a.addresses.some((own) => own === source)) {
    return bad(name, "WEFT205", {
      ...common,
      what: `${a.node} sends VXLAN packets from ${source}, but advertises ${a.dataPath}`,
      remedy: `on ${a.node}: find the masquerade or snat rule with nft list ruleset, and exclude UDP ${a.dataPort} from it; or let the node join again with --data-path-addr ${source}`,
    });
  }

  const joinAgain = `let ${a.node} join again with --advertise-addr ${source ?? "ADDRESS"}, if other nodes reach that address`;
  const useTunnels = advise`connect the hosts by tunnels: ${run`weft underlay enable`}`;
  return bad(name, "WEFT211", {
    ...common,
    what: `${a.node} is seen as ${source}, but advertises ${a.dataPath}: there is NAT between it and ${b.node}`,
    remedy: advise`${joinAgain}. Otherwise, and for encrypted networks, ${useTunnels}`,
  });
}

/** Checks whether small probes arrive and come back, and if not, where they get lost. */
export function carries(path: Path): Step {
  const name = "packets";
  const { from, to, shared, trip } = path;
  if (trip === undefined || shared === undefined || isExplained(path)) return untested(name);
  const loss = lossOf(path, smallProbeBytes);
  if (loss === undefined) return ok(name, "arrive, and replies come back");
  const { a, b, sent, came } = loss;
  const isDirect = trip.reach.direct?.state === "used";
  const areHostsConnected = came !== 0 || isDirect;
  const isTcpAnswered = trip.reach.connections.some(
    ({ address, outcome }) => address === shared.to.address && outcome !== "silent",
  );
  if (isTcpAnswered && !isDirect) return ok(name, "TCP is answered, but UDP is not: a container may have a firewall");
  // Without probes, only a cut between the hosts can be told from an application that does not answer.
  if (trip.reach.sent.length === 0 && areHostsConnected && loss.refused.undecrypted === 0) {
    return bad(name, "WEFT213", {
      what: `connections from ${nameOf(from)} to ${nameOf(to)} get no answer, though network policy allows them`,
      evidence: ["only TCP was tried, because network policy allows nothing else"],
      remedy:
        "check the firewall rules of both hosts and inside the container, and whether the application accepts connections",
      node: to.node,
      network: shared.to.networkName,
    });
  }
  if (from.node === to.node || sent === undefined || came === undefined) return bad(name, ...lostInside(path, loss));
  const evidence = [describeCounts(loss, { sent, came })];
  if (loss.isReturn) evidence.push(`the other direction works: ${b.node} to ${a.node}`);
  const common = { evidence, node: a.node, network: shared.to.networkName };
  if (sent > 0 && came === 0) return bad(name, ...lostBetween(path, loss, common));
  if (came > 0 && loss.refused.undecrypted > 0) {
    return bad(name, "WEFT502", {
      ...common,
      what: `${b.node} cannot decrypt packets from ${a.node}: it has another key or none`,
      evidence: [...evidence, `${loss.refused.undecrypted} of them matched no key on ${b.node} (/proc/net/xfrm_stat)`],
      remedy: advise`restart weftd on ${b.node}, which requests the keys again; containers keep running. ${run`weft doctor encryption`} on both hosts compares their keys`,
      node: b.node,
    });
  }
  if (!isDroppedByHost(path, { sent, came })) return bad(name, ...lostForUnknownReason(path, loss, common));
  const culprit = sent === 0 ? a : b;
  const what = shared.from.isEncrypted ? "IP protocol 50" : `UDP ${a.dataPort}`;
  return bad(name, "WEFT304", {
    ...common,
    what:
      sent === 0
        ? `${a.node} sends no VXLAN packets: its own firewall drops them`
        : `VXLAN packets arrive at ${b.node}, but its own firewall drops them`,
    remedy: `on ${culprit.node}: find the rule with nft list ruleset, and allow ${what} ${sent === 0 ? "out to" : "in from"} ${(sent === 0 ? b : a).dataPath ?? "the other host"}`,
    node: culprit.node,
  });
}

/** The two hosts count all their VXLAN packets, and not for exactly the same time. So more may arrive than were sent. */
function describeCounts({ a, b }: Loss, { sent, came }: { readonly sent: number; readonly came: number }): string {
  if (sent === 0) return `${a.node} sent no VXLAN packets to ${b.node}`;
  const arrived = came < sent ? came : "they";
  return `${a.node} sent ${sent} VXLAN packets to ${b.node}, and ${arrived} arrived`;
}

/** A host's firewall drops all VXLAN packets of the other host, so the link's own probes cannot pass either. */
function isDroppedByHost(path: Path, { sent, came }: { readonly sent: number; readonly came: number }): boolean {
  return came >= sent * arrivedShare && !isLinkWorking(path);
}

function isLinkWorking({ link, shared }: Path): boolean {
  return link?.carries === (shared?.from.isEncrypted ? "encrypted" : "plain");
}

type Verdict = Parameters<typeof bad> extends [string, ...infer Rest] ? Rest : never;

function lostInside({ shared }: Path, { a, b }: Loss): Verdict {
  const network = shared?.to.networkName ?? "";
  const what = `packets from ${nameOf(a)} do not arrive at ${nameOf(b)}, on network "${network}" of ${a.node}`;
  const common = { node: a.node, network };
  const evidence = ["UDP packets left one container and did not reach the other"];
  if (shared?.from.driver === "bridge" && a.filtersBridged && !shared.from.isClosed) {
    return [
      "WEFT303",
      {
        ...common,
        what: `${what}: the host's firewall sees them and drops them`,
        evidence: [...evidence, "net.bridge.bridge-nf-call-iptables is 1, so its rules apply within a bridge too"],
        remedy: onNode(
          a.node,
          advise`on ${a.node}: ${run`sysctl -w net.bridge.bridge-nf-call-iptables=0`}, unless something there needs it; or let the rule accept packets that stay on one bridge (nft list ruleset)`,
        ),
      },
    ];
  }
  const remedy = shared?.from.isClosed
    ? advise`the network forbids it (enable_icc=false): connect both to another network, ${run`docker network connect NETWORK ${b.container.name}`}`
    : advise`check ${run`weft firewall`}, and firewall rules inside the containers`;
  return ["WEFT215", { ...common, what, evidence, remedy }];
}

type Common = Pick<Finding, "evidence" | "node" | "network">;

function lostForUnknownReason(path: Path, { a, b }: Loss, common: Common): Verdict {
  const { link } = path;
  return [
    "WEFT299",
    {
      ...common,
      what: `packets from ${named(a)} do not arrive at ${named(b)}, and the doctor does not know why`,
      evidence: [...common.evidence, ...(link === undefined ? [] : [link.summary])],
      remedy: isLinkWorking(path)
        ? "the link between the hosts works, so look for firewall rules inside the two containers"
        : advise`run ${run`weft doctor`} in a minute, when the links have more figures`,
    },
  ];
}

function lostBetween({ shared, isOtherPortOpen }: Path, { a, b }: Loss, common: Common): Verdict {
  const [source, target] = [a.dataPath ?? a.node, b.dataPath ?? b.node];
  const where = `from ${source} to ${target}, in cloud firewalls and security groups too`;
  if (shared?.from.isEncrypted) {
    return [
      "WEFT501",
      {
        ...common,
        what: `encrypted packets leave ${a.node} but never arrive at ${b.node}: something between them drops IPsec`,
        remedy: `allow IP protocol 50 (ESP; a protocol, not a port) ${where}`,
      },
    ];
  }
  const port = a.dataPort;
  const evidence = [...common.evidence];
  if (isOtherPortOpen) evidence.push(`another UDP port gets through, so only port ${port} is blocked`);
  if (isOtherPortOpen && [a, b].some(({ vendor }) => /vmware/i.test(vendor))) {
    return [
      "WEFT207",
      {
        ...common,
        evidence: [...evidence, "this is a VMware machine, and VMware NSX uses this port for its own tunnels"],
        what: `VXLAN packets leave ${a.node} but never arrive at ${b.node}: the hypervisor reserves UDP ${port}`,
        remedy: advise`use another port; this needs a new swarm: ${run`docker swarm init --data-path-port 7789`}`,
      },
    ];
  }
  return [
    "WEFT204",
    {
      ...common,
      evidence,
      what: `VXLAN packets leave ${a.node} but never arrive at ${b.node}: something between them drops them`,
      remedy: `allow UDP ${port} ${where}`,
    },
  ];
}

export function carriesLarge(path: Path): Step {
  const name = "large packets";
  const { from, to, shared, trip } = path;
  if (trip === undefined || shared === undefined || isExplained(path)) return untested(name);
  if (trip.reach.sent.length === 0 || !trip.reach.answered.includes(smallProbeBytes)) return untested(name);
  const largest = Math.max(...trip.reach.sent);
  if (trip.reach.answered.includes(largest)) return ok(name, `${largest} bytes arrive, and replies come back`);
  const [a, b] = trip.received.sizes.includes(largest) ? [to, from] : [from, to];
  const { largestBytes } = trip.reach.counts;
  return bad(name, "WEFT208", {
    what: `packets of ${largest} bytes do not get from ${a.node} to ${b.node}, but smaller ones do`,
    evidence: [
      ...(largestBytes ? [`the largest that came back had ${largestBytes} bytes`] : []),
      `network "${shared.to.networkName}" has an MTU of ${shared.from.mtuBytes}, and VXLAN adds 50 bytes`,
    ],
    remedy: smallerMtuRemedy(largest, largestBytes),
    node: a.node,
    network: shared.to.networkName,
  });
}

/** @param largestBytes undefined if the sender's release cannot search for it. */
export function smallerMtuRemedy(wantedBytes: number, largestBytes: number | undefined): Remedy | string {
  if (!largestBytes) return advise`raise the MTU between the hosts; ${run`weft doctor --links`} shows what it is`;
  const command = `weft network update NETWORK --mtu ${largestBytes}`;
  return `raise the MTU between the hosts by ${wantedBytes - largestBytes}, or lower that of the network: ${command}`;
}

/**
 * Checks that the clocks agree, because certificates and tokens are only valid for a time. A small difference does not
 * count, because the query needs some time to arrive.
 */
export function clocksAgree({ from, to }: Path): Step {
  const name = "clocks";
  if (from.clockMs === 0 || to.clockMs === 0 || from.node === to.node) return untested(name);
  const apartMs = to.clockMs - from.clockMs;
  if (Math.abs(apartMs) < maxClocksApartMs) return ok(name, "agree");
  const [ahead, behind] = apartMs > 0 ? [to, from] : [from, to];
  const seconds = Math.round(Math.abs(apartMs) / 1000);
  const step = bad(name, "WEFT401", {
    what: `the clocks of ${behind.node} and ${ahead.node} differ by ${seconds} s`,
    evidence: [`${ahead.node} is ahead`, "certificates outside their validity period are refused"],
    remedy: advise`run an NTP client on both hosts: ${run`timedatectl set-ntp true`}`,
    node: behind.node,
  });
  return warning(step);
}
