// Decides which links get how many probes, and when. A set is a small ping, a ping of the full MTU and a TCP handshake.
//
// |            | every  | links in turn        | links in doubt     |
// |------------|--------|----------------------|--------------------|
// | always     | 2 s    | one, with one set    | two, with ten sets |
// | on request | 250 ms | up to 40, for 1 s    | four, for 3 s      |
//
// Only the first set of a round has a large ping, unless the link loses probes without being slow.
// So the cost is the same in a swarm of any size. Answers are read at the next round, and wake nobody.
import type { Clock, Instant } from "../../../lib/base/clock.ts";
import type { IpAddress } from "../../../lib/base/ip.ts";
import type { LinkTable } from "../../../lib/base/link-table.ts";
import { smallProbeBytes } from "../probes.ts";
import { type Count, type Duplicate, historyMinutes, type LinkFigures } from "./figures.ts";
import { LinkRecord, probesOfInterruption, type Round } from "./link-record.ts";
import type { Answers, HostAnswers, LinkTransport, Sent } from "./transport.ts";

const roundMs = 2000;
/** A round may be this much earlier to share another timer's wake-up, and waits this much longer for one. */
const slackMs = 250;
const setsInDoubt = 10;
const doubtedPerRound = 2;
const request = { stepMs: 250, steps: 4, setsPerStep: 40, doubtedPerStep: 4, doubtMs: 3000 } as const;

/** How long probes are awaited if none of their round is answered, beyond the known time of their link. */
const timeoutMs = 1750;
/** Otherwise they are awaited this long, and four times the longest round trip. */
const minTimeoutMs = 200;
/** One unanswered round of each link stays open for this long, because the link may have become slow. */
const lateAnswerMs = 15_000;
/** The kernel repeats a SYN after a second, so on a slower link every handshake looks lost. */
const repeatedSynMs = 800;
/** After so many probes without an answer, one set a round is enough to notice the link's return. */
const probesOfLongSilence = 60;
/** An ARP request can end a silence, and the next one would begin it again. By this time the probes have shown the end. */
const arpIntervalMs = 10_000;
/** Only a request checks this host's address, so the result is for that request's report. */
const ownAddressMs = 5000;

type PingSize = "small" | "large";

interface PendingRound {
  readonly sentAt: Instant;
  readonly isOfRequest: boolean;
  readonly sizes: readonly PingSize[];
  readonly handshakes: number;
  readonly triedBytes: readonly number[];
  readonly sent: Sent<Answers | undefined>;
}

interface Link {
  readonly host: IpAddress;
  readonly record: LinkRecord;
  readonly pending: PendingRound[];
  overdue?: PendingRound | undefined;
  hostCheck?: { readonly sentAt: Instant; readonly sent: Sent<HostAnswers> } | undefined;
  /** When the last check with an ARP request was sent. */
  arpAt?: Instant;
  probedAt: Instant;
}

export interface SamplerOptions {
  readonly clock: Clock;
  readonly transport: LinkTransport;
  /** Gets the round trips, and says how long to wait for answers. */
  readonly table: LinkTable;
}

/** Measures this host's links all the time. It has no effects but through its options. */
export class LinkSampler implements Disposable {
  readonly #clock: Clock;
  readonly #transport: LinkTransport;
  readonly #table: LinkTable;
  readonly #links = new Map<IpAddress, Link>();
  /** The links whose probes have not been counted yet. */
  readonly #waiting = new Set<Link>();
  /** The links with an overdue round. A request does not wait for those. */
  readonly #overdue = new Set<Link>();
  /** Begins with the link that has waited longest. */
  readonly #doubted = new Set<Link>();
  /** The hosts that have not had their turn in this pass. */
  #turns: IpAddress[] = [];
  #roundAt: Instant = Number.NEGATIVE_INFINITY;
  /** The last check of this host's address. */
  #ownAddress: { readonly duplicate?: Duplicate | undefined; readonly at: Instant } = { at: 0 };
  #timer: Disposable | undefined;
  #isClosed = false;

