// The path to a container on another host of a cluster store. Such hosts take no calls from each other, so only this end
// is examined: the other host's kernel answers pings and connections.
import type { NetworkInspector, Networks } from "../../../core/network/mod.ts";
import { messageOf } from "../../../lib/base/errors.ts";
import type { IpAddress } from "../../../lib/base/ip.ts";
import { applicationDetailPrefixes } from "../../../lib/problems/mod.ts";
import { allowVxlan } from "../host/tunnel-paths.ts";
import type { PathReport } from "../model.ts";
import { smallProbeBytes } from "../probes.ts";
import { advise, onNode, run } from "../remedy.ts";
import { isSteady } from "./check-loss.ts";
import { silentResolver } from "./check-names.ts";
import { smallerMtuRemedy } from "./check-tunnel.ts";
import { runs } from "./diagnose.ts";
import type { Found } from "./find.ts";
import type { LinkEvidence, ReadLink } from "./link-evidence.ts";
import { type Reach, reachSchema } from "./responses.ts";
import { bad, checkOf, type End, named, ok, type Step, untested } from "./step.ts";
import { isFlawless, probeTimeoutMs, probeUntilSure } from "./until-sure.ts";

/** A container of another host, as the store's records have it. */
export interface RemoteContainer {
  readonly name: string;
  readonly host: IpAddress;
  readonly address: IpAddress;
  /** The id of the network that it shares with the source. */
  readonly network: string;
}

export interface RemoteSources {
  readonly networks: Pick<Networks, "endpoints">;
  readonly examiner: Pick<NetworkInspector, "claims">;
}

/** Looks on the networks of `from`. Only a cluster store gives the names of other hosts' containers. */
export function findRemote(
  term: string,
  from: End,
  { networks, examiner }: RemoteSources,
): RemoteContainer | undefined {
  for (const { network } of from.container.endpoints) {
    const member = networks.endpoints(network).find(({ name }) => name === term);
    const claim = examiner.claims(network).find(({ endpointId }) => endpointId === member?.endpointId);
    if (claim !== undefined && "host" in claim.owner) {
      return { name: term, host: claim.owner.host, address: claim.address, network };
    }
  }
  return undefined;
}

export interface RemotePath {
  readonly from: End;
  readonly to: RemoteContainer;
  readonly reach: Reach;
  readonly link: LinkEvidence | undefined;
}

interface RemoteRequest {
  readonly a: Found;
  readonly to: RemoteContainer;
  readonly port: number | undefined;
  readonly readLink: ReadLink;
  /** Names the counters of this examination. */
  readonly ticket: string;
}

export async function examineRemote(
  { a, to, port, readLink, ticket }: RemoteRequest,
  signal: AbortSignal,
): Promise<Pick<PathReport, "findings" | "checks" | "untried">> {
  const { name, host, address, network } = to;
  const targets = port === undefined ? [] : [{ address, port }];
  const probe = async (isThorough: boolean) => {
    const request = { container: a.end.container.id, network, address, peer: host, name, targets, ticket, isThorough };
    return reachSchema.parse(
      await a.host.probe({ ...request, usesPings: true }, signal, { timeoutMs: probeTimeoutMs }),
    );
  };

  try {
    const isFinal = (quick: Reach) => isFlawless(quick, address);
    const { result: reach, link } = await probeUntilSure({ probe, isFinal, readLink });
    return { ...diagnoseRemote({ from: a.end, to, reach, link }), untried: null };
  } catch (error) {
    signal.throwIfAborted();
    return { findings: [], checks: [], untried: messageOf(error) };
  }
}

/** Pure. */
export function diagnoseRemote(path: RemotePath): Pick<PathReport, "findings" | "checks"> {
  const { from, to, reach, link } = path;
  const loss = isSteady({ from: named(from), to: namedRemote(to), node: from.node, link, reach });
  const ofPackets = loss.finding === undefined ? [carries(path), carriesLarge(path), answers(path)] : [];
  const steps = [runs(from), findsName(path), loss, ...ofPackets];

  const untestedEnd = { name: "other host", outcome: "untested", detail: `run weft doctor on ${to.host}` } as const;
  return { findings: steps.flatMap(({ finding }) => finding ?? []), checks: [...steps.map(checkOf), untestedEnd] };
}

