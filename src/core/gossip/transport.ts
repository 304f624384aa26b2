import { createSocket, type Socket as UdpSocket } from "node:dgram";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import type { Clock } from "../../lib/base/clock.ts";
import { DecodeError, EngineError, messageOf, runAll } from "../../lib/base/errors.ts";
import { familyOf, formatHostPort, type IpAddress, parseIp } from "../../lib/base/ip.ts";
import type { LinkTable } from "../../lib/base/link-table.ts";
import { listenOptions } from "../../lib/base/listen-options.ts";
import type { Log } from "../../lib/base/log.ts";
import {
  acceptSmallSegments,
  connectWithSmallSegments,
  giveToDgram,
  openBoundSocket,
  roundTripMsOf,
} from "../kernel/mod.ts";
import { InboundConnections } from "./inbound-connections.ts";
import type { StreamMessage } from "./swim/codec.ts";
import { type Endpoint, formatEndpoint } from "./swim/model.ts";
import type { StreamDecoder } from "./swim/stream.ts";

/** Limits of reference: network-data-plane 5.1. */
export const conversationTimeoutMs = 10_000;
const receiveBufferBytes = 2 << 20;
/** While this process is stalled, others' probes wait in this queue. If it is full, the host seems to be gone. */
const backlog = 4096;
/** The shortest time between two log entries about invalid packets. */
const complaintMs = 10_000;

/** The functions that the transport's owner provides. */
interface TransportHandlers {
  packet(bytes: Uint8Array, from: Endpoint): void;
  /** Makes a decoder with the current keys. */
  decoder(): StreamDecoder;
  encode(message: StreamMessage): Uint8Array;
  /** Handles the request of a conversation that another node opened. The result is sent as the reply. */
  request(message: StreamMessage): StreamMessage | undefined;
}

export interface ExchangeOptions {
  readonly awaitResponse: boolean;
  readonly timeoutMs?: number;
  /** Called when the other host's kernel has accepted the connection. */
  readonly onConnect?: () => void;
}

export interface Transport extends AsyncDisposable {
  /** Sends a datagram, which may get lost. Failures are only logged. */
  send(to: Endpoint, datagram: Uint8Array): void;
  /** Sends one message. Resolves with the answer if one is expected; rejects on failure or after `timeoutMs`. */
  exchange(to: Endpoint, message: StreamMessage, options: ExchangeOptions): Promise<StreamMessage | undefined>;
}

interface TransportDeps {
  readonly clock: Clock;
  readonly log: Log;
  readonly links?: LinkTable | undefined;
  readonly handlers: TransportHandlers;
}

/** A conversation has a handshake, a request and a reply, of which the larger ones need several round trips. */
const answersOfConversation = 6;

interface TransportOptions {
  readonly bindAddress: IpAddress;
  readonly portHostOrder: number;
}

/**
 * Opens UDP and TCP on one port, in this process's network namespace.
 * @throws {EngineError} `unavailable` if the port is taken.
 */
export async function openTransport(
  deps: TransportDeps,
  options: TransportOptions,
  signal: AbortSignal,
): Promise<Transport> {
  signal.throwIfAborted();
  const tcp = createServer({ allowHalfOpen: true });
  let udp: UdpSocket | undefined;
  try {
    tcp.listen({ ...listenOptions(options.bindAddress, options.portHostOrder), backlog });
    await once(tcp, "listening", { signal });
    acceptSmallSegments(tcp);

    // TCP has found out whether this host has IPv6.
    const address = parseIp((tcp.address() as AddressInfo).address);
    const family = familyOf(address);
    udp = createSocket({
      type: family === 4 ? "udp4" : "udp6",
      recvBufferSize: receiveBufferBytes,
      // All destinations are addresses, and Node's own lookup would defer each packet.
      lookup: (to, _options, done) => done(null, to, family),
    });
    // With `net.ipv6.bindv6only`, a UDP socket that Node binds has no IPv4.
    giveToDgram(
      udp,
      openBoundSocket({ type: "udp", address, portHostOrder: options.portHostOrder, isDualStack: true }),
    );
  } catch (error) {
    udp?.close();
    tcp.close();
    signal.throwIfAborted();
    const address = formatHostPort(options.bindAddress, options.portHostOrder);
    throw new EngineError("unavailable", `Cannot listen for gossip on ${address}: ${messageOf(error)}`, {
      cause: error,
    });
  }
  return new SocketTransport(deps, udp, tcp);
}

class SocketTransport implements Transport {
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #links: LinkTable | undefined;
  readonly #handlers: TransportHandlers;
  readonly #udp: UdpSocket;
  readonly #tcp: Server;
  readonly #isDualStack: boolean;
  readonly #sockets = new Set<Socket>();
  readonly #inbound = new InboundConnections();
  #complaints = { count: 0, at: Number.NEGATIVE_INFINITY };
  #isClosed = false;

