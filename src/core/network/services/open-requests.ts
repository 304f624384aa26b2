// Tells from a stopping task's TCP sockets whether it still works on a request. That needs no proxy of ours, and holds
// for every protocol in which the client speaks first.
//
//   an accepted connection                                 counts as
//   has received data since it last sent some              busy: a request waits for its response
//   has sent in the last second, or has unsent data        busy: the response may go on
//   the same, but its client keeps sending new requests    between requests, or it would never be idle
//   has been silent for a second after its response        idle
import type { Clock } from "../../../lib/base/clock.ts";
import { type IpAddress, isLoopback } from "../../../lib/base/ip.ts";
import type { TcpConnection } from "../../kernel/mod.ts";

/** The kernel has no event for a response. */
const intervalMs = 100;
const silenceMs = 1000;
/** While no other task serves, each moment of waiting is one of downtime. */
const uncoveredMs = 2000;
/** The members of a cluster keep streams to each other open, which look like requests that never end. */
const memberMs = 2000;

interface StoppingTask {
  readonly sockets: () => readonly TcpConnection[];
  /** Whether another task takes the service's new connections. */
  readonly isCovered: () => boolean;
  /** The addresses of the tasks of its own service. */
  readonly members: ReadonlySet<IpAddress>;
  /** The end of the task's drain. */
  readonly endMs: number;
  readonly clock: Pick<Clock, "now" | "sleep">;
}

/** Waits for a moment in which no connection is busy. */
export async function untilAnswered(
  { sockets, isCovered, members, endMs, clock }: StoppingTask,
  signal: AbortSignal,
): Promise<void> {
  const startMs = clock.now();
  /** For each connection, the bytes that it had received when it was first seen with a response. */
  const receivedAtResponse = new Map<string, number>();

  while (clock.now() < endMs && (clock.now() < startMs + uncoveredMs || isCovered())) {
    const waitsForMembers = clock.now() < startMs + memberMs;
    const accepted = acceptedOf(sockets()).filter(({ remote }) => waitsForMembers || !members.has(remote.address));
    for (const { id, sentBytes, receivedBytes } of accepted) {
      if (sentBytes > 0 && !receivedAtResponse.has(id)) receivedAtResponse.set(id, receivedBytes);
    }
    if (!accepted.some((connection) => isBusy(connection, receivedAtResponse.get(connection.id)))) return;
    await clock.sleep(intervalMs, signal);
  }
}

function acceptedOf(sockets: readonly TcpConnection[]): readonly TcpConnection[] {
  const ports = new Set(sockets.filter(({ state }) => state === "listening").map(({ local }) => local.port));
  return sockets.filter(
    ({ state, local, remote }) => state === "open" && ports.has(local.port) && !isLoopback(remote.address),
  );
}

function isBusy(connection: TcpConnection, receivedAtResponse: number | undefined): boolean {
  const { sentBytes, receivedBytes, queuedBytes, sentAgoMs, receivedAgoMs } = connection;
  const awaitsResponse = receivedBytes > 0 && (sentBytes === 0 || receivedAgoMs < sentAgoMs);
  if (awaitsResponse) return true;

  const isSending = queuedBytes > 0 || sentAgoMs < silenceMs;
  const isReused = receivedAtResponse !== undefined && receivedBytes > receivedAtResponse && receivedAgoMs < silenceMs;
  return isSending && !isReused;
}
