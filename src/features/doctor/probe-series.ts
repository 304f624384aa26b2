// How often the doctor's probes are sent, and when one counts as lost. probes.ts has the sockets.
import type { Clock } from "../../lib/base/clock.ts";

/** The doctor first takes a quick look. If that finds anything wrong, its verdict rests on a thorough one. */
export const efforts = {
  quick: { probes: 20, connections: 1, timeoutMs: 800 },
  thorough: { probes: 100, connections: 12, timeoutMs: 1500 },
} as const;

export interface Effort {
  /** The number of probes of each size. */
  readonly probes: number;
  /** The number of connections to each port. */
  readonly connections: number;
  readonly timeoutMs: number;
}

const probesAtOnce = 5;
const burstsApartMs = 25;
const connectionsApartMs = 40;
/** Linux repeats an unanswered SYN after one second (RFC 6298 s2.1). */
const synRetransmissionMs = 1000;
/** A wait is a chain of short ones, so that a stall of this process does not use up all of it. */
const stepsOfWait = 4;

export interface EchoSocket extends Disposable {
  /** @param bytes the size of the whole packet. */
  send(sequence: number, bytes: number): void;
}

export type OpenEchoSocket = (onReply: (sequence: number) => void) => EchoSocket | Promise<EchoSocket>;

/** The fate of the probes of one size. */
export interface ProbeCount {
  readonly bytes: number;
  readonly sent: number;
  readonly answered: number;
  /** Those without a reply although a later probe got one. A process that is slow to reply loses none. */
  readonly lost: number;
  /** The median; undefined without replies. */
  readonly roundTripMs?: number | undefined;
}

interface Probe {
  readonly bytes: number;
  readonly sentAt: number;
  roundTripMs?: number;
}

export async function sendSeries(
  open: OpenEchoSocket,
  { sizes, effort, clock }: { readonly sizes: readonly number[]; readonly effort: Effort; readonly clock: Clock },
  signal: AbortSignal,
): Promise<readonly ProbeCount[]> {
  const probes: Probe[] = [];
  const complete = new AbortController();
  let outstanding = sizes.length * effort.probes;

  using socket = await open((sequence) => {
    const probe = probes[sequence];
    if (probe === undefined || probe.roundTripMs !== undefined) return;
    probe.roundTripMs = clock.now() - probe.sentAt;
    outstanding -= 1;
    if (outstanding === 0) complete.abort(new Error("all have come back"));
  });

  for (let round = 0; round < effort.probes; round++) {
    if (round > 0 && round % probesAtOnce === 0) await clock.sleep(burstsApartMs, signal);
    for (const bytes of sizes) {
      probes.push({ bytes, sentAt: clock.now() });
      socket.send(probes.length - 1, bytes);
    }
  }

  const until = AbortSignal.any([signal, complete.signal]);
  for (let step = 0; step < stepsOfWait && outstanding > 0; step++) {
    await clock.sleep(effort.timeoutMs / stepsOfWait, until).catch(() => signal.throwIfAborted());
  }

  return sizes.map((bytes) => countOf(probes, bytes));
}

function countOf(probes: readonly Probe[], bytes: number): ProbeCount {
  const ofSize = probes.filter((probe) => probe.bytes === bytes);
  const roundTrips = ofSize.flatMap(({ roundTripMs }) => roundTripMs ?? []).sort((a, b) => a - b);
  const lastAnswered = probes.findLastIndex(({ roundTripMs }) => roundTripMs !== undefined);
  const overtaken = probes.slice(0, lastAnswered + 1).filter((probe) => probe.bytes === bytes);

  return {
    bytes,
    sent: ofSize.length,
    answered: roundTrips.length,
    lost: overtaken.length - roundTrips.length,
    roundTripMs: roundTrips[Math.floor(roundTrips.length / 2)],
  };
}

/** `crowded`: there is no source port left for this address and port. */
export type ConnectOutcome = "open" | "refused" | "silent" | "crowded";

/** The fate of the connections to one port. */
export interface ConnectionCount {
  readonly tried: number;
  readonly opened: number;
  readonly refused: number;
  readonly crowded: number;
  /** Those that were answered only after their first packet had been sent again. */
  readonly delayed: number;
}

export async function connectSeries(
  connect: (timeoutMs: number) => Promise<ConnectOutcome>,
  { effort, clock }: { readonly effort: Effort; readonly clock: Clock },
  signal: AbortSignal,
): Promise<ConnectionCount> {
  const attempts = await Promise.all(
    Array.from({ length: effort.connections }, async (_, index) => {
      if (index > 0) await clock.sleep(index * connectionsApartMs, signal);
      const startedAt = clock.now();
      const outcome = await connect(effort.timeoutMs);
      return { outcome, isDelayed: outcome !== "silent" && clock.now() - startedAt >= synRetransmissionMs };
    }),
  );

  const count = (wanted: ConnectOutcome) => attempts.filter(({ outcome }) => outcome === wanted).length;
  return {
    tried: attempts.length,
    opened: count("open"),
    refused: count("refused"),
    crowded: count("crowded"),
    delayed: attempts.filter(({ isDelayed }) => isDelayed).length,
  };
}

/** One connection that has opened shows that the port can be reached. */
export function bestOutcome({ opened, refused }: ConnectionCount): "open" | "refused" | "silent" {
  if (opened > 0) return "open";
  return refused > 0 ? "refused" : "silent";
}

const stallCheckMs = 100;

/** Measures the longest time in which this process did not run, and so could not reply to probes. */
export function watchStalls(clock: Clock): Disposable & { longestMs(): number } {
  let longestMs = 0;
  let checkedAt = clock.now();
  const currentMs = () => Math.max(longestMs, clock.now() - checkedAt - stallCheckMs);
  const check = () => {
    longestMs = currentMs();
    checkedAt = clock.now();
    timer = clock.after(stallCheckMs, check);
  };
  let timer = clock.after(stallCheckMs, check);
  return { longestMs: currentMs, [Symbol.dispose]: () => timer[Symbol.dispose]() };
}
