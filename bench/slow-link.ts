// slow-link.ts FROM TO [ROUND_TRIP_MS]: relays a port of the loopback to another with 100 Mbit/s and a delay. Not every
// kernel has netem.
import { connect, createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

const [from, to, roundTripMs = 50] = process.argv.slice(2).map(Number);
const bytesPerMs = 100e6 / 8 / 1000;
const oneWayMs = roundTripMs / 2;

/** One direction, which all connections share. */
function direction(): (source: Socket, sink: Socket) => Promise<void> {
  let freeAtMs = 0;
  return async (source, sink) => {
    let delivered = Promise.resolve();
    const deliver = (atMs: number, act: () => void) => {
      delivered = delivered.then(() => sleep(Math.max(0, atMs - performance.now()))).then(act);
    };
    try {
      for await (const chunk of source.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
        freeAtMs = Math.max(freeAtMs, performance.now()) + chunk.length / bytesPerMs;
        deliver(freeAtMs + oneWayMs, () => sink.write(chunk));
        // The link's queue holds as much as it sends in one way's time.
        const queuedMs = freeAtMs - performance.now();
        if (queuedMs > oneWayMs) await sleep(queuedMs - oneWayMs);
      }
      deliver(performance.now() + oneWayMs, () => sink.end());
    } catch {
      sink.destroy();
    }
  };
}

const [up, down] = [direction(), direction()];
createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
  const server = connect({ host: "127.0.0.1", port: to ?? 0, allowHalfOpen: true, noDelay: true });
  for (const socket of [client, server]) socket.on("error", () => socket.destroy());
  // Neither rejects.
  void Promise.all([up(client, server), down(server, client)]);
}).listen(from, "127.0.0.1");
