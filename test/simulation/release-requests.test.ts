// How often the leader's comparison of requests is wrong. docs/decisions/releases.md has the figures that this prints
// with `CASES=2000`.
import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "../../src/lib/base/random.ts";
import { searchOf } from "../../src/lib/base/testing-search.ts";
import { advanceComparison, beginComparison, type Comparison, neededSinceMs } from "../../src/lib/release-rules/mod.ts";
import { Visitors } from "./visitors.ts";

const { seed: firstSeed, count } = searchOf({ sample: 400, round: 2000 });
const rates = [1 / 60, 0.2, 1, 5, 100];
const oldErrorShares = [0, 0.01, 0.1, 0.3];

interface Release {
  readonly seed: number;
  /** Requests a second. */
  readonly rate: number;
  readonly oldErrors: number;
  readonly hasStandby: boolean;
  /** The share of the other requests that the new release fails, and how. */
  readonly fault?: { readonly errors: number; readonly hangs: number };
  /** Hits whichever release serves. Times are seconds after the switch. */
  readonly event?: {
    readonly kind: "errors" | "hangs" | "scanner";
    readonly share: number;
    from: number;
    until: number;
  };
}

function trafficOf(seed: number) {
  const rate = rates[seed % rates.length] ?? assert.fail();
  return { seed, rate, oldErrors: oldErrorShares[seed % oldErrorShares.length] ?? assert.fail() };
}

/** Without tasks on standby, the comparison ends with the command: after its watch of 15 s, once nothing is in doubt. */
function release({ seed, rate, oldErrors, hasStandby, fault, event }: Release) {
  const visitors = new Visitors(seed);
  const visit = (second: number, isNew: boolean) => {
    const active = event && second >= event.from && second < event.until ? event : undefined;
    const outage = (kind: string) => (active?.kind === kind ? active.share : 0);
    const own = (isNew && fault) || { errors: 0, hangs: 0 };
    const errors = oldErrors + (1 - oldErrors) * (own.errors + outage("errors"));
    const hangs = (1 - oldErrors) * (own.hangs + outage("hangs"));
    visitors.visit(second * 1000, [rate, { errors, hangs }], [10 * outage("scanner"), { errors: 1 }]);
    if (event?.kind === "hangs" && second === event.until - 1) visitors.respond();
  };
  for (let second = -Math.min(300, Math.ceil(2000 / rate)); second < 0; second++) visit(second, false);

  const switchAt = { untilMs: 0, sinceMs: 0, ignored: [] };
  let state: Comparison = beginComparison({ seconds: visitors.since(-300_000), nowMs: 0 }, switchAt);
  let [lastServed, hasDoubted] = [0, false];
  for (let second = 1; state.kind !== "watching" || second <= (hasStandby ? 300 : 15); second++) {
    if (state.kind === "worse") return { isFailed: true, hasDoubted, lastServed };
    const isNew = !(hasStandby && state.kind !== "watching" && state.kind !== "repeating");
    visit(second - 1, isNew);
    if (isNew) lastServed = second;

    const nowMs = second * 1000;
    const isQuiet = state.kind === "watching" && nowMs - state.sinceMs >= 30_000;
    // The command looks at the counts when its watch ends.
    if (hasStandby ? isQuiet && second % 5 !== 0 : second < 15) continue;
    state = advanceComparison(state, {
      seconds: visitors.since(neededSinceMs(state, nowMs) - 1000),
      nowMs,
      hasStandby,
    });
    hasDoubted ||= state.kind === "control";
  }
  return { isFailed: false, hasDoubted, lastServed };
}

function many(length: number, releaseOf: (seed: number) => Release) {
  const all = Array.from({ length }, (_, index) => release(releaseOf(firstSeed + index)));
  const failed = all.filter(({ isFailed }) => isFailed);
  const times = failed.map(({ lastServed }) => lastServed).sort((a, b) => a - b);
  return { failed: failed.length, doubted: all.filter(({ hasDoubted }) => hasDoubted).length, times };
}

for (const hasStandby of [true, false]) {
  const title = hasStandby ? "with standby" : "without standby";

  test(`${title}, none of ${count} good releases fails`, (t) => {
    const { failed, doubted } = many(count, (seed) => ({ ...trafficOf(seed), hasStandby }));
    t.diagnostic(`${failed} failed, ${doubted} were doubted`);
    assert.equal(failed, 0);
    assert.ok(doubted <= count / 50);
  });

  for (const kind of ["errors", "hangs", "scanner"] as const) {
    test(`${title}, good releases rarely fail for ${kind} of 1 to 300 s that would hit both`, (t) => {
      const length = count / 4;
      const { failed, doubted } = many(length, (seed) => {
        const random = seededRandom(-seed);
        // With a negative time, it has begun before the release.
        const from = random.below(hasStandby ? 200 : 45) - 30;
        const until = from + Math.round(300 ** (random.below(1000) / 1000));
        const share = [0.1, 0.3, 1][seed % 3] ?? assert.fail();
        return { ...trafficOf(seed), hasStandby, event: { kind, share, from, until } };
      });
      t.diagnostic(`${failed} of ${length} failed, ${doubted} were doubted`);
      assert.ok(failed <= length * (hasStandby ? 0.01 : 0.15));
    });
  }

  const faults = {
    "a quarter of the requests get 500": { errors: 0.24, hangs: 0 },
    "a sixth of the requests hang": { errors: 0, hangs: 0.17 },
    "all requests get 500": { errors: 1, hangs: 0 },
  };
  for (const [name, fault] of Object.entries(faults)) {
    test(`${title}, a release is found if ${name}`, (t) => {
      const length = count / 50;
      for (const rate of rates) {
        const results = oldErrorShares.map((oldErrors) =>
          many(length, (seed) => ({ seed, rate, oldErrors, hasStandby, fault })),
        );
        const cells = results.map(({ failed, times }) => `${length - failed} (${times[times.length >> 1] ?? "-"} s)`);
        t.diagnostic(
          `${rate.toFixed(2)} a second, missed of ${length} (median time) by old errors: ${cells.join(", ")}`,
        );

        const [clean = assert.fail()] = results;
        if (rate < 5) continue;
        assert.ok(clean.failed >= length * (hasStandby ? 1 : 0.6));
        if (!hasStandby) continue;
        const inTime = clean.times.filter((seconds) => seconds <= 20).length;
        t.diagnostic(`  without old errors, ${inTime} had their last visitor within 20 s`);
        assert.ok(inTime >= length / 2);
      }
    });
  }
}
