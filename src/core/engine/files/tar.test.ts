import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { extract, pack } from "tar-stream";
import { DecodeError } from "../../../lib/base/errors.ts";
import { textOfName } from "../../../lib/base/file-names.ts";
import { blockBytes, decodeBlock, decodeRecords, encodeEntry, type TarEntry, tarEnd, withRecords } from "./tar.ts";

const plain: TarEntry = {
  name: "dir/file",
  kind: "file",
  mode: 0o4755,
  uid: 1000,
  gid: 1001,
  sizeBytes: 0,
  mtimeSeconds: 1_000_000_000,
  linkName: "",
  device: { major: 0, minor: 0 },
  xattrs: new Map(),
};

/** Decodes an entry as a reader of archives does: first the pax record, if there is one, and then the header. */
function decode(bytes: Uint8Array): TarEntry {
  const first = decodeBlock(bytes.subarray(0, blockBytes), 0);
  if (first.kind === "entry") return first.entry;
  assert.equal(first.kind, "record");
  const { sizeBytes } = first as { readonly sizeBytes: number };
  const records = decodeRecords(bytes.subarray(blockBytes, blockBytes + sizeBytes), blockBytes);
  const second = decodeBlock(bytes.subarray(bytes.length - blockBytes), bytes.length - blockBytes);
  assert.equal(second.kind, "entry");
  return withRecords((second as { readonly entry: TarEntry }).entry, records, 0);
}

const texts = fc.string({ minLength: 1, maxLength: 300, unit: "grapheme" });
/** Generates names with any bytes. */
const names = fc
  .oneof(texts, fc.uint8Array({ minLength: 1, maxLength: 300 }).map(textOfName))
  .filter((name) => !/[\0/]/.test(name));
const entries: fc.Arbitrary<TarEntry> = fc.record({
  name: names,
  kind: fc.constant("file" as const),
  mode: fc.integer({ min: 0, max: 0o7777 }),
  uid: fc.integer({ min: 0, max: 2 ** 32 - 1 }),
  gid: fc.integer({ min: 0, max: 2 ** 32 - 1 }),
  sizeBytes: fc.integer({ min: 0, max: 2 ** 45 }),
  mtimeSeconds: fc.integer({ min: -(2 ** 40), max: 2 ** 40 }),
  linkName: fc.oneof(fc.constant(""), names),
  device: fc.constant({ major: 0, minor: 0 }),
  xattrs: fc
    .dictionary(fc.stringMatching(/^user\.[a-z]{1,20}$/), fc.uint8Array({ maxLength: 400 }))
    .map((all) => new Map(Object.entries(all))),
});

test("an entry comes back as it was written", async () => {
  await fc.assert(
    fc.property(entries, (entry) => {
      const back = decode(encodeEntry(entry));
      const bytes = (xattrs: TarEntry["xattrs"]) => [...xattrs].map(([name, value]) => [name, [...value]]);
      assert.deepEqual({ ...back, xattrs: bytes(back.xattrs) }, { ...entry, xattrs: bytes(entry.xattrs) });
    }),
  );
});

test("a file whose path goes on after a slash at its 100th byte is no directory", () => {
  const name = `${"d".repeat(99)}/file`;
  assert.deepEqual(decode(encodeEntry({ ...plain, name })), { ...plain, name });
  // The header is changed to what GNU tar writes, which leaves a slash where it cuts the name.
  const bytes = Buffer.from(encodeEntry({ ...plain, name }));
  const header = bytes.subarray(bytes.length - blockBytes);
  header[99] = 0x2f;
  header.write((Number.parseInt(header.toString("latin1", 148, 154), 8) + 0x2f).toString(8).padStart(6, "0"), 148);
  assert.deepEqual(decode(bytes), { ...plain, name });
});

test("golden header of a plain file", () => {
  const bytes = Buffer.from(encodeEntry(plain));
  assert.equal(bytes.length, blockBytes);
  assert.equal(bytes.toString("latin1", 0, 8), "dir/file");
  assert.equal(
    bytes.toString("latin1", 100, 157),
    "0004755\0" + "0001750\0" + "0001751\0" + "00000000000\0" + "07346545000\0" + "010717\0 " + "0",
  );
  assert.equal(bytes.toString("latin1", 257, 265), "ustar\x0000");
});

test("what we write another implementation reads, and the other way round", async () => {
  const long = `${"long-".repeat(40)}é`;
  const reader = extract();
  const seen: unknown[] = [];
  reader.on("entry", (header, stream, next) => {
    seen.push([header.name, header.type, header.mode, header.uid, header.size, header.linkname]);
    stream.resume();
    next();
  });
  const finished = new Promise<void>((resolve) => reader.on("finish", () => resolve()));
  reader.write(encodeEntry({ ...plain, name: long, uid: 70_000 }));
  reader.write(encodeEntry({ ...plain, name: "l", kind: "symlink", linkName: "to" }));
  reader.end(tarEnd);
  await finished;
  assert.deepEqual(seen, [
    [long, "file", 0o4755, 70_000, 0, null],
    ["l", "symlink", 0o4755, 1000, 0, "to"],
  ]);

  const writer = pack();
  writer.entry({ name: long, mode: 0o640, uid: 5, mtime: new Date(7000) }, "");
  writer.finalize();
  const parts: Buffer[] = [];
  for await (const part of writer) parts.push(part as Buffer);
  const whole = Buffer.concat(parts);
  const back = decode(whole.subarray(0, whole.length - tarEnd.length));
  assert.deepEqual([back.name, back.mode, back.uid, back.mtimeSeconds], [long, 0o640, 5, 7]);
});

test("damaged bytes give a DecodeError or another entry, nothing else", async () => {
  const whole = encodeEntry({ ...plain, name: "n".repeat(150) });
  await fc.assert(
    fc.property(fc.integer({ min: 0, max: whole.length - 1 }), fc.integer({ min: 0, max: 255 }), (at, value) => {
      const damaged = Uint8Array.from(whole);
      damaged[at] = value;
      try {
        const first = decodeBlock(damaged.subarray(0, blockBytes), 0);
        if (first.kind === "record") decodeRecords(damaged.subarray(blockBytes, 2 * blockBytes), blockBytes);
      } catch (error) {
        assert.ok(error instanceof DecodeError, String(error));
      }
    }),
  );
  assert.throws(() => decodeRecords(Buffer.from("99999 path=x\n"), 0), DecodeError);
  assert.throws(() => decodeBlock(new Uint8Array(10), 0), DecodeError);
});
