import type { Instant } from "../../../lib/base/clock.ts";
import { type LinkTimes, unmeasuredLinks } from "../../../lib/base/link-table.ts";
import type { ProbeResult } from "../../shared/host-probe.ts";

/**
 * Decides which nodes are alive, by their silence. A node without heartbeats is silent. If its host's kernel does not
 * answer either, the node is unreachable and gets no traffic. A heartbeat makes it alive again. Without one, the node
 * is lost after `graceMs`, and its tasks are replaced. While its kernel says that the daemon's process exists, the node
 * is only slow, and has `slowGraceMs`. Pure: `tick` is called as planned, the other methods on events.
 *
 * A node whose process ended is not unreachable.
 *
 * If most hosts are silent at once, we are probably cut off ourselves, and their tasks still run. They keep their
 * traffic for `graceMs`, are unknown from then on, and lost only after `cutOffGraceMs`. When enough of them are back,
 * the others have `graceMs` to follow. The same holds while no majority has connected to a new leader, as after a power
 * cut.
 *
 * The policy's times are those of a fast link. A slow one lengthens them (`policyOn`).
 *
 * Silence only counts while we were listening, not while our own machine was busy or suspended.
 */
interface LivenessPolicy {
  /** Silence after which a node's kernel is asked. */
  readonly probeMs: number;
  /** Silence of the whole host after which its tasks get no traffic. */
  readonly unreachableMs: number;
  /** Silence after which the node is lost. */
  readonly graceMs: number;
  /** Silence after which the node is lost although its daemon's process exists. */
  readonly slowGraceMs: number;
  /** Silence after which the node is lost although most others are silent too. */
  readonly cutOffGraceMs: number;
}

/** How a node is watched: with its host, or only by its heartbeats. */
export type Watch =
  { readonly kind: "host"; readonly policy: LivenessPolicy } | { readonly kind: "grace"; readonly graceMs: number };

interface Watched {
  /** For a fast link. */
  readonly wanted: Watch;
  /** For the node's link at the last tick. */
  watch: Watch;
  readonly address: string;
  /** The listening time when the last heartbeat came. */
  lastHeartbeatMs: number;
  /** The listening time at the last sign that the daemon's process exists. */
  existedMs: number;
  /** The listening time at the last heartbeat or answer to our probe. */
  checkedMs: number;
  /** The listening time at the last sign that the node's host runs, which may be its answer to anybody's probe. */
  seenMs: number;
  /**
   * `closed`: it has ended, and not by silence. `expected`: the node has not connected to this leader yet. In both cases
   * its tasks keep their traffic.
   */
  connection: "open" | "closed" | "expected";
  isUnreachable: boolean;
  /** The listening time when the node was last silent together with most others. */
  cutOffMs?: number;
  /** Set if the process said before its end that it would be back within this time. */
  returnsInMs?: number;
}

interface Verdicts {
  /** Nodes that were silent for too long. They are no longer watched. */
  readonly lost: readonly string[];
  /** Nodes that would be lost by now, if most others had not been silent too. */
  readonly unknown: readonly string[];
  /** Nodes whose kernels should be asked, with their addresses. */
  readonly probe: readonly { readonly nodeId: string; readonly address: string }[];
  /** Whether the set of unreachable nodes has changed. */
  readonly isChanged: boolean;
}

/** The interval of ticks while a heartbeat is overdue. Of a later tick's delay, no more than this counts. */
export const tickMs = 100;
/** The longest interval, which also tells how late this process's timers are. */
export const maxTickMs = 1000;
/** A node has at least so many times of its link to send a heartbeat, so that TCP can repeat one. */
const answersOfGrace = 3;
/** A new session takes a first attempt that measures the link, and then four round trips until its first heartbeat. */
const answersOfSession = 5;
/** If at least this many nodes and more than half of all are silent, we are probably cut off ourselves. */
const fewestForMass = 2;

