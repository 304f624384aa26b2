// Asks a container's resolver for a name as the C library does: over UDP, and again every five seconds. The C library
// gives up after the second attempt. Here there are more, since on a busy machine a restart of weftd may take longer.
// (Node's own resolver changes its time-outs by how long earlier answers took.)

import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";

const resolver = { address: "127.0.0.11", port: 53 } as const;
const attemptMs = 5000;
const attempts = 12;

/** The IPv4 addresses of a name. @throws with the response code, or if nobody has answered. */
export async function addressesOf(name: string): Promise<readonly string[]> {
  const id = randomInt(0x10000);
  const labels = name.split(".").flatMap((label) => [label.length, ...Buffer.from(label)]);
  const query = Buffer.from([id >> 8, id & 0xff, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0, ...labels, 0, 0, 1, 0, 1]);
  const socket = createSocket("udp4");
  const { promise, resolve, reject } = Promise.withResolvers<readonly string[]>();
  let sent = 0;
  const send = () => {
    if (sent++ === attempts) reject(new Error(`no answer about ${name} within ${attempts * attemptMs} ms`));
    else socket.send(query, resolver.port, resolver.address);
  };
  socket.on("error", reject);
  socket.on("message", (answer) => {
    if (answer.length < query.length || answer.readUInt16BE(0) !== id) return;
    const code = answer.readUInt8(3) & 0xf;
    if (code === 0) resolve(addressesIn(answer, query.length));
    else reject(new Error(`response code ${code} for ${name}`));
  });
  const timer = setInterval(send, attemptMs);
  send();
  try {
    return await promise;
  } finally {
    clearInterval(timer);
    socket.close();
  }
}

/** Each record: name, 2 bytes type, 2 class, 4 time to live, 2 length, then (of an A record) the address. */
function addressesIn(answer: Buffer, questionEnd: number): readonly string[] {
  const addresses: string[] = [];
  let at = questionEnd;
  for (let left = answer.readUInt16BE(6); left > 0; left--) {
    at = nameEnd(answer, at);
    const length = answer.readUInt16BE(at + 8);
    if (answer.readUInt16BE(at) === 1) addresses.push([...answer.subarray(at + 10, at + 10 + length)].join("."));
    at += 10 + length;
  }
  return addresses;
}

/** Skips a name. Our resolver points to the query for it; dockerd's writes it again. */
function nameEnd(answer: Buffer, start: number): number {
  let at = start;
  for (;;) {
    const length = answer.readUInt8(at);
    if (length >= 0xc0) return at + 2;
    at += 1 + length;
    if (length === 0) return at;
  }
}
