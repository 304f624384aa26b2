// Puts one fault at a random place into a model network, with a random strength, and asks only the manager.
// `CASES=2000 SEED=7` runs more of them, and `FAULT=jitter` only the kinds whose names match.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Finding } from "../../src/features/doctor/mod.ts";
import { searchOf } from "../../src/lib/base/testing-search.ts";
import { type Fault, faults } from "./diagnosis/faults.ts";
import { type Answers, World } from "./diagnosis/world.ts";

const { seed: firstSeed, count: cases } = searchOf({ sample: 200, round: 1000 });
const wantedKinds = new RegExp(process.env["FAULT"] ?? "");
const unknownCause = "WEFT299";

/** The findings about links, whose sentences list the links' ends. */
const ofLinks: readonly string[] = [
  "WEFT204",
  "WEFT208",
  "WEFT230",
  "WEFT231",
  "WEFT232",
  "WEFT235",
  "WEFT236",
  "WEFT406",
];

const hostsIn = (text: string) => new Set(text.match(/host\d+/g));

function mentionsPlace({ what, remedy, node, foundOn = [] }: Finding, { place, task }: Fault): boolean {
  const words = new Set([node, ...foundOn, ...`${what} ${remedy}`.split(/[\s(),:]+/)]);
  const isThere = place.every(({ name, address }) => words.has(name) || words.has(address));
  return isThere && (task === undefined || words.has(`${task.service}.${task.slot}`));
}

function blamesHost({ what }: Finding): boolean {
  return hostsIn(what).size > 2 || /\d+ other hosts/.test(what);
}

/** One link of a faulty host is a true place, but a host is a false one for the fault of a link. */
function isTrue(finding: Finding, fault: Fault): boolean {
  if (fault.place.length === 2 && blamesHost(finding)) return false;
  const hasRightAdvice = fault.advice?.test(finding.remedy) ?? true;
  return fault.codes.includes(finding.code) && mentionsPlace(finding, fault) && hasRightAdvice;
}

/** A fault of one host is named with its place only if the finding blames that host. */
function names(finding: Finding, fault: Fault): boolean {
  const [host, otherEnd] = fault.place;
  const blamesIt = finding.node === host?.name && (!ofLinks.includes(finding.code) || blamesHost(finding));
  return isTrue(finding, fault) && (otherEnd !== undefined || blamesIt);
}

function linesOf(answers: Answers, isWanted: (finding: Finding) => boolean): readonly string[] {
  return [...answers].flatMap(([command, findings]) =>
    findings.filter(isWanted).map(({ code, what, remedy }) => `${command}: ${code} ${what} -> ${remedy}`),
  );
}

test("no cause is false, and nine faults in ten are named with their place", async (t) => {
  assert.ok(Object.keys(faults).length >= 15);
  const kinds = Object.entries(faults).filter(([kind]) => wantedKinds.test(kind));
  const falseCauses: string[] = [];
  const repeated: string[] = [];
  const unnamed: string[] = [];
  const withSeveralCodes: string[] = [];

  for (let seed = firstSeed; seed < firstSeed + cases; seed++) {
    const [kind, plant] = kinds[seed % kinds.length] ?? assert.fail("no fault");
    const world = new World(seed);
    world.wait(30_000);
    const fault = plant(world.network);
    world.wait(world.network.between(20_000, 120_000));
    const answers = await world.askManager();

    const place = fault.place.map(({ name }) => name).join(" and ");
    const title = `seed ${seed}: ${kind} (${[place, fault.strength ?? []].flat().join(", ")})`;
    const wrong = linesOf(answers, (finding) => finding.code !== unknownCause && !isTrue(finding, fault));
    falseCauses.push(...wrong.map((line) => `${title}: ${line}`));

    if (linesOf(answers, (finding) => names(finding, fault)).length === 0) unnamed.push(title);
    if ((answers.get("weft doctor")?.length ?? 0) > 1) repeated.push(title);

    const codes = new Set(answers.get("weft doctor db")?.map(({ code }) => code));
    if (codes.size > 1) withSeveralCodes.push(`${title}: ${[...codes].join(", ")}`);
  }

  t.diagnostic(`${cases - unnamed.length} of ${cases} named with their place; ${repeated.length} more than once`);
  for (const title of unnamed) t.diagnostic(`not named: ${title}`);
  for (const title of repeated) t.diagnostic(`more than once: ${title}`);
  assert.deepEqual(falseCauses, []);
  assert.deepEqual(withSeveralCodes, []);
  assert.ok(unnamed.length <= cases / 10, `${unnamed.length} of ${cases} are not named`);
  assert.ok(repeated.length <= cases / 20, `${repeated.length} of ${cases} are named more than once`);
});

test("on a healthy network whose daemons lack CPU time, nothing is found", async () => {
  for (let seed = firstSeed; seed < firstSeed + cases / 5; seed++) {
    const world = new World(seed);
    const { network } = world;
    // Half of them are on a network that loses a packet now and then.
    const lossShare = (seed % 2) * 0.0005;
    network.disturbance = () => (network.happens(lossShare) ? "lost" : 0);
    world.overload();
    world.wait(60_000);
    const answers = await world.askManager();
    assert.deepEqual(
      linesOf(answers, () => true),
      [],
      `seed ${seed}`,
    );
  }
});