  constructor({ clock, transport, table }: SamplerOptions) {
    this.#table = table;
    this.#clock = clock;
    this.#transport = transport;
  }

  /** Call it when the transport may have got hosts. Without any, the sampler stops its timer. Idempotent. */
  start(): void {
    if (!this.#isClosed) this.#timer ??= this.#clock.after(roundMs + slackMs, () => this.#round());
  }

  /**
   * Offers the wake-up of another timer.
   * @param missed the hosts that have left somebody else's probe unanswered.
   */
  wake(missed: readonly IpAddress[]): void {
    if (this.#isClosed) return;
    for (const host of missed) this.#doubted.add(this.#linkTo(host));
    if (this.#clock.now() - this.#roundAt >= roundMs - slackMs) this.#round();
  }

  /** Probes all links now. It takes one second, and up to five if some link is in doubt. Calls must not overlap. */
  async measure(signal: AbortSignal): Promise<void> {
    const startedAt = this.#clock.now();
    const hosts = this.#transport.hosts();
    const sets = Math.max(1, Math.min(setsInDoubt, Math.floor(request.setsPerStep / hosts.length)));
    const hostsPerStep = Math.min(hosts.length, request.setsPerStep);
    this.start();
    using duplicate = this.#transport.checkOwnAddress();

    for (let step = 0; ; step++) {
      const inTurn = step < request.steps ? this.#takeTurns(hostsPerStep) : [];
      const isInTime = this.#clock.now() - startedAt < request.doubtMs;
      const doubted = isInTime ? this.#takeDoubted(request.doubtedPerStep) : [];
      this.#probeAll({ inTurn, sets, doubted, isOfRequest: true });

      await this.#clock.sleep(request.stepMs, signal);
      this.#collect();

      if (step + 1 < request.steps) continue;
      const elapsedMs = this.#clock.now() - startedAt;
      const isFinished = this.#waiting.size === 0 && (this.#doubted.size === 0 || elapsedMs >= request.doubtMs);
      if (isFinished || elapsedMs >= request.doubtMs + timeoutMs) break;
    }

    this.#ownAddress = { duplicate: duplicate.read(), at: this.#clock.now() };
  }

  /** All links that were probed within the last hour. */
  figures(): LinkFigures[] {
    const now = this.#clock.now();
    const wallMs = this.#clock.wall().getTime();
    const ownDuplicate = now - this.#ownAddress.at < ownAddressMs ? this.#ownAddress.duplicate : undefined;
    return [...this.#links.values()].map(({ host, record }) => {
      if (this.#transport.pathTo(host) === undefined) record.losePath();
      const figures = record.figures(now, wallMs);
      return { host, ...figures, duplicate: figures.duplicate ?? ownDuplicate };
    });
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
    this.#timer?.[Symbol.dispose]();
    for (const link of this.#waiting) {
      for (const { sent } of link.pending.splice(0)) sent[Symbol.dispose]();
      link.hostCheck?.sent[Symbol.dispose]();
    }
    this.#waiting.clear();
    for (const link of this.#overdue) this.#closeOverdue(link);
  }

  #round(): void {
    this.#timer?.[Symbol.dispose]();
    this.#timer = undefined;
    this.#roundAt = this.#clock.now();

    this.#collect();
    const inTurn = this.#takeTurns(1);
    this.#probeAll({ inTurn, sets: 1, doubted: this.#takeDoubted(doubtedPerRound), isOfRequest: false });
    if (inTurn.length > 0 || this.#waiting.size + this.#overdue.size > 0) this.start();
  }

  #takeTurns(count: number): readonly Link[] {
    if (this.#turns.length < count) {
      this.#forgetOldLinks();
      this.#turns = [...new Set([...this.#turns, ...this.#transport.hosts()])];
    }
    return this.#turns.splice(0, count).map((host) => this.#linkTo(host));
  }

  /** They return to the set when their probes are counted, if there is still a reason. */
  #takeDoubted(count: number): readonly Link[] {
    const taken = [...this.#doubted.values().take(count)];
    for (const link of taken) this.#doubted.delete(link);
    return taken;
  }

  #linkTo(host: IpAddress): Link {
    return this.#links.getOrInsertComputed(host, () => ({
      host,
      record: new LinkRecord(),
      pending: [],
      probedAt: this.#clock.now(),
    }));
  }

  #forgetOldLinks(): void {
    const oldest = this.#clock.now() - historyMinutes * 60_000;
    for (const link of this.#links.values()) {
      if (link.probedAt < oldest && !this.#waiting.has(link)) this.#links.delete(link.host);
    }
  }

  #probeAll(plan: {
    readonly inTurn: readonly Link[];
    readonly sets: number;
    readonly doubted: readonly Link[];
    readonly isOfRequest: boolean;
  }): void {
    const { isOfRequest } = plan;
    for (const link of plan.inTurn) {
      if (!plan.doubted.includes(link)) this.#probe(link, { sets: plan.sets, isOfRequest });
    }
    for (const link of plan.doubted) {
      const { silentProbes } = link.record;
      this.#probe(link, { sets: silentProbes >= probesOfLongSilence ? 1 : setsInDoubt, isOfRequest });
      if (silentProbes >= probesOfInterruption) this.#checkHost(link);
    }
  }

  #probe(
    link: Link,
    { sets: wantedSets, isOfRequest }: { readonly sets: number; readonly isOfRequest: boolean },
  ): void {
    // More probes would only add to a full queue. One set is enough to follow its delay.
    const sets = link.record.isOnlyDelayed || link.record.isSlowerThan(repeatedSynMs) ? 1 : wantedSets;
    const path = this.#transport.pathTo(link.host);
    if (path === undefined) {
      link.record.losePath();
      return;
    }

    const triedBytes = link.record.search.sizes(path.mtuBytes);
    const handshakes = path.answersTcp ? sets : 0;
    const largePings = link.record.needsLargePings ? sets : 1;
    const sizes = pingSizes(sets, largePings);
    const pingBytes = [...sizes.map((size) => (size === "small" ? smallProbeBytes : path.mtuBytes)), ...triedBytes];
    const sent = this.#transport.send(link.host, { pingBytes, handshakes });
    if (sent === undefined) {
      link.record.losePath();
      return;
    }

    link.probedAt = this.#clock.now();
    link.pending.push({ sentAt: link.probedAt, isOfRequest, sizes, handshakes, triedBytes, sent });
    this.#waiting.add(link);
  }

  #checkHost(link: Link): void {
    if (link.hostCheck !== undefined) return;

    const sentAt = this.#clock.now();
    const withArp = link.arpAt === undefined || sentAt - link.arpAt >= arpIntervalMs;
    if (withArp) link.arpAt = sentAt;
    link.hostCheck = { sent: this.#transport.checkHost(link.host, { withArp }), sentAt };
    this.#waiting.add(link);
  }

  #collect(): void {
    for (const link of this.#overdue) this.#collectOverdue(link);
    for (const link of this.#waiting) {
      this.#collectRounds(link);
      this.#collectHostCheck(link);

      const { record, pending, hostCheck } = link;
      const hasLateProbes = pending.length > 0;
      if (hasLateProbes || record.isInDoubt(this.#clock.now())) this.#doubted.add(link);
      if (!hasLateProbes && hostCheck === undefined) this.#waiting.delete(link);
    }
  }

  #collectRounds(link: Link): void {
    const { host, pending, record } = link;
    for (let first = pending[0]; first !== undefined; first = pending[0]) {
      // The age is taken first, so that a stall of this process cannot make an answer look late.
      const ageMs = this.#clock.now() - first.sentAt;
      const answers = first.sent.read();
      if (answers !== undefined && !isComplete(first, answers, ageMs, this.#table.answerMs(host))) return;

      pending.shift();
      const round = answers && roundOf(first, answers);
      if (round !== undefined) record.add(round, this.#clock.wall().getTime());
      if (round?.roundTripMs !== undefined) this.#report(host, first, round.roundTripMs);

      if (record.silentProbes > 0 && round !== undefined && link.overdue === undefined) {
        link.overdue = first;
        this.#overdue.add(link);
      } else {
        first.sent[Symbol.dispose]();
      }
    }
  }

  #collectOverdue(link: Link): void {
    const { host, overdue, record } = link;
    if (overdue === undefined) return;
    const roundTripMs = overdue.sent.read()?.roundTripsMs.find((ms) => ms !== undefined);
    if (roundTripMs !== undefined) {
      this.#report(host, overdue, roundTripMs);
      record.dropSilence();
    }
    if (roundTripMs !== undefined || this.#clock.now() - overdue.sentAt >= lateAnswerMs) this.#closeOverdue(link);
  }

  #closeOverdue(link: Link): void {
    link.overdue?.sent[Symbol.dispose]();
    link.overdue = undefined;
    this.#overdue.delete(link);
  }

  #report(host: IpAddress, { sentAt }: PendingRound, roundTripMs: number): void {
    this.#table.measured(host, roundTripMs);
    this.#table.answered(host, Math.min(this.#clock.now(), sentAt + roundTripMs));
  }

  #collectHostCheck(link: Link): void {
    if (link.hostCheck === undefined) return;
    const { sent, sentAt } = link.hostCheck;
    const now = this.#clock.now();
    const answers = sent.read();
    const hasResult = answers.isAnswering || answers.duplicate !== undefined;
    if (now - sentAt < (hasResult ? minTimeoutMs : timeoutMs + this.#table.answerMs(link.host))) return;

    link.hostCheck = undefined;
    sent[Symbol.dispose]();
    link.record.addHostCheck(answers.isAnswering, now);
    if (sentAt === link.arpAt) link.record.setDuplicate(answers.duplicate);
  }
}

function isComplete(round: PendingRound, answers: Answers, ageMs: number, answerMs: number): boolean {
  const roundTripsMs = answers.roundTripsMs.filter((ms) => ms !== undefined);
  const hasAll = roundTripsMs.length === answers.roundTripsMs.length && answers.handshakes === round.handshakes;
  if (hasAll || ageMs >= timeoutMs + answerMs) return true;
  return roundTripsMs.length > 0 && ageMs >= minTimeoutMs + 4 * Math.max(...roundTripsMs);
}

/** The sizes take turns, so that a queue which overflows does not hit only one of them. */
function pingSizes(smallPings: number, largePings: number): readonly PingSize[] {
  return Array.from({ length: smallPings }, (_, at): PingSize[] =>
    at < largePings ? ["small", "large"] : ["small"],
  ).flat();
}

function countOf(roundTripsMs: readonly (number | undefined)[]): Count {
  return { sent: roundTripsMs.length, lost: roundTripsMs.filter((ms) => ms === undefined).length };
}

function roundOf({ sentAt, isOfRequest, sizes, handshakes, triedBytes }: PendingRound, answers: Answers): Round {
  const pingsOf = (size: PingSize) => answers.roundTripsMs.filter((_, at) => sizes[at] === size);
  const ofSearch = answers.roundTripsMs.slice(sizes.length);
  const small = pingsOf("small").filter((ms) => ms !== undefined);
  const isRepeated = small.some((ms) => ms >= repeatedSynMs);
  return {
    sentAt,
    isOfRequest,
    route: answers.route,
    small: countOf(pingsOf("small")),
    large: countOf(pingsOf("large")),
    tcp: isRepeated ? { sent: 0, lost: 0 } : { sent: handshakes, lost: handshakes - answers.handshakes },
    roundTripMs: small[0],
    shortestMs: small.length === 0 ? undefined : Math.min(...small),
    triedBytes,
    answeredBytes: triedBytes.filter((_, at) => ofSearch[at] !== undefined),
  };
}
