// Sockets that must not wait for the end of a long turn of the event loop: those of DNS. Long work checks them between
// its steps.
import { SocketGroup } from "./socket-group.ts";

const minIntervalMs = 0.5;

const sockets = new SocketGroup(serveReady);
let nextCheckMs = 0;

/**
 * Calls `onReadable` while `fd` is readable or has an error, and rarely without cause. Does not keep the process alive.
 * Dispose it once, before closing the descriptor.
 */
export function watchUrgent(fd: number, onReadable: () => void): Disposable {
  sockets.add(fd, onReadable);
  return { [Symbol.dispose]: () => sockets.delete(fd) };
}

/** Answers waiting DNS queries. Call it only where an `await` could stand, and never inside another namespace. */
export function serveUrgentSockets(): void {
  if (performance.now() >= nextCheckMs) serveReady();
}

function serveReady(): void {
  const beganMs = performance.now();
  // A listener may cause work that checks again.
  nextCheckMs = Number.POSITIVE_INFINITY;
  try {
    sockets.serve();
  } finally {
    // During a flood, other work gets as much time as the listeners took.
    const endedMs = performance.now();
    nextCheckMs = endedMs + Math.max(minIntervalMs, endedMs - beganMs);
  }
}
