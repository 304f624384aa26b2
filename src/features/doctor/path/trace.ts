// Sends probes from one container to another, and gathers what both hosts see of them.
import type { Clock } from "../../../lib/base/clock.ts";
import { hasCode, messageOf } from "../../../lib/base/errors.ts";
import type { PolicyControl } from "../../policy/mod.ts";
import { efforts } from "../probe-series.ts";
import { smallProbeBytes } from "../probes.ts";
import { differences } from "./check-names.ts";
import { sharedNetwork } from "./diagnose.ts";
import type { Found } from "./find.ts";
import type { LinkEvidence, ReadLink } from "./link-evidence.ts";
import { descriptionSchema, listeningSchema, type Reach, reachSchema, receivedSchema } from "./responses.ts";
import type { Path, Trip } from "./step.ts";

export interface TraceOptions {
  readonly clock: Clock;
  readonly policy: Pick<PolicyControl, "check">;
}

interface TraceRequest {
  readonly a: Found;
  readonly b: Found;
  /** The TCP ports of `b` to connect to. */
  readonly ports: readonly number[];
  readonly readLink: ReadLink;
}

export interface Trace {
  readonly path: Path;
  /** The reason why no packets could be sent although they should. */
  readonly untried: string | null;
}

const gossipDelayMs = 1000;
/** A thorough look that also searches for the MTU takes up to seven seconds. */
export const probeTimeoutMs = 12_000;

export async function tracePath(request: TraceRequest, options: TraceOptions, signal: AbortSignal): Promise<Trace> {
  const { a, b, ports } = request;
  const seen = { from: a.end, to: b.end, shared: sharedNetwork(a.end.container, b.end.container) };
  const verdicts = await policyVerdicts(seen, ports, options);
  const trip = { ...request, path: seen };

  const [attempt, shared] = await Promise.all([
    verdicts === undefined ? tryUntilSure(trip, signal) : tryAllowedPorts(trip, verdicts, signal),
    awaitingGossip(seen, [a, b], options.clock, signal),
  ]);
  const path = {
    ...seen,
    shared,
    ...("trip" in attempt ? attempt : { trip: undefined }),
    ...(verdicts !== undefined && { verdicts }),
  };

  const isOtherPortOpen = isCutBetween(path) ? await tryOtherPort(a, b, signal) : undefined;
  return {
    path: { ...path, ...(isOtherPortOpen !== undefined && { isOtherPortOpen }) },
    untried: "fault" in attempt ? attempt.fault : null,
  };
}

/** Undefined if the rules let everything pass between the two, or if one is on a node without network policy. */
export async function policyVerdicts(
  { from, to, shared }: Omit<Path, "trip">,
  ports: readonly number[],
  { policy }: TraceOptions,
): Promise<Path["verdicts"]> {
  if (shared === undefined) return undefined;
  const ends = { from: from.container.id, to: to.container.id };
  try {
    if ((await policy.check({ ...ends, target: { protocol: "other" } })).verdict !== "refused") return undefined;
    const check = async (one: number) => ({
      port: one,
      report: await policy.check({ ...ends, target: { protocol: "tcp", port: one } }),
    });
    return await Promise.all(ports.map(check));
  } catch (error) {
    if (hasCode(error, "not-found")) return undefined;
    throw error;
  }
}

/**
 * Removes differences that only exist because gossip needs a moment to spread. Only what the two nodes report
 * differently at both looks remains.
 */
async function awaitingGossip(
  path: Omit<Path, "trip">,
  ends: readonly [Found, Found],
  clock: Clock,
  signal: AbortSignal,
): Promise<Path["shared"]> {
  const { shared } = path;
  const first = differences(path);
  if (shared === undefined || first.length === 0) return shared;
  await clock.sleep(gossipDelayMs, signal);
  const descriptions = await Promise.all(
    ends.map(async ({ host, end }) => {
      const { container } = descriptionSchema.parse(await host.describe({ term: end.container.id }, signal));
      return container?.endpoints.find(({ network }) => network === shared.to.network);
    }),
  ).catch(() => []);
  const [from, to] = descriptions;
  const later = from === undefined || to === undefined ? [] : differences({ ...path, shared: { from, to } });
  const lasting = first.filter((one) => later.some(({ state }) => state === one.state));
  const kept = (end: typeof shared.from) => {
    return {
      ...end,
      gossipDigests: end.gossipDigests.filter(({ owner }) => lasting.some((one) => one.owner === owner)),
    };
  };
  return { from: kept(shared.from), to: kept(shared.to) };
}

/** Whether packets of tunnels leave one host and never reach the other. */
function isCutBetween({ trip }: Pick<Path, "trip">): boolean {
  const [near, far] = [trip?.reach.frames, trip?.received.frames];
  if (!near || !far || trip?.reach.answered.includes(smallProbeBytes)) return false;
  return (near.out > 0 && far.in === 0) || (far.out > 0 && near.in === 0);
}

/**
 * Sends probes from host to host, on a port that nothing else uses.
 * @returns undefined if a node's release cannot do this.
 */
async function tryOtherPort(a: Found, b: Found, signal: AbortSignal): Promise<boolean | undefined> {
  try {
    const { ticket, port } = listeningSchema.parse(await b.host.listenOnHost({}, signal));
    const address = b.end.dataPath;
    if (address === null) return undefined;
    const tried = await a.host.probeHost({ address, port, ticket }, signal);
    await b.host.stopListening({ ticket }, signal);
    return tried.isAnswered;
  } catch {
    signal.throwIfAborted();
    return undefined;
  }
}

