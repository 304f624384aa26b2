import assert from "node:assert/strict";
import { test } from "node:test";
import { formatGoTime, formatNanoTime, nanoTimeOf, parseNanoTime } from "./go-time.ts";

test("a time has nine digits, or as few as Go prints", () => {
  const cases = [
    [0, "2026-01-02T03:04:00.000000000Z", "2026-01-02T03:04:00Z"],
    [500_000_000, "2026-01-02T03:04:00.500000000Z", "2026-01-02T03:04:00.5Z"],
    [1020, "2026-01-02T03:04:00.000001020Z", "2026-01-02T03:04:00.00000102Z"],
  ] as const;
  for (const [nanos, all, few] of cases) {
    const time = { seconds: BigInt(Date.UTC(2026, 0, 2, 3, 4) / 1000), nanos };
    assert.deepEqual([formatNanoTime(time), formatGoTime(time)], [all, few]);
  }
});

test("files may be older than 1970", () => {
  assert.equal(formatGoTime(nanoTimeOf(-1n)), "1969-12-31T23:59:59.999999999Z");
  assert.equal(formatGoTime(nanoTimeOf(-1_500_000_000n)), "1969-12-31T23:59:58.5Z");
  assert.equal(formatGoTime(nanoTimeOf(1_000_000_020n)), "1970-01-01T00:00:01.00000002Z");
});

test("a parsed time keeps its nanoseconds, in any zone and before 1970", () => {
  assert.deepEqual(parseNanoTime("1970-01-01T00:00:07.000000262Z"), { seconds: 7n, nanos: 262 });
  assert.deepEqual(parseNanoTime("1970-01-01T01:59:59.5+02:00"), { seconds: -1n, nanos: 500_000_000 });
  assert.throws(() => parseNanoTime("yesterday"), /^RangeError: not a time in RFC 3339: "yesterday"$/);
});
