// One round each of `weft test faults` and `weft test soak`, with fixed seeds. Longer runs look for new faults.
import assert from "node:assert/strict";
import { test } from "node:test";
import { home } from "../../../../src/lib/base/installation.ts";
import { command } from "../../../support/lab.ts";

const timeoutMs = 900_000;

async function playOneRound(...args: readonly string[]): Promise<void> {
  const words = [process.execPath, `${home}/test/faults/run.ts`, ...args, "--minutes=0"];
  const { code, output } = await command(words, { timeoutMs });
  assert.equal(code, 0, output);
  assert.match(output, /^ok +all promises hold after the round/m);
}

test("all promises hold after several faults at once", () => playOneRound("--seed=7"));

test("no request fails in a busy swarm without faults", () =>
  playOneRound("soak", "--seed=8", "--hosts=2", "--managers=1"));
