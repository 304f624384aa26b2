import { createSocket } from "node:dgram";
import { Socket } from "node:net";
import type { Clock } from "../../base/clock.ts";
import { anyAddress, familyOf } from "../../base/ip.ts";
import type { Random } from "../../base/random.ts";
import { giveToDgram, type Kernel } from "../../kernel/mod.ts";
import { FrameDecoder, frame, idOf, isAnswerTo, type Query, withId } from "../../wire/dns/mod.ts";
import type { Upstream } from "./dns.ts";

interface ExchangeDeps {
  readonly kernel: Pick<Kernel, "openSocket" | "openUnbound">;
  readonly clock: Clock;
  readonly random: Random;
}

/** The limits for connecting and for the answer, for each upstream (reference: network-data-plane 7.4). */
const connectTimeoutMs = 4000;
const exchangeTimeoutMs = 4000;

/** The query is sent again after this time, in case a datagram got lost. */
const resendMs = 1000;

/**
 * Asks one upstream over UDP. Undefined if there was no answer in time, or `signal` aborted. Each query has its own
 * socket, so the kernel chooses a random source port and accepts answers only from that upstream. Together with the
 * random id a forger has to guess some 30 bits (RFC 5452 s9.2).
 */
export function queryOverUdp(
  deps: ExchangeDeps,
  query: Query,
  upstream: Upstream,
  signal: AbortSignal,
): Promise<Uint8Array | undefined> {
  if (signal.aborted) return Promise.resolve(undefined);
  const family = familyOf(upstream.address);
  const id = deps.random.below(0x10000);
  const address = upstream.source ?? anyAddress[family];
  const fd = deps.kernel.openSocket(upstream.from, { type: "udp", address, portHostOrder: 0 });
  const socket = createSocket({
    type: family === 4 ? "udp4" : "udp6",
    // Addresses need no look-up, and Node's default one would go through the thread pool's queue.
    lookup: (host, _options, done) => done(null, host, family),
  });
  return new Promise((resolve) => {
    let resend: Disposable | undefined;
    const settle = (response: Uint8Array | undefined) => {
      timer[Symbol.dispose]();
      resend?.[Symbol.dispose]();
      signal.removeEventListener("abort", giveUp);
      socket.removeAllListeners("message");
      // The socket must be closed only once.
      if (!isSettled) socket.close();
      isSettled = true;
      resolve(response);
    };
    let isSettled = false;
    const giveUp = () => settle(undefined);
    const timer = deps.clock.after(Math.min(exchangeTimeoutMs, upstream.timeoutMs ?? exchangeTimeoutMs), giveUp);
    const send = () => {
      if (isSettled) return;
      socket.send(withId(query.bytes, id), (error) => {
        if (error !== null) giveUp();
      });
      resend = deps.clock.after(resendMs, send);
    };
    signal.addEventListener("abort", giveUp, { once: true });
    // The kernel reports at once that the port is closed or there is no route.
    socket.on("error", giveUp);
    socket.once("connect", send);
    socket.on("message", (bytes) => {
      if (bytes.length >= 2 && idOf(bytes) === id && isAnswerTo(query, bytes)) settle(withId(bytes, query.id));
    });
    giveToDgram(socket, fd);
    socket.connect(upstream.portHostOrder, hostOf(upstream));
  });
}

/**
 * The upstream's address, followed by its zone if it has one: the host's interface on which a link-local address is.
 */
function hostOf({ address, zone }: Upstream): string {
  return zone === undefined ? address : `${address}%${zone}`;
}

/**
 * Asks one upstream over a TCP connection of its own; undefined if there was no answer in time, or `signal` aborted.
 */
export function queryOverTcp(
  deps: ExchangeDeps,
  query: Query,
  upstream: Upstream,
  signal: AbortSignal,
): Promise<Uint8Array | undefined> {
  if (signal.aborted) return Promise.resolve(undefined);
  const id = deps.random.below(0x10000);
  const decoder = new FrameDecoder();
  const fd = deps.kernel.openUnbound(upstream.from, familyOf(upstream.address) === 4 ? "tcp4" : "tcp6");
  const socket = new Socket({ fd });
  return new Promise((resolve) => {
    const settle = (response: Uint8Array | undefined) => {
      timer[Symbol.dispose]();
      signal.removeEventListener("abort", giveUp);
      socket.destroy();
      resolve(response);
    };
    const giveUp = () => settle(undefined);
    let timer = deps.clock.after(connectTimeoutMs, giveUp);
    signal.addEventListener("abort", giveUp, { once: true });
    socket.on("error", giveUp);
    socket.on("close", giveUp);
    socket.on("connect", () => {
      timer[Symbol.dispose]();
      timer = deps.clock.after(exchangeTimeoutMs, giveUp);
      socket.write(frame(withId(query.bytes, id)));
    });
    socket.on("data", (chunk: Buffer) => {
      const answer = decoder
        .push(chunk)
        .find((bytes) => bytes.length >= 2 && idOf(bytes) === id && isAnswerTo(query, bytes));
      if (answer !== undefined) settle(withId(answer, query.id));
    });
    socket.connect({ port: upstream.portHostOrder, host: hostOf(upstream), localAddress: upstream.source });
  });
}
