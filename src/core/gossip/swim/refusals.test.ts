// Tests that messages are refused unless they are complete and encrypted with one of the current keys, both as packets
// and as streams.
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { DecodeError } from "../../../lib/base/errors.ts";
import { systemRandom as random } from "../../../lib/base/random.ts";
import { keyringOf } from "../keyring.ts";
import { encodeMessage, messageType, type StreamMessage } from "./codec.ts";
import { decodePacket, encodePackets } from "./packet.ts";
import { encodeStream, StreamDecoder } from "./stream.ts";

const gossipKey = (n: number) => ({ key: new Uint8Array(16).fill(n), lamportTime: BigInt(n) });
const ring = (...ns: number[]) => keyringOf(ns.map(gossipKey));
const ack: StreamMessage = { kind: "ack", sequence: 7 };

const packetUnder = (keyring: ReturnType<typeof ring>) =>
  encodePackets([encodeMessage(ack as never), encodeMessage(ack as never)], {
    keyring,
    random,
    withCrc: true,
  })[0] as Uint8Array;
const streamUnder = (keyring: ReturnType<typeof ring>) => encodeStream(ack, keyring, random);

/** Checks a stream, and that the decoder does not say that the other side has one of our keys. */
function refusesStream(bytes: Uint8Array, keyring: ReturnType<typeof ring>): void {
  const decoder = new StreamDecoder(keyring);
  try {
    assert.equal(decoder.push(bytes), undefined);
  } catch (error) {
    assert.ok(error instanceof DecodeError, String(error));
  }
  assert.equal(decoder.isOpened, false);
}
const refusesPacket = (bytes: Uint8Array, keyring: ReturnType<typeof ring>) =>
  assert.throws(() => decodePacket(bytes, keyring), DecodeError);

test("a key counts as long as it is in the ring, and no longer", () => {
  const before = ring(1, 2, 3);
  const packet = packetUnder(before);
  const stream = streamUnder(before);
  // The second oldest key encrypts, which is 2. After one rotation it is the oldest, after two it is gone.
  for (const keyring of [before, ring(2, 3, 4)]) {
    assert.equal(decodePacket(packet, keyring).messages.length, 2);
    const decoder = new StreamDecoder(keyring);
    assert.deepEqual(decoder.push(stream), ack);
    assert.equal(decoder.isOpened, true);
  }
  for (const keyring of [ring(3, 4, 5), ring(9)]) {
    refusesPacket(packet, keyring);
    refusesStream(stream, keyring);
  }
});

test("cleartext is refused whatever layer it begins with", () => {
  const keyring = ring(1, 2, 3);
  for (const withCrc of [false, true]) {
    for (const parts of [1, 2, 40]) {
      const messages = Array.from({ length: parts }, () => encodeMessage(ack as never));
      const [clear] = encodePackets(messages, { keyring: [], random, withCrc });
      refusesPacket(clear as Uint8Array, keyring);
      refusesStream(clear as Uint8Array, keyring);
    }
  }
  const clear = encodeStream(ack, [], random);
  refusesStream(clear, keyring);
  refusesPacket(clear, keyring);
});

test("labels, and encryption of another version, are refused", () => {
  const keyring = ring(1, 2, 3);
  const packet = packetUnder(keyring);
  const labelled = Buffer.concat([Uint8Array.of(messageType.label, 3), Buffer.from("lab"), packet]);
  assert.throws(() => decodePacket(labelled, keyring), /labelled, but this cluster has no label/);
  refusesStream(Buffer.concat([Uint8Array.of(messageType.label, 1, 65), streamUnder(keyring)]), keyring);
  for (let version = 0; version < 256; version++) {
    if (version === 1) continue;
    refusesPacket(Uint8Array.of(version, ...packet.subarray(1)), keyring);
    const stream = Uint8Array.from(streamUnder(keyring));
    stream[5] = version;
    refusesStream(stream, keyring);
  }
});

test("one bit flipped anywhere, or one byte cut off, and it is refused", () => {
  const keyring = ring(1, 2, 3);
  const packet = packetUnder(keyring);
  const stream = streamUnder(keyring);
  for (const [bytes, refuses] of [
    [packet, refusesPacket],
    [stream, refusesStream],
  ] as const) {
    for (let bit = 0; bit < bytes.length * 8; bit++) {
      const flipped = Uint8Array.from(bytes);
      flipped[bit >> 3] = (flipped[bit >> 3] as number) ^ (1 << (bit & 7));
      refuses(flipped, keyring);
    }
    for (let length = 0; length < bytes.length; length++) refuses(bytes.subarray(0, length), keyring);
  }
});

test("a stream that claims more than there may be is refused at its header, and rubbish before anything is kept", async () => {
  const keyring = ring(1);
  for (const claim of [0xffffffff, (40 << 20) + 30]) {
    const header = new Uint8Array(5);
    header[0] = messageType.encrypt;
    new DataView(header.buffer).setUint32(1, claim);
    assert.throws(() => new StreamDecoder(keyring).push(header), /remote node state is larger than limit/);
  }
  await fc.assert(
    fc.property(fc.uint8Array({ minLength: 1, maxLength: 2000 }), (bytes) => {
      refusesStream(bytes, keyring);
      refusesPacket(bytes, keyring);
    }),
    { numRuns: 500 },
  );
});
