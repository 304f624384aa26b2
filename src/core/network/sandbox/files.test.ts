import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import * as fc from "fast-check";
import { mergeLines, writeHostsFile } from "./files.ts";

test("mergeLines() changes our lines and no others, and doing it again changes nothing", async () => {
  const ours = fc.uniqueArray(fc.constantFrom("a", "b", "c", "d"));
  const theirs = fc.array(fc.constantFrom("x", "y", "z"));
  const text = (lines: readonly string[]) => `${lines.join("\n")}\n`;
  await fc.assert(
    fc.property(ours, ours, theirs, (before, after, own) => {
      const now = text([...own, ...before]);
      const merged = mergeLines({ now, before: text(before), text: text(after) });
      const lines = merged
        .trimEnd()
        .split("\n")
        .filter((line) => line !== "");
      assert.deepEqual(
        lines.filter((line) => "xyz".includes(line)),
        own,
      );
      assert.deepEqual(new Set(lines.filter((line) => "abcd".includes(line))), new Set(after));
      assert.equal(mergeLines({ now: merged, before: text(before), text: text(after) }), merged);
    }),
  );
});

test("writeHostsFile() keeps a person's lines, also when it died before it noted what it wrote", () => {
  const directory = mkdtempSync(join(tmpdir(), "weft-hosts-"));
  try {
    const read = () => readFileSync(join(directory, "hosts"), "utf8");
    writeHostsFile(directory, "1 me\n2 other\n");
    writeFileSync(join(directory, "hosts"), `${read()}9 mine\n`);
    writeHostsFile(directory, "1 me\n3 other\n");
    assert.equal(read(), "1 me\n9 mine\n3 other\n");
    writeFileSync(join(directory, "hosts.ours"), "1 me\n2 other\n");
    writeHostsFile(directory, "1 me\n3 other\n");
    assert.equal(read(), "1 me\n9 mine\n3 other\n");
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
});
