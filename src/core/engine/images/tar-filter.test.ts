import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { extract, type Header, pack } from "tar-stream";
import { TarFilter } from "./tar-filter.ts";

interface Entry {
  readonly name: string;
  readonly data: Buffer;
}

async function tarOf(entries: readonly Entry[]): Promise<Buffer> {
  const tar = pack();
  for (const { name, data } of entries) tar.entry({ name, mtime: new Date(0) }, data);
  tar.finalize();
  return await whole(tar as unknown as AsyncIterable<Buffer>);
}

async function* pieces(bytes: Uint8Array, size: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

async function whole(source: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of source) chunks.push(chunk);
  return Buffer.concat(chunks);
}

async function namesIn(tar: Buffer): Promise<string[]> {
  const reader = extract();
  reader.end(tar);
  const names: string[] = [];
  for await (const entry of reader) {
    names.push((entry.header as Header).name);
    entry.resume();
  }
  return names;
}

const names = fc.uniqueArray(
  fc.oneof(
    fc.stringMatching(/^[a-z]{1,10}(\/[a-z]{1,10}){0,3}$/),
    // Tars have extension headers for long names and for names that are not ASCII.
    fc.stringMatching(/^[a-z]{1,10}(\/[a-zäöü]{20,60}){4,5}$/),
  ),
  { maxLength: 8 },
);

describe("TarFilter", () => {
  it("passes on exactly what is kept, however the bytes are cut", async () => {
    const size = fc.integer({ min: 1, max: 3000 });
    await fc.assert(
      fc.property(names, fc.uint8Array({ maxLength: 1500 }), size, async (all, data, step) => {
        const entries = all.map((name) => ({ name, data: Buffer.from(data) }));
        const isDropped = (name: string) => name.length % 2 === 1;
        const filter = new TarFilter(({ path }) => isDropped(path));
        const out = await whole(filter.filter(pieces(await tarOf(entries), step)));
        const kept = entries.filter(({ name }) => !isDropped(name));
        assert.deepEqual(out, await tarOf(kept));
        assert.equal(filter.kept, kept.length);
      }),
      { numRuns: 50 },
    );
  });

  it("knows a directory from a file, and the size", async () => {
    const tar = pack();
    tar.entry({ name: "dev/", type: "directory" });
    tar.entry({ name: "./etc/hosts" }, "");
    tar.entry({ name: "etc/passwd" }, "root");
    tar.finalize();
    const seen: unknown[] = [];
    const filter = new TarFilter((entry) => {
      seen.push([entry.path, entry.kind, entry.sizeBytes]);
      return entry.sizeBytes === 0;
    });
    const out = await whole(filter.filter(tar as unknown as AsyncIterable<Buffer>));
    assert.deepEqual(seen, [
      ["dev", "directory", 0],
      ["etc/hosts", "file", 0],
      ["etc/passwd", "file", 4],
    ]);
    assert.deepEqual(await namesIn(out), ["etc/passwd"]);
  });

  it("takes the size from a PAX header, as Go writes it for files of 8 GiB and more", async () => {
    const tar = pack();
    tar.entry({ name: "large", pax: { size: "1024" } } as Header, "");
    tar.finalize();
    const headers = (await whole(tar as unknown as AsyncIterable<Buffer>)).subarray(0, -1024);
    const archive = Buffer.concat([
      headers,
      Buffer.alloc(1024, "x"),
      await tarOf([{ name: "next", data: Buffer.of(1) }]),
    ]);
    const seen: unknown[] = [];
    const filter = new TarFilter(({ path, sizeBytes }) => seen.push([path, sizeBytes]) < 0);
    assert.deepEqual(await whole(filter.filter(pieces(archive, 700))), archive);
    assert.deepEqual(seen, [
      ["large", 1024],
      ["next", 1],
    ]);
  });

  it("refuses what is cut off or damaged, and nothing else happens", async () => {
    const good = await tarOf([{ name: "a", data: Buffer.alloc(2000) }]);
    await fc.assert(
      fc.property(fc.nat(good.length), fc.nat(good.length - 1), fc.nat(255), async (cut, at, byte) => {
        const bad = Buffer.from(good.subarray(0, cut));
        if (at < bad.length) bad[at] = byte;
        try {
          await whole(new TarFilter(() => false).filter(pieces(bad, 400)));
        } catch (error) {
          assert.ok(error instanceof Error && error.name === "EngineError", String(error));
        }
      }),
    );
  });
});