  constructor(deps: TransportDeps, udp: UdpSocket, tcp: Server) {
    this.#clock = deps.clock;
    this.#log = deps.log;
    this.#links = deps.links;
    this.#handlers = deps.handlers;
    this.#udp = udp;
    this.#tcp = tcp;
    this.#isDualStack = udp.address().family === "IPv6";
    udp.on("message", (bytes, from) => {
      if (this.#isClosed) return;
      const [address] = from.address.split("%") as [string];
      this.#handlers.packet(bytes, { address: parseIp(address), portHostOrder: from.port });
    });
    udp.on("error", (error) => this.#log.warn("gossip socket error", { error }));
    tcp.on("connection", (socket) => this.#serve(socket));
    tcp.on("error", (error) => this.#log.warn("gossip server error", { error }));
  }

  send(to: Endpoint, datagram: Uint8Array): void {
    if (this.#isClosed) return;
    const address = this.#isDualStack && familyOf(to.address) === 4 ? `::ffff:${to.address}` : to.address;
    this.#udp.send(datagram, to.portHostOrder, address, (error) => {
      if (error) this.#log.debug("a gossip packet could not be sent", { to: formatEndpoint(to), error: error.message });
    });
  }

  exchange(to: Endpoint, message: StreamMessage, options: ExchangeOptions): Promise<StreamMessage | undefined> {
    if (this.#isClosed) return Promise.reject(new EngineError("unavailable", "the gossip transport is closed"));
    const { promise, resolve, reject } = Promise.withResolvers<StreamMessage | undefined>();
    const socket = connectWithSmallSegments(to.address, (host) => connect({ ...host, port: to.portHostOrder }));
    this.#own(socket, options.timeoutMs ?? this.#conversationMs(to.address));
    socket.on("error", reject);
    socket.once("connect", () => {
      const roundTripMs = roundTripMsOf(socket);
      if (roundTripMs !== undefined) this.#links?.measured(to.address, roundTripMs);
      options.onConnect?.();
    });
    socket.on("close", () => reject(new EngineError("unavailable", `${formatEndpoint(to)} closed the connection`)));
    const request = this.#handlers.encode(message);
    if (!options.awaitResponse) {
      socket.end(request, () => resolve(undefined));
      socket.resume();
      return promise;
    }
    socket.write(request);
    const decoder = this.#handlers.decoder();
    socket.on("data", (chunk: Buffer) => {
      try {
        const response = decoder.push(chunk);
        if (response === undefined) return;
        resolve(response);
        socket.destroy();
      } catch (error) {
        socket.destroy(error as Error);
      }
    });
    return promise;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const socket of this.#sockets) socket.destroy();
    await runAll("Cannot close the gossip sockets", [
      () => new Promise<void>((done) => this.#udp.close(() => done())),
      () => new Promise<void>((done) => this.#tcp.close(() => done())),
    ]);
  }

  /**
   * Serves a client: one request, at most one reply, within a time limit. Silent and half-open clients are
   * disconnected. Clients without our keys get no response.
   */
  #serve(socket: Socket): void {
    if (this.#isClosed) {
      socket.destroy();
      return;
    }
    this.#inbound.add(socket);
    this.#own(socket, this.#conversationMs(socket.remoteAddress?.replace(/^::ffff:/, "") ?? ""));
    socket.on("close", () => this.#inbound.remove(socket));
    const from = `${socket.remoteAddress}:${socket.remotePort}`;
    socket.on("error", (error) =>
      this.#log.debug("a gossip connection was interrupted", { from, error: error.message }),
    );
    const decoder = this.#handlers.decoder();
    let isDone = false;
    socket.on("end", () => {
      if (!isDone) socket.destroy();
    });
    socket.on("data", (chunk: Buffer) => {
      if (isDone || socket.destroyed) return;
      try {
        const request = decoder.push(chunk);
        if (request === undefined) {
          this.#inbound.addBytes(socket, chunk.length);
          // Each turn of the event loop handles one piece, so that fast senders do not block everything else.
          socket.pause();
          setImmediate(() => socket.resume());
          return;
        }
        isDone = true;
        this.#inbound.settle(socket);
        const reply = this.#handlers.request(request);
        if (reply === undefined) socket.end();
        else socket.end(this.#handlers.encode(reply));
      } catch (error) {
        if (!(error instanceof DecodeError)) throw error;
        isDone = true;
        this.#inbound.settle(socket);
        this.#complain(from, error);
        if (decoder.isOpened) socket.end(this.#handlers.encode({ kind: "error", message: error.message }));
        else socket.destroy();
      }
    });
  }

  #conversationMs(host: string): number {
    return conversationTimeoutMs + answersOfConversation * (this.#links?.answerMs(host) ?? 0);
  }

  /** Logs an invalid packet, but not each one: anybody who reaches the port can send them at any rate. */
  #complain(from: string, error: DecodeError): void {
    this.#complaints.count += 1;
    const now = this.#clock.now();
    if (now - this.#complaints.at < complaintMs) return;
    const { count } = this.#complaints;
    this.#complaints = { count: 0, at: now };
    this.#log.warn("cannot read from a gossip connection", { from, error: error.message, count });
  }

  #own(socket: Socket, timeoutMs: number): void {
    this.#sockets.add(socket);
    const limit = this.#clock.after(timeoutMs, () => {
      socket.destroy(new EngineError("unavailable", `no answer within ${timeoutMs} ms`));
    });
    socket.on("close", () => {
      limit[Symbol.dispose]();
      this.#sockets.delete(socket);
    });
  }
}
