import assert from "node:assert/strict";
import { pbkdf2 } from "node:crypto";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, test } from "node:test";
import * as fc from "fast-check";
import { systemClock } from "../../../lib/base/clock.ts";
import type { LogOptions } from "../container-api.ts";
import { LogCompressor } from "./compress.ts";
import { entryFormatter } from "./entry.ts";
import { JsonFileLog } from "./json-file.ts";
import type { LogLimits } from "./limits.ts";
import type { LogSource } from "./numbered.ts";
import { readLog } from "./reader.ts";
import { UnreadFiles } from "./unread-files.ts";

let directory = "";
let path = "";
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "we-logs-"));
  path = join(directory, "x-json.log");
});
afterEach(() => rmSync(directory, { recursive: true }));

const all: LogOptions = {
  stdout: true,
  stderr: true,
  follow: false,
  tail: undefined,
  since: undefined,
  until: undefined,
};
let rotations = 0;
const rotated = new Set<() => void>();
const source = () => ({
  path,
  onRotate: (listener: () => void) => {
    rotated.add(listener);
    return { [Symbol.dispose]: () => void rotated.delete(listener) };
  },
  maximumFiles: 3,
  rotations: () => rotations,
  version: () => 0,
  changed: async () => {},
  isFinished: () => true,
});

function openLog(limits: Omit<LogLimits, "compress"> = { maximumBytes: undefined, maximumFiles: 1 }): JsonFileLog {
  rotations = 0;
  const onRotate = () => {
    rotations += 1;
    for (const listener of rotated) listener();
  };
  return new JsonFileLog({ path, clock: systemClock, limits, onWrite: () => {}, onRotate });
}

async function read(options: Partial<LogOptions> = {}): Promise<{ stdout: string; stderr: string; lines: number }> {
  const out = { stdout: "", stderr: "", lines: 0 };
  for await (const line of readLines(source(), { ...all, ...options }, new AbortController().signal)) {
    out[line.stream] += new TextDecoder().decode(line.data);
    out.lines += 1;
  }
  return out;
}

async function* readLines(...request: Parameters<typeof readLog>) {
  for await (const lines of readLog(...request)) yield* lines;
}

test("what is written comes back byte for byte, however it was cut", async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.tuple(fc.constantFrom("stdout", "stderr"), fc.string({ unit: "grapheme", maxLength: 40 })), {
        maxLength: 20,
      }),
      fc.array(fc.nat({ max: 30 }), { minLength: 1, maxLength: 10 }),
      async (writes, cuts) => {
        rmSync(path, { force: true });
        const expected = { stdout: "", stderr: "" };
        {
          using log = openLog();
          for (const [index, [stream, body]] of writes.entries()) {
            const text = index % 3 === 0 ? `${body}\n` : body;
            expected[stream as "stdout"] += text;
            const bytes = Buffer.from(text);
            const cut = Math.min(cuts[index % cuts.length] ?? 0, bytes.length);
            log.write(stream as "stdout", bytes.subarray(0, cut));
            log.write(stream as "stdout", bytes.subarray(cut));
          }
        }
        const { stdout, stderr } = await read();
        assert.deepEqual({ stdout, stderr }, expected);
      },
    ),
    { numRuns: 60 },
  );
});

test("a long line is cut into entries between characters, and read as one", async () => {
  const line = `${"ä€😀x".repeat(8000)}\n`;
  {
    using log = openLog();
    const bytes = Buffer.from(line);
    for (let at = 0; at < bytes.length; at += 5001) log.write("stdout", bytes.subarray(at, at + 5001));
  }
  assert.ok(readFileSync(path, "utf8").split("\n").length > 3);
  assert.equal((await read()).stdout, line);
});

test("a line is cut after 16 KiB and for no other reason", async () => {
  const entries = () => {
    const lines = readFileSync(path, "utf8").trimEnd().split("\n");
    return lines.filter((line) => line !== "").map((line) => JSON.parse(line) as { log: string; time: string });
  };
  const lengths = () => entries().map(({ log }) => log.length);
  {
    using log = openLog();
    log.write("stdout", Buffer.from("Password: "));
    log.write("stdout", Buffer.alloc(10_000, "x"));
    await new Promise((resolve) => setTimeout(resolve, 300));
    assert.deepEqual(lengths(), [], "time cuts nothing");
    assert.equal(log.buffered("stdout").length, 10_010);
    log.write("stdout", Buffer.from("\n"));
    log.write("stdout", Buffer.from(`${"y".repeat((16 << 10) - 1)}\n`));
    assert.deepEqual(lengths(), [10_011, 16 << 10]);
    log.write("stdout", Buffer.alloc(40_000, "z"));
    await new Promise((resolve) => setTimeout(resolve, 5));
    log.write("stdout", Buffer.from("\nnext\nlast"));
    assert.deepEqual(lengths().slice(2), [16 << 10, 16 << 10, 40_001 - (32 << 10), 5]);
  }
  assert.equal(entries().at(-1)?.log, "last", "the end of the output ends a line, too");
  const times = entries().map(({ time }) => time);
  assert.equal(times[2], times[4], "the pieces have the time of the first");
  assert.notEqual(times[4], times[5]);
});

