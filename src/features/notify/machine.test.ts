import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { nextMessage, openOutbox, sentProblems, step } from "./machine.ts";
import { problem, survey } from "./testing.ts";

/** An outbox in virtual time, with a survey every 10 s. Messages are noted as `45: +started -ended`. */
class World {
  outbox = openOutbox([]);
  nowS = 0;
  isAway = false;
  retryAfterMs = 0;
  readonly attempts: number[] = [];
  readonly messages: string[] = [];

  pass(seconds: number, found: readonly string[], unchecked: readonly string[] = []): this {
    for (const end = this.nowS + seconds; this.nowS < end; this.nowS += 5) {
      const now = this.nowS * 1000;
      if (this.nowS % 10 === 0)
        this.outbox = step(this.outbox, { kind: "survey", survey: survey(found, unchecked) }, now);
      if (this.outbox.sendAt !== undefined && this.outbox.sendAt <= now) this.#send(now);
    }
    return this;
  }

  changeLeader(): this {
    this.outbox = openOutbox(sentProblems(this.outbox));
    return this;
  }

  #send(now: number): void {
    const message = nextMessage(this.outbox);
    const { isAway, retryAfterMs } = this;
    this.attempts.push(this.nowS);
    this.outbox = step(this.outbox, isAway ? { kind: "failed", retryAfterMs } : { kind: "delivered", message }, now);
    const words = [...message.started.map(({ key }) => `+${key}`), ...message.ended.map(({ key }) => `-${key}`)];
    if (!isAway) this.messages.push(`${this.nowS}: ${words.join(" ")}`);
  }
}

test("a problem is sent 15 s after it has lasted 30 s, and its end 15 s after it has been absent for 60 s", () => {
  assert.deepEqual(new World().pass(1000, ["a"]).pass(1000, []).messages, ["45: +a", "1075: -a"]);
});

test("a short problem is never sent, however often it comes", () => {
  const world = new World();
  for (let i = 0; i < 20; i++) world.pass(30, ["a"]).pass(10, []);
  assert.deepEqual(world.messages, []);
});

test("a burst is one message", () => {
  assert.deepEqual(new World().pass(10, ["a"]).pass(100, ["a", "b", "c"]).messages, ["45: +a +b +c"]);
});

test("a short absence is no end", () => {
  assert.deepEqual(new World().pass(100, ["a"]).pass(60, []).pass(100, ["a"]).messages, ["45: +a"]);
});

test("a problem that returns is sent once more, and then ends after 30 minutes of absence", () => {
  const world = new World();
  for (let i = 0; i < 10; i++) world.pass(100, ["a"]).pass(200, []);
  assert.deepEqual(world.pass(2000, []).messages, ["45: +a", "175: -a", "345: +a", "4615: -a"]);
  assert.deepEqual(world.pass(2000, []).pass(100, ["a"]).pass(100, []).messages.slice(4), ["7045: +a", "7175: -a"]);
});

test("a problem that cannot be checked does not end", () => {
  const world = new World().pass(100, ["a"]).pass(10, []).pass(5000, [], ["a"]);
  assert.deepEqual(world.messages, ["45: +a"]);
});

test("the next leader repeats nothing, and sends the end", () => {
  const world = new World().pass(100, ["a", "b"]).changeLeader().pass(100, ["a", "b"]).pass(50, ["b"]);
  assert.deepEqual(world.changeLeader().pass(200, ["b"]).messages, ["45: +a +b", "325: -a"]);
});

test("a receiver that is away is tried with pauses of up to 5 minutes, and then gets what it has missed", () => {
  const world = new World();
  world.isAway = true;
  world.pass(100, ["a", "b"]).pass(900, ["b"]);
  assert.deepEqual(world.attempts, [45, 55, 75, 115, 195, 355, 655, 955]);
  world.isAway = false;
  assert.deepEqual(world.pass(1000, ["b"]).messages, ["1255: +a +b -a"]);
});

test("a receiver's Retry-After is honoured", () => {
  const world = Object.assign(new World(), { isAway: true, retryAfterMs: 600_000 });
  assert.deepEqual(world.pass(700, ["a"]).attempts, [45, 645]);
});

test("a message has at most 100 problems, and at most 500 are open", () => {
  const keys = Array.from({ length: 600 }, (_, i) => `p${i}`);
  const sizes = new World().pass(200, keys).messages.map((line) => line.split("+").length - 1);
  assert.deepEqual(sizes, [100, 100, 100, 100, 100]);
});

test("a node comes before its services, and the end has the text that was sent", () => {
  const find = (what: string) => {
    const problems = [problem("web", { code: "WEFT610", what }), problem("node")];
    return { kind: "survey", survey: { problems, hasChecked: () => true } } as const;
  };
  const due = step(step(openOutbox([]), find("old"), 0), find("sent"), 30_000);
  const message = nextMessage(due);
  const delivered = step(step(due, find("meanwhile"), 40_000), { kind: "delivered", message }, 41_000);
  assert.deepEqual(
    message.started.map(({ key }) => key),
    ["node", "web"],
  );
  assert.equal(sentProblems(step(delivered, find("later"), 50_000))[0]?.what, "sent");
});

test("in any history a receiver gets starts and ends in turn, each for a reason, and at last knows the truth", async () => {
  const keys = ["a", "b", "c"];
  const phase = fc.record({
    steps: fc.integer({ min: 1, max: 12 }),
    found: fc.subarray(keys),
    unchecked: fc.subarray(keys, { maxLength: 1 }),
    isAway: fc.boolean(),
    isNewLeader: fc.integer({ min: 0, max: 4 }).map((one) => one === 0),
  });
  const check = fc.property(fc.array(phase, { maxLength: 25 }), fc.subarray(keys), (phases, atLast) => {
    const world = new World();
    // The model: the receiver's own list, and since when each problem has been found or absent in all checks.
    const believed = new Set<string>();
    const runs = new Map<string, { isFound: boolean; since: number; last: number }>();
    const lasted = new Set<string>();
    const advance = (found: readonly string[], unchecked: readonly string[]) => {
      for (const key of keys.filter((one) => found.includes(one) || !unchecked.includes(one))) {
        const [isFound, run] = [found.includes(key), runs.get(key)];
        const since = run?.isFound === isFound ? run.since : world.nowS;
        runs.set(key, { isFound, since, last: world.nowS });
        if (isFound && world.nowS - since >= 30) lasted.add(key);
      }
      for (const line of world.pass(10, found, unchecked).messages.splice(0)) {
        for (const [, sign, key = ""] of line.matchAll(/([+-])(\w)/g)) {
          const { isFound = true, since = 0, last = 0 } = runs.get(key) ?? {};
          if (sign === "+") assert.ok(lasted.has(key) && !believed.has(key), line);
          else assert.ok(believed.delete(key) && lasted.delete(key) && !isFound && last - since >= 60, line);
          if (sign === "+") believed.add(key);
        }
      }
      assert.deepEqual(new Set(sentProblems(world.outbox).map(({ key }) => key)), believed);
    };
    for (const { steps, found, unchecked, isAway, isNewLeader } of phases) {
      if (isNewLeader) world.changeLeader();
      world.isAway = isAway;
      for (let i = 0; i < steps; i++) advance(found, unchecked);
    }
    world.isAway = false;
    for (let i = 0; i < 220; i++) advance(atLast, []);
    assert.deepEqual(believed, new Set(atLast));
  });
  await fc.assert(check, { numRuns: 100 });
});