interface TripRequest extends TraceRequest {
  readonly path: Omit<Path, "trip">;
  readonly isTcpOnly?: true;
  readonly isThorough?: boolean;
}

type Attempt = Pick<Path, "trip" | "link"> | { readonly fault: string };

/** Refused probes would look like a broken network, so connections to the allowed ports take their place. */
async function tryAllowedPorts(
  request: TripRequest,
  verdicts: NonNullable<Path["verdicts"]>,
  signal: AbortSignal,
): Promise<Attempt> {
  if (verdicts.length === 0)
    return { fault: "network policy limits the ports, and none is known: name one with --port" };
  const ports = verdicts.filter(({ report }) => report.verdict !== "refused").map(({ port }) => port);
  if (ports.length === 0) return { fault: "network policy would refuse them" };
  const attempt = await tryUntilSure({ ...request, ports, isTcpOnly: true }, signal);
  if (!("trip" in attempt) || attempt.trip === undefined) return attempt;
  const { reach, received } = attempt.trip;
  const isAnswered = reach.connections.some(({ outcome }) => outcome !== "silent");
  return {
    ...attempt,
    trip: { received, reach: { ...reach, sent: [], answered: isAnswered ? [smallProbeBytes] : [] } },
  };
}

async function tryUntilSure(request: TripRequest, signal: AbortSignal): Promise<Attempt> {
  const { path, b } = request;
  const isOverlay = path.shared?.from.driver === "overlay";
  const { result, link } = await lookUntilSure({
    look: (isThorough) => tryTrip({ ...request, isThorough }, signal),
    isFinal: (quick) => "fault" in quick || !quick.trip || isFlawless(quick.trip.reach, path.shared?.to.address),
    readLink: isOverlay ? request.readLink : async () => undefined,
  });

  if ("fault" in result) return result;
  if (result.trip !== undefined && isAnsweredLate(result.trip)) {
    return { fault: `weftd on ${b.end.node} was too busy to reply to them` };
  }
  return { ...result, link };
}

interface Looks<T> {
  readonly look: (isThorough: boolean) => Promise<T>;
  /** Whether a thorough look would add nothing to this quick one. */
  readonly isFinal: (quick: T) => boolean;
  readonly readLink: ReadLink;
}

/**
 * A quick look is enough to find a path healthy, if its link has no fault. Anything else takes a thorough look, which
 * alone counts, and new figures of the link.
 */
export async function lookUntilSure<T>({
  look,
  isFinal,
  readLink,
}: Looks<T>): Promise<{ result: T; link: LinkEvidence | undefined }> {
  const [quick, known] = await Promise.all([look(false), readLink("read")]);
  if (isFinal(quick) && known?.fault === undefined) return { result: quick, link: known };

  const [result, link] = await Promise.all([look(true), readLink("measure")]);
  return { result, link };
}

/** Whether every probe and connection was answered, and the name has led to `address`. */
export function isFlawless(
  { lookup, sent, answered, counts, connections }: Reach,
  address: string | undefined,
): boolean {
  return (
    (lookup === undefined || lookup.addresses.some((one) => one === address)) &&
    answered.length === sent.length &&
    (counts?.sizes ?? []).every((size) => size.answered === size.sent) &&
    connections.every(({ outcome }) => outcome === "open")
  );
}

/** Probes that have arrived, and whose replies the receiver has held back, say nothing about the network. */
function isAnsweredLate({ reach, received }: Trip): boolean {
  const hasStalled = (received.stalledMs ?? 0) >= efforts.thorough.timeoutMs / 2;
  const lacksReplies = reach.counts?.sizes.some(({ sent, answered, lost }) => answered + lost < sent) ?? true;
  return hasStalled && lacksReplies && received.sizes.length > 0;
}

/** Lets one container listen and the other send, and then asks the first what it has received. */
async function tryTrip(request: TripRequest, signal: AbortSignal): Promise<Attempt> {
  const { a, b, path, ports, isTcpOnly, isThorough } = request;
  const { shared, from, to } = path;
  const isReady = from.container.isRunning && to.container.isRunning && shared?.from.isUp && shared.to.isUp;
  if (shared === undefined || !isReady) return { trip: undefined };
  const isRemote = from.node !== to.node && shared.from.driver === "overlay";
  const [near, far] = [isRemote ? from.dataPath : null, isRemote ? to.dataPath : null];
  try {
    const { ticket, port: probePort } = listeningSchema.parse(
      await b.host.listen(
        { container: to.container.id, network: shared.to.network, peer: near, from: shared.from.address },
        signal,
      ),
    );
    const virtualIp = shared.to.service?.virtualIp;
    const addresses = virtualIp ? [shared.to.address, virtualIp] : [shared.to.address];
    const targets = ports.flatMap((one) => addresses.map((address) => ({ address, port: one })));
    const probe = {
      container: from.container.id,
      network: shared.from.network,
      peer: far,
      ticket,
      probePort,
      address: shared.to.address,
      name: shared.to.names[0] ?? "",
      targets,
      isTcpOnly,
      isThorough,
    };
    const reach = reachSchema.parse(await a.host.probe(probe, signal, { timeoutMs: probeTimeoutMs }));
    const received = receivedSchema.parse(await b.host.stopListening({ ticket }, signal));
    return { trip: { reach, received } };
  } catch (error) {
    signal.throwIfAborted();
    return { fault: messageOf(error) };
  }
}