test("the last lines are found from the end, by stream", async () => {
  const count = 30_000;
  {
    using log = openLog();
    for (let i = 0; i < count; i += 1000) {
      const lines = Array.from({ length: 1000 }, (_, j) => `${i + j}\n`).join("");
      log.write("stdout", Buffer.from(lines));
      log.write("stderr", Buffer.from(`e${i}\n`));
    }
  }
  assert.equal((await read({ tail: 2, stderr: false })).stdout, `${count - 2}\n${count - 1}\n`);
  assert.deepEqual(await read({ tail: 2 }), { stdout: `${count - 1}\n`, stderr: `e${count - 1000}\n`, lines: 2 });
  assert.equal((await read({ tail: 0 })).lines, 0);
  assert.equal((await read({ tail: 10 ** 6 })).lines, count + count / 1000);
  assert.equal((await read({ tail: 5000, stderr: false })).lines, 5000);
});

test("since and until bound by time; torn lines and a missing file do no harm", async () => {
  assert.equal((await read()).lines, 0);
  {
    using log = openLog();
    log.write("stdout", Buffer.from("now\n"));
  }
  const past = new Date(Date.now() - 60_000).toISOString();
  const future = new Date(Date.now() + 60_000).toISOString();
  assert.equal((await read({ since: past, until: future })).lines, 1);
  assert.equal((await read({ since: future })).lines, 0);
  assert.equal((await read({ until: past })).lines, 0);
});

test("since finds the same lines as a filter, in all files, also if the clock was set back", async () => {
  const timeOf = (second: number) => new Date(Date.UTC(2026, 11, 31, 23, 59, 50) + second * 1000).toISOString();
  // Long lines carry the search over the ends of its blocks, and some are longer than one.
  const line = fc.record({ second: fc.nat(20), length: fc.constantFrom(1, 1, 1, 1, 1, 60_000, 60_000, 600_000) });
  const files = fc.tuple(fc.array(line, { maxLength: 6 }), fc.array(line, { maxLength: 6 }));
  rotations = 1;
  await fc.assert(
    fc.property(files, fc.nat(21), async ([older, newer], since) => {
      const logOf = (one: (typeof older)[number]) => `"time":"9999 ${one.second}${"x".repeat(one.length)}\n`;
      const textOf = (lines: typeof older) =>
        lines.map((one) => entryFormatter("stdout", timeOf(one.second))(logOf(one))).join("");
      writeFileSync(`${path}.1`, textOf(older));
      writeFileSync(path, textOf(newer));
      const wanted = [...older, ...newer].filter(({ second }) => second >= since);
      assert.ok((await read({ since: timeOf(since) })).stdout === wanted.map(logOf).join(""));
    }),
    { numRuns: 40 },
  );
});

test("files are put aside at their size, and read in order with what is kept", async () => {
  const limits = { maximumBytes: 2000, maximumFiles: 3 };
  const numbers = (text: string) => text.trim().split("\n").map(Number);
  {
    using log = openLog(limits);
    for (let i = 0; i < 300; i++) log.write(i % 10 === 9 ? "stderr" : "stdout", Buffer.from(`${i}\n`));
  }
  assert.deepEqual(readdirSync(directory).sort(), ["x-json.log", "x-json.log.1", "x-json.log.2"]);
  for (const name of readdirSync(directory)) assert.ok(statSync(join(directory, name)).size < 2100);
  const kept = numbers((await read({ stderr: false })).stdout);
  assert.equal(kept.at(-1), 298);
  assert.deepEqual(
    kept,
    kept.toSorted((a, b) => a - b),
  );
  assert.ok(kept.length > 40 && kept.length < 90);
  assert.equal((await read({ tail: 50 })).lines, 50);
  assert.deepEqual(numbers((await read({ tail: 5, stdout: false })).stderr), [259, 269, 279, 289, 299]);
});

