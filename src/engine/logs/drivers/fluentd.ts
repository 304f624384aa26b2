import { on } from "node:events";
import type { Socket } from "node:net";
import { anySignal } from "../../../base/async.ts";
import { newHexId } from "../../../base/ids.ts";
import { StreamConnection } from "./connection.ts";
import { parseFluentd } from "./options.ts";
import { type Destination, fractionOf, type Message, type Sink, type SinkContext, secondsOf } from "./sink.ts";

/** Speaks Fluentd's forward protocol in its message mode: `[tag, time, record, options]` in MessagePack. */
export function openFluentd({ options, id, name, tag, attributes }: Destination, { clock, random }: SinkContext): Sink {
  const { address, reconnectMs, timeoutMs, isPrecise, wantsAck } = parseFluentd(options);
  const encode = ({ text, stream, time, part }: Message, chunk: string | undefined) => {
    const record = {
      ...{ container_id: id, container_name: `/${name}`, source: stream, log: text, ...attributes },
      ...(part && { partial_message: "true", partial_id: part.id }),
      ...(part && { partial_ordinal: String(part.ordinal), partial_last: String(part.isLast) }),
    };
    const extra = chunk === undefined ? {} : { chunk };
    return Buffer.from(`\x94${packText(tag)}${packTime(time, isPrecise)}${packMap(record)}${packMap(extra)}`, "latin1");
  };
  const connection = new StreamConnection(address, { clock });
  let connectedAt = clock.now();
  return {
    async send(messages, outer) {
      if (reconnectMs > 0 && clock.now() - connectedAt > reconnectMs) {
        connection[Symbol.dispose]();
        connectedAt = clock.now();
      }
      // A server reads a connection in order, so its answer to the last message stands for all.
      const chunk = wantsAck ? Buffer.from(newHexId(random).slice(0, 32), "hex").toString("base64") : undefined;
      const packets = messages.map((message, at) => encode(message, at === messages.length - 1 ? chunk : undefined));
      const socket = await connection.socket(outer);
      const signal = timeoutMs > 0 ? anySignal(outer, clock.timeout(timeoutMs)) : outer;
      const answered = chunk && acknowledgement(socket, chunk, signal);
      await Promise.all([connection.write(packets, signal), answered]);
    },
    [Symbol.dispose]: () => connection[Symbol.dispose](),
  };
}

/** Waits for `{"ack": chunk}`. The chunk is random, so it is enough to find it in what the server says. */
async function acknowledgement(socket: Socket, chunk: string, signal: AbortSignal): Promise<void> {
  let output = "";
  for await (const [bytes] of on(socket, "data", { signal, close: ["close"] })) {
    output = output.slice(-chunk.length) + (bytes as Buffer).toString("latin1");
    if (output.includes(chunk)) return;
  }
  throw new Error("fluentd closed the connection before it acknowledged the messages");
}

// The following functions return texts with one letter for each byte, which join faster than buffers.

function packText(text: string): string {
  const length = Buffer.byteLength(text);
  const bytes = length === text.length ? text : Buffer.from(text).toString("latin1");
  if (length < 32) return bigEndian(0xa0 + length, 1) + bytes;
  if (length < 256) return `\xd9${bigEndian(length, 1)}${bytes}`;
  return length < 65_536 ? `\xda${bigEndian(length, 2)}${bytes}` : `\xdb${bigEndian(length, 4)}${bytes}`;
}

function packMap(fields: Readonly<Record<string, string>>): string {
  const pairs = Object.entries(fields).map(([name, value]) => packText(name) + packText(value));
  return (pairs.length < 16 ? bigEndian(0x80 + pairs.length, 1) : `\xde${bigEndian(pairs.length, 2)}`) + pairs.join("");
}

/** Whole seconds, or Fluentd's EventTime: extension 0 with seconds and nanoseconds. */
function packTime(time: string, isPrecise: boolean | undefined): string {
  const seconds = secondsOf(time);
  if (isPrecise) return `\xd7\x00${bigEndian(seconds, 4)}${bigEndian(Number(fractionOf(time)), 4)}`;
  return `${seconds < 2 ** 31 ? "\xd2" : "\xce"}${bigEndian(seconds, 4)}`;
}

function bigEndian(value: number, bytes: 1 | 2 | 4): string {
  return String.fromCharCode(value >>> 24, (value >>> 16) & 255, (value >>> 8) & 255, value & 255).slice(-bytes);
}