const namedRemote = ({ name, host }: RemoteContainer) => `${name} (${host})`;

function findsName({ from, to, reach: { lookup } }: RemotePath): Step {
  const name = "name";
  if (lookup === undefined) return untested(name);
  if (lookup.addresses.includes(to.address)) return ok(name, `${to.name} is ${to.address}`);

  if (!lookup.isAnswered) return bad(name, "WEFT105", silentResolver(from));
  const evidence = [`the store has it at ${to.address}`];
  if (lookup.addresses.length === 0) {
    return bad(name, "WEFT101", {
      what: `${from.node} does not resolve the name ${to.name}`,
      evidence: [...evidence, "names are withdrawn while their host neither registers in the store nor answers"],
      remedy: `check that ${to.host} runs, and that it reaches the store`,
      node: from.node,
    });
  }
  return bad(name, "WEFT102", {
    what: `on ${from.node} the name ${to.name} resolves to ${lookup.addresses.join(", ")}, not to ${to.address}`,
    evidence,
    remedy: `another container on a network of ${named(from)} has the same name or alias: rename one`,
    node: from.node,
  });
}

function carries({ from, to, reach, link }: RemotePath): Step {
  const name = "packets";
  if (reach.answered.includes(smallProbeBytes)) return ok(name, "arrive, and replies come back");
  if (reach.connections.some(({ outcome }) => outcome !== "silent"))
    return ok(name, "TCP is answered, but pings are not");

  const counted = reach.frames && `${from.node} sent ${reach.frames.out} VXLAN packets, and got ${reach.frames.in}`;
  const evidence = [...(counted ? [counted] : []), ...(link === undefined ? [] : [link.summary])];

  // This end cannot tell a firewall from a host that is off, but the link's probes outside the overlay can.
  if (link?.fault?.kind === "vxlan-lost") {
    const { finding } = link.fault;
    return { name, seen: undefined, finding: { ...finding, evidence: [...evidence.slice(0, 1), ...finding.evidence] } };
  }

  return bad(name, "WEFT299", {
    what: `${namedRemote(to)} does not answer ${named(from)}, and the doctor does not know why`,
    evidence,
    remedy: link?.carries
      ? "the link between the hosts works, so look for firewall rules inside the two containers, or name a TCP port with --port"
      : advise`check that ${to.host} runs, and run ${run`weft doctor`} there; ${allowVxlan(from.dataPort, "between the hosts")}`,
    node: from.node,
  });
}

function carriesLarge({ from, to, reach }: RemotePath): Step {
  const name = "large packets";
  const largest = Math.max(...reach.sent);
  if (!reach.answered.includes(smallProbeBytes)) return untested(name);
  if (reach.answered.includes(largest)) return ok(name, `${largest} bytes arrive, and replies come back`);

  const { largestBytes } = reach.counts;
  return bad(name, "WEFT208", {
    what: `packets of ${largest} bytes get lost between ${from.node} and ${to.host}, but smaller ones arrive`,
    evidence: largestBytes ? [`the largest that came back had ${largestBytes} bytes`] : [],
    remedy: smallerMtuRemedy(largest, largestBytes),
    node: from.node,
  });
}

function answers({ from, to, reach }: RemotePath): Step {
  const name = "application";
  const [connection] = reach.connections;
  if (connection === undefined) return ok(name, "not tested: name a port with --port");

  const { port, outcome } = connection;
  if (outcome === "open") return ok(name, `${applicationDetailPrefixes.answers} ${port}`);

  const remedy = advise`on ${to.host}, ${run`weft doctor ${to.name} ${to.name} --port ${port}`} shows where it listens`;
  if (outcome === "refused") {
    const what = `${namedRemote(to)} refuses connections to port ${port}`;
    return bad(name, "WEFT601", { what, evidence: [], remedy: onNode(to.host, remedy), node: to.host });
  }

  if (!reach.answered.includes(smallProbeBytes)) return untested(name);
  return bad(name, "WEFT213", {
    what: `connections from ${named(from)} to port ${port} of ${namedRemote(to)} get no answer, though pings do`,
    evidence: [],
    remedy: onNode(to.host, remedy),
    node: to.host,
  });
}
