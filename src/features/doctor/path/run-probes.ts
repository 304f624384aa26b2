import type { Clock } from "../../../lib/base/clock.ts";
import type { SocketAddress } from "../../../lib/base/socket-table.ts";
import { SizeSearch } from "../links/size-search.ts";
import {
  bestOutcome,
  type ConnectOutcome,
  connectSeries,
  efforts,
  type OpenEchoSocket,
  type ProbeCount,
  sendSeries,
} from "../probe-series.ts";
import { smallProbeBytes } from "../probes.ts";
import type { Connection, Reach } from "./responses.ts";

/** The sockets of one network namespace. */
export interface ProbeSockets {
  readonly openEcho: OpenEchoSocket;
  readonly connect: (to: SocketAddress, timeoutMs: number) => Promise<ConnectOutcome>;
  readonly clock: Clock;
}

interface ProbePlan {
  /** The size of the large probes; undefined sends no probes. */
  readonly mtuBytes: number | undefined;
  readonly targets: readonly SocketAddress[];
  readonly isThorough: boolean;
}

/** The search ends with this time, which is enough for jumbo frames between near hosts. */
const searchMs = 4000;
const minRoundMs = 200;

/** Sends small and large probes to another container, and connects to its ports. */
export async function runProbes(
  sockets: ProbeSockets,
  { mtuBytes, targets, isThorough }: ProbePlan,
  signal: AbortSignal,
): Promise<Pick<Reach, "sent" | "answered" | "counts" | "connections">> {
  const { openEcho, clock } = sockets;
  const effort = isThorough ? efforts.thorough : efforts.quick;
  const sizes = mtuBytes === undefined ? [] : [smallProbeBytes, mtuBytes];

  const [counts, connections] = await Promise.all([
    sizes.length === 0 ? [] : sendSeries(openEcho, { sizes, effort, clock }, signal),
    connectToAll(sockets, { targets, isThorough }, signal),
  ]);
  const answered = counts.filter((count) => count.answered > 0).map(({ bytes }) => bytes);

  const isTooLarge = mtuBytes !== undefined && answered.includes(smallProbeBytes) && !answered.includes(mtuBytes);
  const largestBytes = isThorough && isTooLarge ? await findLargest(sockets, counts, signal) : undefined;

  return { sent: sizes, answered, counts: { sizes: [...counts], largestBytes }, connections };
}

export function connectToAll(
  { connect, clock }: Omit<ProbeSockets, "openEcho">,
  { targets, isThorough }: Omit<ProbePlan, "mtuBytes">,
  signal: AbortSignal,
): Promise<Connection[]> {
  const effort = isThorough ? efforts.thorough : efforts.quick;
  return Promise.all(
    targets.map(async ({ address, port }) => {
      const count = await connectSeries((ms) => connect({ address, port }, ms), { effort, clock }, signal);
      return { address, port, outcome: bestOutcome(count), count };
    }),
  );
}

/** Undefined if the search has no certain result in time. */
async function findLargest(
  { openEcho, clock }: ProbeSockets,
  [small, large]: readonly ProbeCount[],
  signal: AbortSignal,
): Promise<number | undefined> {
  if (small === undefined || large === undefined) return undefined;
  const effort = { probes: 1, connections: 0, timeoutMs: minRoundMs + 2 * (small.roundTripMs ?? 0) };
  const allLost = { sent: large.sent, lost: large.sent };
  const search = new SizeSearch();
  search.add(allLost, [], []);

  for (const endsAt = clock.now() + searchMs; clock.now() < endsAt;) {
    const sizes = search.sizes(large.bytes);
    const counts = await sendSeries(openEcho, { sizes, effort, clock }, signal);
    const answered = counts.filter((count) => count.answered > 0).map(({ bytes }) => bytes);
    search.add(allLost, sizes, answered);

    const limit = search.limit();
    if (limit?.isExact) return limit.bytes;
  }
  return undefined;
}
