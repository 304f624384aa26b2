// The rounds of probes on one link, as one end sees them:
//
//   working ── a probe is lost or delayed ──► trouble ── enough clean probes, or very little loss ──► working
//
// Rounds without any answer are set aside as silence. A short silence was loss. A long one, such as a reboot, is
// not counted as loss. Both are interruptions, unless another fault explains them. Several in a row show a link that flaps.
import type { Instant } from "../../../lib/base/clock.ts";
import { type Count, type Duplicate, type LinkFigures, sumOf } from "./figures.ts";
import { LinkHistory, medianOf } from "./history.ts";
import { Interruptions } from "./interruptions.ts";
import { explainsInterruptions, isLossy, isMuchSlower, minDelayedRounds, type RoundCounts } from "./quality.ts";
import { SizeSearch } from "./size-search.ts";

/** Probes that were sent together. */
export interface Round {
  readonly sentAt: Instant;
  readonly isOfRequest: boolean;
  readonly route: string | undefined;
  readonly small: Count;
  readonly large: Count;
  readonly tcp: Count;
  /** That of the first small ping that came back. Later ones wait behind large ones, and the shortest would hide jitter. */
  readonly roundTripMs: number | undefined;
  readonly shortestMs: number | undefined;
  readonly triedBytes: readonly number[];
  readonly answeredBytes: readonly number[];
}

interface CountedRound extends Round {
  readonly total: Count;
  /** Whether it took much longer than usual. */
  readonly isSlow: boolean;
  /** A request's own probes can fill the queue of a slow uplink. So its rounds are delayed only while the regular ones are slow. */
  readonly isDelayed: boolean;
}

interface Silence {
  readonly since: Instant;
  probes: number;
  /** Only the first ones, which may still turn out to be loss. */
  readonly rounds: Round[];
  host: "unchecked" | "answering" | "missed";
  /** When the host had first answered outside the overlay. */
  hostAnsweredAt?: Instant;
  /** Set if even later probes got no answer, so the link itself was up. */
  isOnlyOfOverlay?: true;
  duplicate?: Duplicate | undefined;
}

const maxRounds = 30;
/** Most of these must be slow, because a single one may have met the probes of a request. */
const maxRegularRounds = 3;
const roundsForRoundTrip = 5;
const roundsForRange = 20;
/** A silence of so many probes is no accident. */
export const probesOfInterruption = 10;
/** Trouble is over when its rate of loss would have hit this many of the clean probes since. Chance does that once in 20,000 times. */
const expectedLosses = 10;
/** Added to the probes of a trouble, so that its first loss does not count as a high rate, which a few clean probes would refute. */
const priorProbes = 60;
/** The same for delays, which hit whole rounds. */
const expectedDelays = 5;
/** Two hosts that have just met may not know each other's endpoints for this long. */
const meetingMs = 10_000;

/** Pure. */
export class LinkRecord {
  readonly search = new SizeSearch();
  readonly #history = new LinkHistory();
  readonly #interruptions = new Interruptions();
  #hasAnswered = false;
  #route: string | undefined;
  #rounds: CountedRound[] = [];
  #trouble: { readonly since: Instant; count: Count } | undefined;
  #silence: Silence | undefined;
  /** For each of the latest rounds that no request has sent, whether it was slow. */
  #regularRounds: readonly boolean[] = [];

  /** Whether the link needs more probes than one that works. */
  isInDoubt(now: Instant): boolean {
    return this.#trouble !== undefined || this.#silence !== undefined || this.#interruptions.mayRecur(now);
  }