export class Liveness {
  readonly #nodes = new Map<string, Watched>();
  #listenedMs = 0;
  readonly #links: LinkTimes;
  #listenedUntil: Instant;
  #tickAt: Instant;

  constructor(now: Instant, links = unmeasuredLinks) {
    this.#links = links;
    this.#listenedUntil = now;
    this.#tickAt = now;
  }

  /** Counts the time until now, unless a tick has been overdue. Call it before an event that comes between ticks. */
  listen(now: Instant): void {
    this.#listenedMs += Math.max(0, Math.min(now, this.#tickAt + tickMs) - this.#listenedUntil);
    this.#listenedUntil = now;
  }

  /** Plans the next tick, for when the first heartbeat will be overdue. @returns the time until then. */
  planTick(maxDelayMs = maxTickMs): number {
    let delayMs = maxDelayMs;
    for (const { watch, lastHeartbeatMs, connection } of this.#nodes.values()) {
      const leftMs = lastHeartbeatMs + overdueMsOf(watch) - this.#listenedMs;
      delayMs = Math.min(delayMs, connection === "expected" ? 0 : leftMs);
    }
    delayMs = Math.max(Math.min(tickMs, maxDelayMs), delayMs);
    this.#tickAt = this.#listenedUntil + delayMs;
    return delayMs;
  }

