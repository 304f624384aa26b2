// Sends probes from one container to another. A trip is what the hosts of both have seen of them.
import { messageOf } from "../../../lib/base/errors.ts";
import { efforts } from "../probe-series.ts";
import { smallProbeBytes } from "../probes.ts";
import type { Found } from "./find.ts";
import type { LinkEvidence, ReadLink } from "./link-evidence.ts";
import { listeningSchema, reachSchema, receivedSchema } from "./responses.ts";
import type { Path, PortVerdict, Trip } from "./step.ts";
import { isFlawless, probeTimeoutMs, probeUntilSure } from "./until-sure.ts";

export interface TripRequest {
  /** Each is a container, with the calls to its host. */
  readonly source: Found;
  readonly destination: Found;
  /** Their endpoints on a common network; undefined if they have none. */
  readonly shared: Path["shared"];
  /** The destination's TCP ports to connect to. */
  readonly ports: readonly number[];
  /** Gives the figures of the link between their hosts. */
  readonly readLink: ReadLink;
  /** Set if only connections are tried, and no UDP probes. */
  readonly isTcpOnly?: true;
}

/** It has neither `trip` nor `untried` if no packet could pass: a container is not running, or not on a common network. */
interface Attempt {
  readonly trip?: Trip;
  readonly link?: LinkEvidence | undefined;
  /** Why there is no trip although there should be one. */
  readonly untried?: string;
}

export async function sendProbes(request: TripRequest, signal: AbortSignal): Promise<Attempt> {
  const { shared, destination } = request;
  const { result, link } = await probeUntilSure({
    probe: (isThorough) => sendOnce({ ...request, isThorough }, signal),
    isFinal: ({ trip }) => trip === undefined || isFlawless(trip.reach, shared?.to.address),
    readLink: shared?.from.driver === "overlay" ? request.readLink : async () => undefined,
  });

  if (result.untried !== undefined) return result;
  if (result.trip !== undefined && isAnsweredLate(result.trip)) {
    return { untried: `weftd on ${destination.end.node} was too busy to reply to them` };
  }
  return { ...result, link };
}

/** Under a network policy, refused probes would look like a broken network. So connections take their place. */
export async function connectToAllowedPorts(
  request: TripRequest,
  verdicts: readonly PortVerdict[],
  signal: AbortSignal,
): Promise<Attempt> {
  if (verdicts.length === 0)
    return { untried: "network policy limits the ports, and none is known: name one with --port" };
  const ports = verdicts.filter(({ report }) => report.verdict !== "refused").map(({ port }) => port);
  if (ports.length === 0) return { untried: "network policy would refuse them" };

  const attempt = await sendProbes({ ...request, ports, isTcpOnly: true }, signal);
  if (attempt.trip === undefined) return attempt;

  // Any reply to a connection shows as much as the reply to a small probe.
  const { reach, received } = attempt.trip;
  const answered = reach.connections.some(({ outcome }) => outcome !== "silent") ? [smallProbeBytes] : [];
  return { ...attempt, trip: { received, reach: { ...reach, sent: [], answered } } };
}

/** Probes that have arrived, and whose replies the receiver has held back, say nothing about the network. */
function isAnsweredLate({ reach, received }: Trip): boolean {
  const hasStalled = received.stalledMs >= efforts.thorough.timeoutMs / 2;
  const lacksReplies = reach.counts.sizes.some(({ sent, answered, lost }) => answered + lost < sent);
  return hasStalled && lacksReplies && received.sizes.length > 0;
}

/** Lets the destination listen and the source send, and then asks the destination what it has received. */
async function sendOnce(
  request: TripRequest & { readonly isThorough: boolean },
  signal: AbortSignal,
): Promise<Attempt> {
  const { source, destination, shared, ports, isTcpOnly, isThorough } = request;
  const [from, to] = [source.end, destination.end];
  const isReady = from.container.isRunning && to.container.isRunning && shared?.from.isUp && shared.to.isUp;
  if (shared === undefined || !isReady) return {};

  // With the other host's address as `peer`, each host counts the tunnel's packets too.
  const usesTunnel = from.node !== to.node && shared.from.driver === "overlay";
  const listener = {
    container: to.container.id,
    network: shared.to.network,
    peer: usesTunnel ? from.dataPath : null,
    from: shared.from.address,
  };
  const sender = { container: from.container.id, network: shared.from.network, peer: usesTunnel ? to.dataPath : null };

  const { address, names, service } = shared.to;
  const addresses = service?.virtualIp ? [address, service.virtualIp] : [address];
  const targets = ports.flatMap((port) => addresses.map((one) => ({ address: one, port })));

  try {
    const { ticket, port: probePort } = listeningSchema.parse(await destination.host.listen(listener, signal));
    const probe = { ...sender, ticket, probePort, address, name: names[0] ?? "", targets, isTcpOnly, isThorough };
    const reach = reachSchema.parse(await source.host.probe(probe, signal, { timeoutMs: probeTimeoutMs }));
    const received = receivedSchema.parse(await destination.host.stopListening({ ticket }, signal));
    return { trip: { reach, received } };
  } catch (error) {
    signal.throwIfAborted();
    return { untried: messageOf(error) };
  }
}