test("a log that cannot be rotated grows until it can be", () => {
  // A directory stands in the way of the next file, or of an old one.
  for (const blocker of [`${path}.next`, `${path}.1`]) {
    mkdirSync(blocker);
    const troubles: unknown[] = [];
    let files = 1;
    using log = new JsonFileLog({
      path,
      clock: systemClock,
      limits: { maximumBytes: 500, maximumFiles: 2 },
      onWrite: () => {},
      onRotate: () => {
        files += 1;
      },
      onOversize: (error) => troubles.push(error),
    });
    for (let i = 0; i < 50; i++) log.write("stdout", Buffer.from(`${i}\n`));
    assert.equal(readFileSync(path, "utf8").trimEnd().split("\n").length, 50);
    assert.equal(troubles.length, 1);
    rmSync(blocker, { recursive: true });
    log.write("stdout", Buffer.from("last\n"));
    assert.equal(files, 2);
    assert.match(readFileSync(path, "utf8"), /^\{"log":"last/);
    assert.equal(readFileSync(`${path}.1`, "utf8").trimEnd().split("\n").length, 50);
    rmSync(path);
    rmSync(`${path}.1`);
  }
});

test("a disk that refuses everything takes output away, and nothing else", () => {
  const losses: unknown[] = [];
  const limits = { maximumBytes: undefined, maximumFiles: 1 };
  const onLoss = (error: unknown) => losses.push(error);
  using log = new JsonFileLog({
    path: "/dev/full",
    clock: systemClock,
    limits,
    onWrite: () => {},
    onRotate: () => {},
    onLoss,
  });
  for (let i = 0; i < 3; i++) log.write("stdout", Buffer.from("lost\n"));
  assert.equal(losses.length, 1);
});

test("a follower that cannot keep the next file does not stop the log", () => {
  using _ahead = new UnreadFiles(source());
  assert.equal(rotated.size, 1);
  // This must not throw, although there is no file to open.
  for (const listener of rotated) listener();
});

test("who follows reads on over rotations, and ends where it was told", async () => {
  using log = openLog({ maximumBytes: 500, maximumFiles: 3 });
  log.write("stdout", Buffer.from("0\n"));
  let version = 0;
  let waiting = Promise.withResolvers<void>();
  const following: LogSource = {
    ...source(),
    version: () => version,
    changed: () => waiting.promise,
    isFinished: () => version === 50,
  };
  const end = { rotations, offset: statSync(path).size };
  const seen: string[] = [];
  const reading = (async () => {
    for await (const { data } of readLines(following, { ...all, follow: true }, new AbortController().signal)) {
      seen.push(new TextDecoder().decode(data).trim());
    }
  })();
  for (let i = 1; i <= 50; i++) {
    // The reader may only be a few lines behind, because it cannot read files that are rotated away.
    while (seen.length < i - 5) await new Promise((resolve) => setTimeout(resolve, 1));
    log.write("stdout", Buffer.from(`${i}\n`));
    version = i;
    waiting.resolve();
    waiting = Promise.withResolvers();
    await new Promise((resolve) => setTimeout(resolve, 2));
  }
  waiting.resolve();
  await reading;
  assert.ok(rotations > 3);
  assert.deepEqual(
    seen,
    Array.from({ length: 51 }, (_, i) => String(i)),
  );
  const bounded: string[] = [];
  // The file of this position was rotated away long ago. Nothing is shown, rather than something newer.
  for await (const { data } of readLines({ ...source(), end }, all, new AbortController().signal))
    bounded.push(String(data));
  assert.deepEqual(bounded, []);
});

test("who follows more slowly than files are rotated misses nothing, or learns what is missing", async () => {
  const follow = async (files: number) => {
    rmSync(directory, { recursive: true });
    const log = openLog({ maximumBytes: 500, maximumFiles: 1 });
    log.write("stdout", Buffer.from("0\n"));
    let isOver = false;
    const following = readLines(
      { ...source(), isFinished: () => isOver },
      { ...all, follow: true },
      new AbortController().signal,
    );
    const lines = [String(Buffer.from((await following.next()).value?.data ?? []))];
    let last = 0;
    while (rotations < files) log.write("stdout", Buffer.from(`${++last}\n`));
    log[Symbol.dispose]();
    isOver = true;
    for await (const { data } of following) lines.push(String(Buffer.from(data)));
    assert.equal(rotated.size, 0);
    return { lines, last };
  };
  const some = await follow(40);
  assert.deepEqual(
    some.lines,
    Array.from({ length: some.last + 1 }, (_, i) => `${i}\n`),
  );
  const many = await follow(200);
  const reported = many.lines.findIndex((line) => line.startsWith("[weftd: "));
  assert.match(many.lines[reported] ?? "", /^\[weftd: 136 files of this log were rotated before they were read/);
  assert.equal(many.lines.at(-1), `${many.last}\n`);
});

test("long lines take no more time a byte than short ones", { timeout: 60_000 }, () => {
  using log = openLog();
  // This took minutes when each byte was looked at again for each line.
  const chunk = Buffer.from(`${"x".repeat(5400)}\n`.repeat(4));
  for (let i = 0; i < 2000; i++) log.write("stdout", chunk);
  assert.equal(readFileSync(path, "utf8").split("\n").length - 1, 8000);
});

test("many lines at once are the entries that each of them would be", async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.string({ maxLength: 60, unit: fc.constantFrom(...'abcdefgh"\\\u0001\u007fä€😀') }), {
        minLength: 200,
        maxLength: 400,
      }),
      (lines) => {
        rmSync(path, { force: true });
        const bytes = Buffer.from(`${lines.join("\n")}\n`);
        {
          using log = openLog();
          log.write("stdout", bytes);
        }
        const entries = readFileSync(path, "utf8")
          .trimEnd()
          .split("\n")
          .map((line) => JSON.parse(line) as { log: string });
        assert.equal(entries.map(({ log }) => log).join(""), bytes.toString());
        assert.equal(entries.length, bytes.toString().split("\n").length - 1);
      },
    ),
    { numRuns: 40 },
  );
  rmSync(path, { force: true });
  {
    using log = openLog();
    log.write("stderr", Buffer.from(`${"x".repeat(20)}\n`.repeat(1000)));
  }
  for (const line of readFileSync(path, "utf8").trimEnd().split("\n")) {
    assert.deepEqual(Object.keys(JSON.parse(line) as object), ["log", "stream", "time"]);
  }
});