  /** Goes by the last round that was answered. */
  isSlowerThan(roundTripMs: number): boolean {
    return (this.#rounds.at(-1)?.shortestMs ?? 0) > roundTripMs;
  }

  /** Whether its trouble is delay without any loss. */
  get isOnlyDelayed(): boolean {
    return this.#trouble?.count.lost === 0;
  }

  /** Many large pings show whether loss depends on size. On other links they would only use up bandwidth or add to a queue. */
  get needsLargePings(): boolean {
    const isLosing = (this.#trouble?.count.lost ?? 0) > 0;
    return isLosing && this.#rounds.at(-1)?.isSlow === false;
  }

  get silentProbes(): number {
    return this.#silence?.probes ?? 0;
  }

  /** Takes rounds in the order in which they were sent. */
  add(round: Round, wallMs: number): void {
    if (round.route !== this.#route) this.#history.forgetFastest();
    this.#route = round.route;

    const total = totalOf(round);
    const isSilent = total.lost === total.sent;
    if (isSilent) {
      this.#silence ??= { since: round.sentAt, probes: 0, rounds: [], host: "unchecked" };
      this.#silence.probes += total.sent;
      if (this.#silence.probes < probesOfInterruption) this.#silence.rounds.push(round);
      if (round.sentAt >= (this.#silence.hostAnsweredAt ?? Number.POSITIVE_INFINITY))
        this.#silence.isOnlyOfOverlay = true;
    } else {
      this.#endSilence(round.sentAt);
      this.#count(round);
      // Where no ping passes, their size is not the reason.
      if (round.roundTripMs !== undefined || round.large.lost < round.large.sent) {
        this.search.add(round.large, round.triedBytes, round.answeredBytes);
      }
      this.#hasAnswered = true;
    }

    // Packets above the link's MTU are not counted as loss.
    const hasSizeLimit = !isSilent && this.search.limit() !== undefined;
    this.#history.add(wallMs, hasSizeLimit ? sumOf([round.small, round.tcp]) : total, round.shortestMs);
  }

  addHostCheck(isAnswering: boolean, now: Instant): void {
    const silence = this.#silence;
    if (silence === undefined || silence.host === "missed") return;
    silence.host = isAnswering ? "answering" : "missed";
    if (isAnswering) silence.hostAnsweredAt ??= now;
  }

  /** It is forgotten with the silence. A host whose links work checks its address itself. */
  setDuplicate(duplicate: Duplicate | undefined): void {
    if (this.#silence !== undefined) this.#silence.duplicate = duplicate;
  }

  /** Called when probes that counted as silence were only late. */
  dropSilence(): void {
    this.#silence = undefined;
  }

  /** Called when no probe can be sent to the host. What is known of its faults would get stale. */
  losePath(): void {
    this.#silence = undefined;
    this.#trouble = undefined;
    this.#rounds = [];
  }

  figures(now: Instant, wallMs: number): Omit<LinkFigures, "host"> {
    const rounds = this.#rounds;
    const trouble = this.#trouble;
    const silence = this.#silence;
    return {
      small: sumOf(rounds.map(({ small }) => small)),
      large: sumOf(rounds.map(({ large }) => large)),
      tcp: sumOf(rounds.map(({ tcp }) => tcp)),
      ...countsOf(rounds),
      roundTripMs: medianOf(rounds.flatMap(({ roundTripMs }) => roundTripMs ?? []).slice(-roundsForRoundTrip)),
      fastRoundTripMs: leastOf(rounds.slice(-roundsForRange).flatMap(({ shortestMs }) => shortestMs ?? [])),
      slowRoundTripMs: greatestOf(rounds.slice(-roundsForRange).flatMap(({ roundTripMs }) => roundTripMs ?? [])),
      interruptions: this.#interruptions.figures(now),
      usualRoundTripMs: this.#history.fastestMs(),
      trouble: trouble && { ...trouble.count, forMs: now - trouble.since },
      silence: silence && {
        forMs: now - silence.since,
        probes: silence.probes,
        isHostAnswering: silence.host === "answering",
      },
      sizeLimit: trouble && this.search.limit(),
      duplicate: silence?.duplicate,
      history: this.#history.read(wallMs),
    };
  }

  #endSilence(now: Instant): void {
    const silence = this.#silence;
    if (silence === undefined) return;
    this.#silence = undefined;

    if (!this.#hasAnswered && now - silence.since < meetingMs) {
      this.#history.clear();
      return;
    }
    const isExplained = silence.duplicate !== undefined || silence.isOnlyOfOverlay === true;
    if (!isExplained) this.#interruptions.add(silence.since, now);
    if (silence.probes < probesOfInterruption) for (const round of silence.rounds) this.#count(round);
  }

  #count(round: Round): void {
    const { roundTripMs = 0 } = round;
    const usualMs = this.#history.fastestMs() ?? roundTripMs;
    const isSlow = isMuchSlower(roundTripMs, usualMs);
    if (!round.isOfRequest) this.#regularRounds = [...this.#regularRounds, isSlow].slice(-maxRegularRounds);
    const isSlowAnyway = this.#regularRounds.filter((wasSlow) => wasSlow).length > maxRegularRounds / 2;
    const isDelayed = isSlow && (!round.isOfRequest || isSlowAnyway);
    const counted = { ...round, total: totalOf(round), isSlow, isDelayed };

    if (this.#trouble === undefined && isBad(counted)) {
      this.#trouble = { since: round.sentAt, count: { sent: 0, lost: 0 } };
      this.#rounds = [];
    }
    this.#rounds.push(counted);
    if (this.#rounds.length > maxRounds) this.#rounds.shift();
    if (this.#trouble === undefined) return;

    if (explainsInterruptions(countsOf(this.#rounds))) this.#interruptions.clear();
    this.#trouble.count = sumOf([this.#trouble.count, counted.total]);
    const firstClean = this.#rounds.findLastIndex(isBad) + 1;
    if (!isOver(this.#rounds, firstClean)) return;

    this.#trouble = undefined;
    this.#rounds = this.#rounds.slice(firstClean);
  }
}

function countsOf(rounds: readonly CountedRound[]): RoundCounts {
  return {
    rounds: rounds.length,
    lossyRounds: rounds.filter(({ total }) => total.lost > 0).length,
    delayedRounds: rounds.filter(({ isDelayed }) => isDelayed).length,
    slowRounds: rounds.filter(({ isSlow }) => isSlow).length,
  };
}

function leastOf(values: readonly number[]): number | undefined {
  return values.length === 0 ? undefined : Math.min(...values);
}

function greatestOf(values: readonly number[]): number | undefined {
  return values.length === 0 ? undefined : Math.max(...values);
}

function totalOf({ small, large, tcp }: Round): Count {
  return sumOf([small, large, tcp]);
}

function isBad({ total, isDelayed }: CountedRound): boolean {
  return total.lost > 0 || isDelayed;
}

function isHarmless(rounds: readonly CountedRound[]): boolean {
  const kinds = (["small", "large", "tcp"] as const).map((kind) => sumOf(rounds.map((round) => round[kind])));
  return !kinds.some(isLossy) && rounds.filter(({ isDelayed }) => isDelayed).length < minDelayedRounds;
}

function isOver(rounds: readonly CountedRound[], firstClean: number): boolean {
  if (firstClean === rounds.length) return false;
  if (rounds.length === maxRounds && isHarmless(rounds)) return true;

  const [before, clean] = [rounds.slice(0, firstClean), rounds.slice(firstClean)];
  const { sent, lost } = sumOf(before.map(({ total }) => total));
  const cleanProbes = sumOf(clean.map(({ total }) => total)).sent;
  const isLossOver = lost === 0 || (cleanProbes * lost) / (sent + priorProbes) >= expectedLosses;

  const delayed = before.filter(({ isDelayed }) => isDelayed).length;
  const isDelayOver = delayed === 0 || (clean.length * delayed) / (before.length + 1) >= expectedDelays;
  return isLossOver && isDelayOver;
}
