// Puts faults at random places and rates into shops under traffic. The doctor must name caller, callee and place.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { seededRandom, shuffled } from "../../../../src/lib/base/random.ts";
import { searchOf } from "../../../../src/lib/base/testing-search.ts";
import type { Finding } from "../../../../src/server/api/mod.ts";
import { type Expected, faults } from "../../../failing-calls/faults.ts";
import { type Shop, World } from "../../../failing-calls/world.ts";
import { withLab } from "../../../support/lab.ts";

const { seed, count: cases } = searchOf({ sample: 4, round: Object.keys(faults).length });
const allowedMisses = Math.floor(cases / 10);
/** The doctor may miss the slightest faults, so a run that allows no miss has none of them. */
const shares = { min: allowedMisses === 0 ? 0.1 : 0.01, max: 0.3 };
const shopsAtOnce = 5;
const visitsPerSecond = 45;
/** The manual's limit. */
const limitMs = 120_000;
/** Failures count from the moment at which their tasks have run for this long. */
const warmUpMs = 30_000;

interface Case {
  readonly title: string;
  readonly shop: Shop;
  readonly expected: Expected;
  readonly startMs: number;
}

function fits({ code, calls }: Finding, expected: Expected): boolean {
  if (calls === undefined || !expected.codes.includes(code)) return false;
  const hasEnds = calls.callers.some((caller) => expected.calls.includes(`${caller} ${calls.callee}`));
  const hasReplica = expected.replica === undefined || expected.replica === calls.replica;
  return hasEnds && hasReplica && calls.nodes.join() === expected.hosts.map((host) => `host${host}`).join();
}

/** Returns the titles of the cases that were not named in time. */
async function observe(world: World, all: readonly Case[], report: (line: string) => void): Promise<readonly string[]> {
  const [waiting, missed] = [new Set(all), [] as string[]];
  const said = new Set<string>();

  while (waiting.size > 0) {
    await sleep(3000);
    const findings = await world.findings();
    for (const one of waiting) {
      const own = findings.filter(({ what }) => what.includes(`${one.shop.name}_`));
      const found = own.find((finding) => fits(finding, one.expected));
      const tookMs = performance.now() - one.startMs;
      for (const { what } of own.filter((finding) => !fits(finding, one.expected) && !said.has(finding.what))) {
        said.add(what);
        report(`  also said: ${what}`);
      }
      if (found === undefined && tookMs < limitMs) continue;

      waiting.delete(one);
      if (found === undefined) missed.push(one.title);
      const outcome = found ? `${found.what}: ${found.evidence.join("; ")}` : `MISSED ${JSON.stringify(one.expected)}`;
      report(`${one.title}, after ${Math.round(tookMs / 1000)} s: ${outcome}`);
    }
  }
  return missed;
}

test(`nine in ten faults are named within two minutes (seed ${seed})`, {
  timeout: 600_000 + cases * 60_000,
}, async (t) => {
  const random = seededRandom(seed);
  const pick = <T>(items: readonly T[]) => shuffled(items, random)[0] as T;
  const kinds = shuffled(Object.entries(faults), random);
  const chosen = Array.from({ length: cases }, (_, index) => kinds[index % kinds.length] ?? pick(kinds));

  await withLab("wcallfault", 3, async (lab) => {
    await using world = await World.open(lab);
    const missed: string[] = [];

    while (chosen.length > 0) {
      const round = chosen.splice(0, shopsAtOnce);
      const shops: Shop[] = [];
      for (const _ of round) shops.push(await world.openShop());
      for (const { port } of shops) world.order({ kind: "visit", port, perSecond: visitsPerSecond, isRude: false });
      await sleep(warmUpMs);
      assert.deepEqual(await world.findings(), []);

      const begun: Case[] = [];
      for (const [index, [name, inject]] of round.entries()) {
        const shop = shops[index] as Shop;
        // The shares are evenly spread on a logarithmic scale.
        const share = shares.min * (shares.max / shares.min) ** (random.below(1000) / 1000);
        const expected = await inject({ world, shop, share, pick });
        begun.push({ title: `${name} (${(100 * share).toFixed(1)} %)`, shop, expected, startMs: performance.now() });
      }
      missed.push(...(await observe(world, begun, (line) => t.diagnostic(line))));
      for (const shop of shops) await shop.remove();
    }
    assert.ok(missed.length <= allowedMisses, `not named: ${missed.join("; ")}`);
  });
});
