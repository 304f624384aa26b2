import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeEntry } from "./tar.ts";
import { TarReader } from "./unpack.ts";

function header(name: string): Buffer {
  const numbers = { mode: 0, uid: 0, gid: 0, sizeBytes: 0, mtimeSeconds: 0, device: { major: 0, minor: 0 } };
  return Buffer.from(encodeEntry({ ...numbers, name, kind: "file", linkName: "", xattrs: new Map() }));
}

function withFlag(blocks: Buffer, flag: string): Buffer {
  blocks.fill(" ", 148, 156).write(flag, 156);
  const sum = blocks.subarray(0, 512).reduce((total, byte) => total + byte);
  blocks.write(`${sum.toString(8).padStart(6, "0")}\0`, 148);
  return blocks;
}

function readAll(bytes: Buffer): void {
  let offset = 0;
  const reader = new TarReader((buffer) => {
    const count = bytes.copy(buffer, 0, offset);
    offset += count;
    return count;
  });
  while (reader.next() !== undefined) reader.skip();
}

test("the map of an old GNU sparse file is not read", () => {
  assert.throws(() => readAll(withFlag(header("holes"), "S")), /unhandled tar header type "S"/);
});

test("extended headers do not pile up in memory", () => {
  const entry = header("n".repeat(500_000));
  const repeated = (blocks: Buffer) => Buffer.concat(Array.from({ length: 20 }, () => blocks));
  readAll(repeated(entry));
  assert.throws(() => readAll(repeated(entry.subarray(0, -512))), /extended headers/);
  assert.throws(() => readAll(repeated(withFlag(entry, "g"))), /extended headers/);
});