  /** Called when a session begins or continues in a new stream, and for each node when a leader starts. */
  watch(nodeId: string, address: string, watch: Watch, connection: "open" | "expected" = "open"): void {
    const at = this.#listenedMs;
    const times = { lastHeartbeatMs: at, existedMs: at, checkedMs: at, seenMs: at };
    this.#nodes.set(nodeId, {
      wanted: watch,
      watch: this.#onLink(watch, address),
      address,
      ...times,
      connection,
      isUnreachable: false,
    });
  }

  heartbeat(nodeId: string, watch: Watch): void {
    const node = this.#nodes.get(nodeId);
    if (node === undefined) return;
    this.watch(nodeId, node.address, watch);
    // On a slow link, a last heartbeat follows the announcement of a restart.
    if (node.returnsInMs !== undefined) this.returns(nodeId, node.returnsInMs);
  }

  probed(nodeId: string, result: ProbeResult): void {
    const node = this.#nodes.get(nodeId);
    if (node === undefined || result === "silent") return;
    if (result === "listening") node.existedMs = this.#listenedMs;
    node.checkedMs = this.#listenedMs;
    node.seenMs = this.#listenedMs;
    node.isUnreachable = false;
  }

  /**
   * Called when a node's session stream ended. After a silence our own kernel may have given up, which means nothing.
   */
  closed(nodeId: string): void {
    const node = this.#nodes.get(nodeId);
    if (node === undefined || this.#isSilent(node)) return;
    node.connection = "closed";
  }

  /** Called when a node's process is about to restart. The node has this long to return, as long as its host runs. */
  returns(nodeId: string, withinMs: number): void {
    const node = this.#nodes.get(nodeId);
    if (node !== undefined) node.returnsInMs = withinMs;
  }

  forget(nodeId: string): void {
    this.#nodes.delete(nodeId);
  }

  isUnreachable(nodeId: string): boolean {
    return this.#nodes.get(nodeId)?.isUnreachable === true;
  }

  tick(now: Instant): Verdicts {
    this.listen(now);
    for (const node of this.#nodes.values()) this.#readLink(node);
    const isMass = this.#isMass();
    const lacksMajority = this.#lacksMajority();
    const lost: string[] = [];
    const unknown: string[] = [];
    const probe: { readonly nodeId: string; readonly address: string }[] = [];
    let isChanged = false;
    for (const [nodeId, node] of this.#nodes) {
      const isSilentWithMost = isMass && node.connection === "open" && this.#isSilent(node);
      if (isSilentWithMost || (lacksMajority && node.connection === "expected")) node.cutOffMs = this.#listenedMs;
      const isLate = isOverdue(node, this.#listenedMs);
      if (isLate && !mayBeCutOff(node, this.#listenedMs)) {
        lost.push(nodeId);
        continue;
      }
      if (isLate) unknown.push(nodeId);
      if (node.watch.kind === "grace") continue;
      const { policy } = node.watch;
      const goneMs = this.#listenedMs - node.seenMs;
      if (this.#listenedMs - node.checkedMs >= policy.probeMs) probe.push({ nodeId, address: node.address });
      if (node.connection !== "open") continue;
      const isUnreachable = (isLate || !isMass) && goneMs >= policy.unreachableMs;
      if (isUnreachable !== node.isUnreachable) isChanged = true;
      node.isUnreachable = isUnreachable;
    }
    for (const nodeId of lost) this.#nodes.delete(nodeId);
    return { lost, unknown, probe, isChanged: isChanged || lost.length > 0 };
  }

  #readLink(node: Watched): void {
    node.watch = this.#onLink(node.wanted, node.address);
    const answeredAt = this.#links.answeredAt(node.address);
    if (answeredAt === undefined) return;
    node.seenMs = Math.max(node.seenMs, this.#listenedMs - (this.#listenedUntil - answeredAt));
  }

  #onLink(watch: Watch, address: string): Watch {
    if (watch.kind !== "host") return watch;
    return { kind: "host", policy: policyOn(watch.policy, this.#links.answerMs(address)) };
  }

  #lacksMajority(): boolean {
    const expected = [...this.#nodes.values()].filter(({ connection }) => connection === "expected");
    return 2 * expected.length >= this.#nodes.size;
  }

  #isSilent(node: Watched): boolean {
    return node.watch.kind === "host" && this.#listenedMs - node.seenMs >= node.watch.policy.unreachableMs;
  }

  /**
   * Whether most nodes are silent at once. Nodes whose process ended do not count, because they say nothing about the
   * network.
   */
  #isMass(): boolean {
    let all = 0;
    let silent = 0;
    for (const { watch, seenMs, connection } of this.#nodes.values()) {
      if (watch.kind !== "host" || connection !== "open") continue;
      all++;
      if (this.#listenedMs - seenMs >= watch.policy.probeMs) silent++;
    }
    return silent >= fewestForMass && 2 * silent > all;
  }
}

/** The time after a heartbeat in which there is nothing to decide. */
export function overdueMsOf(watch: Watch): number {
  return watch.kind === "host" ? watch.policy.probeMs : watch.graceMs;
}

/** A heartbeat takes one time of the link more to arrive, and the answer to a probe another one. */
function policyOn(policy: LivenessPolicy, answerMs: number): LivenessPolicy {
  const graceMs = Math.max(policy.graceMs, answersOfGrace * answerMs);
  return {
    ...policy,
    probeMs: policy.probeMs + Math.min(answerMs, graceMs / 5),
    unreachableMs: policy.unreachableMs + 2 * answerMs,
    graceMs,
    slowGraceMs: policy.slowGraceMs + answersOfSession * answerMs,
  };
}

function mayBeCutOff({ watch, cutOffMs, lastHeartbeatMs }: Watched, nowMs: number): boolean {
  if (watch.kind !== "host" || cutOffMs === undefined) return false;
  return nowMs - cutOffMs < watch.policy.graceMs && nowMs - lastHeartbeatMs < watch.policy.cutOffGraceMs;
}

function isOverdue({ watch, lastHeartbeatMs, existedMs, seenMs, returnsInMs = 0 }: Watched, nowMs: number): boolean {
  const { graceMs, slowGraceMs } = watch.kind === "host" ? watch.policy : { ...watch, slowGraceMs: watch.graceMs };
  return (
    nowMs - seenMs >= graceMs ||
    nowMs - existedMs >= Math.max(graceMs, returnsInMs) ||
    nowMs - lastHeartbeatMs >= Math.max(slowGraceMs, returnsInMs)
  );
}
