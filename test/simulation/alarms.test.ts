// Weeks of a shop's requests in virtual time, from the proxy's counts to the messages that the operator gets.
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import {
  afterProbe,
  afterReading,
  failureOf,
  needsProbe,
  unknownHealth,
} from "../../src/features/http-routing/health/machine.ts";
import { nextMessage, openOutbox, step } from "../../src/features/notify/machine.ts";
import { problem } from "../../src/features/notify/testing.ts";

interface Conditions {
  /** The visitors' requests in 10 s, on average. */
  readonly rate: number;
  /** The share of them that fail. */
  readonly failing?: number;
  readonly isHung?: boolean;
  readonly isFrontPageBroken?: boolean;
  /** Further requests in 10 s that all fail. */
  readonly noise?: number;
  readonly isDatabaseDown?: boolean;
}

const draws = await fc.sample(fc.noBias(fc.nat(999_999)), { seed: 1, numRuns: 50_021 });

class Site {
  readonly messages: string[] = [];
  #health = unknownHealth;
  #outbox = openOutbox([]);
  #nowMs = 0;
  #drawn = 0;

  pass(seconds: number, conditions: Conditions): this {
    for (let passed = 0; passed < seconds; passed += 10) {
      this.#nowMs += 10_000;
      this.#read(conditions);
      this.#notify([...(conditions.isDatabaseDown ? ["database"] : []), ...(failureOf(this.#health) ? ["route"] : [])]);
    }
    return this;
  }

  #read({ rate, failing = 0, noise = 0, isHung, isFrontPageBroken }: Conditions): void {
    const failed = this.#arrivals(rate * failing) + noise;
    const good = this.#arrivals(rate * (1 - failing));
    this.#health = afterReading(this.#health, {
      good,
      redirects: 0,
      errors: isHung ? 0 : failed,
      open: isHung ? failed : 0,
    });
    if (needsProbe(this.#health))
      this.#health = afterProbe(this.#health, isFrontPageBroken ? { kind: "fails", reason: "" } : { kind: "works" });
  }

  #notify(keys: readonly string[]): void {
    const survey = { problems: keys.map((key) => problem(key, { severity: "error" })), hasChecked: () => true };
    this.#outbox = step(this.#outbox, { kind: "survey", survey }, this.#nowMs);
    if (this.#outbox.sendAt === undefined || this.#outbox.sendAt > this.#nowMs) return;
    const message = nextMessage(this.#outbox);
    this.#outbox = step(this.#outbox, { kind: "delivered", message }, this.#nowMs);
    if (message.started.length > 0) this.messages.push(message.started.map(({ key }) => key).join());
  }

  /** A number with a Poisson distribution. */
  #arrivals(mean: number): number {
    for (let count = 0, time = 0; ; count++) {
      time -= Math.log(((draws[this.#drawn++ % draws.length] ?? 0) + 1) / 1e6);
      if (time >= mean) return count;
    }
  }
}

const down = { failing: 1, isFrontPageBroken: true };

test("a week with a broken page, hourly scanners and daily restarts gives no message", () => {
  for (const peak of [0, 0.2, 1, 3, 10, 50, 200]) {
    const site = new Site();
    for (let hour = 0; hour < 7 * 24; hour++) {
      const usual = { rate: peak * Math.sin((Math.PI * hour) / 24) ** 2, failing: 0.05 };
      site
        .pass(1500, usual)
        .pass(600, { ...usual, noise: 500 })
        .pass(1500, { ...usual, noise: 1 });
      if (hour % 24 === 12) site.pass(20, { ...usual, ...down });
    }
    assert.deepEqual(site.messages, [], `with up to ${peak} requests in 10 s`);
  }
});

for (const [kind, rates, outage, expected] of [
  ["errors", [2, 10, 200], down, "route"],
  ["a hang", [2, 10, 200], { ...down, isHung: true }, "route"],
  ["errors behind a static front page", [10, 50, 200], { failing: 0.95 }, "route"],
  ["a database that is down", [50, 200], { failing: 0.8, isDatabaseDown: true }, "database,route"],
] as const) {
  test(`each outage of two minutes or more gives one message: ${kind}`, () => {
    for (const rate of rates) {
      const site = new Site();
      const durations = [120, 130, 300, 3600, 120, 86_400, 120];
      for (const seconds of durations) site.pass(7200, { rate }).pass(seconds, { rate, ...outage });
      assert.deepEqual(
        site.pass(600, { rate }).messages,
        durations.map(() => expected),
        `with ${rate} requests in 10 s`,
      );
    }
  });
}
