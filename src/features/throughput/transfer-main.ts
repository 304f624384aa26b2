// One end of a transfer, as a process of its own, because it keeps a processor busy.
//
// Descriptor 3 is its socket, which listens if it is the sender's. The first line of its input is the `Job`, and it ends
// when its input does. It prints one line of JSON: the sender its address when it is ready, the receiver its result.
import { randomBytes, timingSafeEqual } from "node:crypto";
import { once } from "node:events";
import { createServer, Socket } from "node:net";
import { createInterface } from "node:readline";
import type { Job, Outcome, Received } from "./model.ts";

const socketFd = 3;
const chunkBytes = 1 << 20;
/** How long the sender waits for its receiver. */
const acceptTimeoutMs = 20_000;
/** How long the receiver waits for the connection, and then for the first data. */
const responseTimeoutMs = 4000;
/** The receiver ends the transfer. If it does not, the sender goes on for only this long. */
const overtimeMs = 2000;

function offer({ token, seconds }: Job): void {
  const expected = Buffer.from(token);
  // Zeros would look faster on a path that compresses.
  const chunk = randomBytes(chunkBytes);
  const waiting = setTimeout(() => process.exit(), acceptTimeoutMs);

  const server = createServer((socket) => {
    socket.on("error", () => {});
    socket.once("data", (bytes: Buffer) => {
      const hasToken = bytes.length === expected.length && timingSafeEqual(bytes, expected);
      if (!hasToken || !server.listening) return void socket.destroy();

      server.close();
      clearTimeout(waiting);
      send(socket, { chunk, durationMs: seconds * 1000 + overtimeMs });
    });
  });
  server.listen({ fd: socketFd }, () => process.stdout.write(`${JSON.stringify(server.address())}\n`));
}

function send(socket: Socket, { chunk, durationMs }: { readonly chunk: Buffer; readonly durationMs: number }): void {
  // A reset discards what the kernel has not sent yet.
  setTimeout(() => socket.resetAndDestroy(), durationMs);
  socket.once("close", () => process.exit());

  // A write that ends at once would otherwise keep the timer from running.
  const writeNext = () => socket.write(chunk, (error) => error ?? setImmediate(writeNext));
  writeNext();
}

function receive({ token, seconds, address, port }: Extract<Job, { role: "receive" }>): Promise<Received> {
  const { promise, resolve } = Promise.withResolvers<Received>();
  const fail = (outcome: Outcome) => resolve({ outcome, bitsPerSecond: 0 });

  let timer = setTimeout(() => fail("silent"), responseTimeoutMs);
  let startedMs: number | undefined;
  let receivedBytes = 0;

  const count = (bytes: number) => {
    receivedBytes += bytes;
    if (startedMs !== undefined) return true;

    const nowMs = performance.now();
    startedMs = nowMs;
    clearTimeout(timer);
    setTimeout(() => {
      const elapsedSeconds = (performance.now() - nowMs) / 1000;
      resolve({ outcome: "measured", bitsPerSecond: Math.round((receivedBytes * 8) / elapsedSeconds) });
    }, seconds * 1000);
    return true;
  };

  const socket = new Socket({ fd: socketFd, onread: { buffer: Buffer.alloc(chunkBytes), callback: count } });
  socket.once("end", () => fail("broken"));
  socket.on("error", ({ code, syscall }: NodeJS.ErrnoException) => {
    if (code === "ECONNREFUSED") fail("refused");
    else fail(syscall === "connect" || code === "EHOSTUNREACH" ? "silent" : "broken");
  });
  socket.connect({ host: address, port }, () => {
    clearTimeout(timer);
    timer = setTimeout(() => fail("stalled"), responseTimeoutMs);
    socket.write(token);
  });

  return promise.finally(() => socket.destroy());
}

const input = createInterface({ input: process.stdin }).once("close", () => process.exit());
const [line] = await once(input, "line");
// weftd has written it.
const job = JSON.parse(line) as Job;

if (job.role === "send") offer(job);
else process.stdout.write(`${JSON.stringify(await receive(job))}\n`, () => process.exit());
