// `weft test search`: looks for new faults. It gives new seeds to the tests that generate their cases, until the time
// is up.
import { randomInt } from "node:crypto";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { messageOf } from "../../src/lib/base/errors.ts";
import { chooseSearches, needsHosts, type Part } from "./choose.ts";
import { logDisplay } from "./display.ts";
import { Failures } from "./failures.ts";
import { type FileResult, sumOf } from "./model.ts";
import { runParts } from "./run.ts";
import { totalsLine } from "./summary.ts";

const home = fileURLToPath(new URL("../..", import.meta.url));
// weftd must find the host's own authorities by itself, as in main.ts.
delete process.env["NODE_EXTRA_CA_CERTS"];

/** Why no lab can run here, and what to do (tools/machine.sh). Empty if one can. */
const labProblem = process.env["WEFT_LAB_PROBLEM"] ?? "";

/** A round takes the seeds that follow its own, and none has as many cases as this. */
const seedsPerRound = 10_000;

interface Search {
  readonly part: Part;
  readonly rounds: FileResult[];
}

const print = (line: string) => void process.stdout.write(`${line}\n`);
const secondsOf = ({ rounds }: Search) => sumOf(rounds, "seconds");
const hasFound = ({ rounds }: Search) => sumOf(rounds, "failed") > 0;
const isSkipped = ({ rounds }: Search) => rounds.length > 0 && sumOf(rounds, "passed") === 0;

/** The search that has had the least time. One that has found a fault, or skipped all its tests, would do so again. */
function nextOf(searches: readonly Search[]): Search | undefined {
  const open = searches.filter((search) => !hasFound(search) && !isSkipped(search));
  return open.toSorted((one, other) => secondsOf(one) - secondsOf(other))[0];
}

async function runRound({ part, rounds }: Search, seed: number, failures: Failures): Promise<void> {
  const command = `SEED=${seed} ./weft test ${part.files.join(" ")}`;
  print(`== ${command}`);
  process.env["SEED"] = String(seed);
  using display = logDisplay(process.stdout);
  await runParts([part], {
    start: display.start,
    print(line) {
      failures.note(line);
      display.print(line);
    },
    finish(result) {
      display.finish(result);
      rounds.push(result);
      if (result.failed > 0) failures.note(`not-ok  to repeat it: ${command}`);
    },
  });
}

async function main(): Promise<boolean> {
  const options = { seed: { type: "string" }, minutes: { type: "string", default: "30" } } as const;
  const { values, positionals } = parseArgs({ options, allowPositionals: true });
  const chosen = chooseSearches(home, positionals);
  if (typeof chosen === "string") throw new Error(chosen);
  const parts = chosen.filter((part) => labProblem === "" || !needsHosts(part));
  if (parts.length < chosen.length) print(`== the searches with hosts are left out: ${labProblem}`);

  const firstSeed = Number(values.seed ?? randomInt(1_000_000));
  // Another seed begins with another search, so that short runs reach all of them in time.
  const offset = firstSeed % parts.length;
  const searches = [...parts.slice(offset), ...parts.slice(0, offset)].map((part): Search => ({ part, rounds: [] }));

  const failures = new Failures();
  const endMs = performance.now() + Number(values.minutes) * 60_000;
  for (let search = nextOf(searches); search !== undefined; search = nextOf(searches)) {
    await runRound(search, firstSeed + search.rounds.length * seedsPerRound, failures);
    if (performance.now() >= endMs) break;
  }

  const left = searches.filter(({ rounds }) => rounds.length === 0).flatMap(({ part }) => part.files);
  if (left.length > 0) print("== the time was up before these searches: give more minutes, or a part of their paths");
  for (const file of left) print(`           ${file}`);
  for (const line of failures.lines()) print(line);
  print(`== finished in ${process.uptime().toFixed(0)} s\n`);
  const results = searches.flatMap(({ rounds }) => rounds);
  print(totalsLine(results));
  return sumOf(results, "failed") === 0 && sumOf(results, "passed") > 0;
}

try {
  process.exitCode = (await main()) ? 0 : 1;
} catch (error) {
  print(`weft test search: ${messageOf(error)}`);
  process.exitCode = 1;
}
