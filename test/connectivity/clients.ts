// The clients of servers.ts. Each rejects unless it gets the right answer before the signal aborts.
import { randomInt } from "node:crypto";
import type { Socket as UdpSocket } from "node:dgram";
import { on, once } from "node:events";
import { type ClientRequest, request } from "node:http";
import type { Socket } from "node:net";
import { PassThrough } from "node:stream";
import { decode, encode, RECURSION_DESIRED } from "dns-packet";
import { openUdp } from "./sockets.ts";

export const resendMs = 200;

interface Destination {
  readonly address: string;
  readonly port: number;
}

interface EchoRequest {
  readonly id: string;
  readonly host: string;
}

/** One HTTP request whose chunked body comes back as it is sent, so that it passes proxies too. */
export class EchoStream implements Disposable {
  readonly #request: ClientRequest;
  readonly #received = new PassThrough();

  constructor(socket: Socket, { id, host }: EchoRequest) {
    const fail = (error: Error) => this.#received.destroy(error);
    // The next exchange reports the error.
    this.#received.on("error", () => {});
    this.#request = request({ createConnection: () => socket, method: "POST", path: `/${id}`, headers: { host } });
    this.#request.on("error", fail).on("response", (response) => {
      response.on("error", fail);
      if (response.statusCode === 200) response.pipe(this.#received);
      else fail(new Error(`status ${response.statusCode}`));
    });
  }

  async exchange(data: Buffer, signal: AbortSignal): Promise<void> {
    this.#request.write(data);
    for (let offset = 0; offset < data.length;) {
      if (this.#received.errored !== null) throw this.#received.errored;
      const chunk: Buffer | null = this.#received.read();
      if (chunk === null) await once(this.#received, "readable", { signal });
      else if (chunk.equals(data.subarray(offset, offset + chunk.length))) offset += chunk.length;
      else throw new Error(`wrong bytes after ${offset}`);
    }
  }

  [Symbol.dispose](): void {
    this.#request.destroy();
  }
}

/** Sends a datagram again and again: the first that is too large for a link only makes the sender learn its MTU. */
export function keepSending(
  socket: UdpSocket,
  { data, to }: { readonly data: Buffer; readonly to: Destination },
): Disposable {
  const send = () => socket.send(data, to.port, to.address, () => {});
  send();
  return setInterval(send, resendMs);
}

export async function echoDatagram(
  socket: UdpSocket,
  { data, to }: { readonly data: Buffer; readonly to: Destination },
  signal: AbortSignal,
): Promise<void> {
  using _sending = keepSending(socket, { data, to });
  for await (const [answer, from] of on(socket, "message", { signal })) {
    if (!data.equals(answer)) continue;
    if (from.address === to.address && from.port === to.port) return;
    throw new Error(`the answer came from ${from.address} port ${from.port}`);
  }
}

export interface Query {
  readonly name: string;
  readonly type?: "A" | "AAAA";
  readonly resolver?: string;
}

/** @returns the first address of a name; empty if the response has none. */
export async function lookUp(
  namespace: string,
  { name, type = "A", resolver = "127.0.0.11" }: Query,
  signal: AbortSignal,
): Promise<string> {
  await using socket = openUdp({ namespace, address: "0.0.0.0", port: 0 });
  const data = encode({ type: "query", id: randomInt(0x10000), flags: RECURSION_DESIRED, questions: [{ type, name }] });
  using _sending = keepSending(socket, { data, to: { address: resolver, port: 53 } });
  const [response] = await once(socket, "message", { signal });
  const [answer] = decode(response).answers ?? [];
  return answer?.type === "A" || answer?.type === "AAAA" ? answer.data : "";
}