test("files that were put aside are compressed, and read as before", async () => {
  const compressor = new LogCompressor({ files: source(), maximumFiles: 3, onError: assert.ifError });
  rotations = 0;
  {
    using log = new JsonFileLog({
      path,
      clock: systemClock,
      limits: { maximumBytes: 2000, maximumFiles: 3 },
      attributes: { empty: "" },
      onWrite: () => {},
      onRotate: () => {
        rotations += 1;
        compressor.add();
      },
    });
    for (let i = 0; i < 300; i++) log.write("stdout", Buffer.from(`${i}\n`));
  }
  const before = (await read()).stdout;
  await compressor.done();
  assert.deepEqual(readdirSync(directory).sort(), ["x-json.log", "x-json.log.1.gz", "x-json.log.2.gz"]);
  assert.equal((await read()).stdout, before);
  assert.equal((await read({ tail: 30 })).lines, 30);
  assert.deepEqual(readdirSync(directory).sort(), ["x-json.log", "x-json.log.1.gz", "x-json.log.2.gz"]);
  for await (const { attributes } of readLines(source(), all, new AbortController().signal)) {
    assert.deepEqual(attributes, { empty: "" });
  }
});

test("files that are put aside while others are being compressed keep what is theirs", async () => {
  const maximumFiles = 60;
  const compressor = new LogCompressor({ files: source(), maximumFiles, onError: assert.ifError });
  rotations = 0;
  let expected = "";
  {
    using log = new JsonFileLog({
      path,
      clock: systemClock,
      limits: { maximumBytes: 300, maximumFiles },
      onWrite: () => {},
      onRotate: () => {
        rotations += 1;
        compressor.add();
      },
    });
    for (let i = 0; i < 200; i++) {
      // Keeps Node's few threads busy, which also have to open files.
      for (let job = 0; job < 4; job++) pbkdf2("", "", 2000, 32, "sha256", () => {});
      log.write("stdout", Buffer.from(`${i}\n`));
      expected += `${i}\n`;
      await new Promise((resolve) => setImmediate(resolve));
    }
  }
  await compressor.done();
  let seen = "";
  for await (const { data } of readLines({ ...source(), maximumFiles }, all, new AbortController().signal)) {
    seen += new TextDecoder().decode(data);
  }
  assert.equal(seen, expected);
});

test("a log that grew without a limit stays until output of a like size has followed, and then keeps the limit", async () => {
  const property = fc.property(fc.integer({ min: 2, max: 6 }), fc.integer({ min: 1, max: 40 }), (files, times) => {
    for (const name of readdirSync(directory)) rmSync(join(directory, name));
    const limits = { maximumBytes: 1000, maximumFiles: files, isImplicit: true } as const;
    const old = `${"old".repeat(333 * times)}\n`;
    writeFileSync(path, old);
    const texts = () => readdirSync(directory).map((name) => readFileSync(join(directory, name), "utf8"));
    // Each line is written by another daemon, which knows only the files.
    const writeLine = () => {
      using log = new JsonFileLog({ path, clock: systemClock, limits, onWrite() {}, onRotate() {} });
      log.write("stdout", Buffer.from(`${"x".repeat(400)}\n`));
    };
    const lineBytes = 500;
    let lines = 0;
    for (; texts().some((text) => text.startsWith(old)); lines++) writeLine();
    assert.ok(lines * lineBytes >= (old.length * (files - 1)) / files, `deleted after ${lines} lines`);
    for (let more = 0; more < 2 * lines + 8 * files; more++) writeLine();
    assert.ok(texts().join("").length <= files * (limits.maximumBytes + lineBytes));
  });
  await fc.assert(property, { numRuns: 20 });
});
