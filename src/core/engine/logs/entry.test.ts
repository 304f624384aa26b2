import assert from "node:assert/strict";
import { test } from "node:test";
import { getHeapSpaceStatistics } from "node:v8";
import * as fc from "fast-check";
import { entryFormatter, parseEntry } from "./entry.ts";

const time = "2024-05-01T12:00:00.123456789Z";

function oldObjectBytes(): number {
  const young = getHeapSpaceStatistics().find(({ space_name }) => space_name === "new_space");
  return process.memoryUsage().heapUsed - (young?.space_used_size ?? 0);
}

test("parseEntry() returns what was formatted, whether or not it needed escapes", async () => {
  const character = fc.constantFrom(...'ab n"\\/[]{},:\t\n\u0000\u007fµ🙂');
  const stream = fc.constantFrom("stdout" as const, "stderr" as const);
  await fc.assert(
    fc.property(
      fc.string({ unit: character, maxLength: 4 }),
      fc.constantFrom("", "\n"),
      stream,
      (text, end, stream) => {
        const log = text + end;
        assert.deepEqual(parseEntry(entryFormatter(stream, time)(log).trimEnd()), { log, stream, time });
      },
    ),
    { numRuns: 2000 },
  );
});

test("parseEntry() leaves nothing of short lines among the old objects", () => {
  const lines = 100_000;
  const before = oldObjectBytes();
  for (let line = 0; line < lines; line++) parseEntry(`{"log":"${line}\\n","stream":"stdout","time":"${time}"}`);
  const bytesPerLine = (oldObjectBytes() - before) / lines;
  assert.ok(bytesPerLine < 28, `${bytesPerLine} bytes for each line`);
});
