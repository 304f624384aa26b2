// A lab that comes from an earlier test and goes on to a later one. test/README.md says which tests can use it.
import { truncate } from "node:fs/promises";
import { type Lab, labDown, labHost, labUp, openLabPaths } from "../../src/clients/lab/mod.ts";
import { cpuSecondsOf, measuredLauncher } from "../shared-labs/cpu-time.ts";
import { type IdleLab, Pool } from "../shared-labs/pool.ts";
import { type LabState, type Outcome, readFirstState, restore } from "../shared-labs/state.ts";
import { formSwarm } from "./app-image.ts";
import { scaledTimeout, type TestLab, useLab, withDiagnostics } from "./lab.ts";
import { copyImages } from "./lab-images.ts";
import { type Lock, takeLock, tryLock } from "./machine-lock.ts";

/** In a swarm, host 1 is the manager and the others are workers. `code` is a part of the lab's name. */
const shapes = {
  host: { code: "h", count: 1, isSwarm: false },
  "swarm of 1": { code: "1", count: 1, isSwarm: true },
  "swarm of 2": { code: "2", count: 2, isSwarm: true },
  "swarm of 3": { code: "3", count: 3, isSwarm: true },
} as const;

export type Shape = keyof typeof shapes;

const maxShownDifferences = 40;

/**
 * Runs `body` on a lab of this shape, and then removes what it has added. The test fails if the lab still differs from its
 * first state after `restoreTimeoutMs`, or if a weftd's log has an unexpected error.
 */
export async function withSharedLab(
  shape: Shape,
  body: (lab: TestLab) => Promise<void>,
  { restoreTimeoutMs = scaledTimeout(90_000) } = {},
): Promise<void> {
  const { count, isSwarm } = shapes[shape];
  const pool = Pool.ofRun();
  await using lock = await lockLab(shape, pool);
  const lab = openLabPaths({ ...process.env, WEFT_LAB: lock.name });
  const hosts = Array.from({ length: count }, (_, index) => labHost(lab, index + 1));
  const idle = pool?.idleLab(lab.name);
  pool?.noteTaken(lab.name);

  let restoredTo: LabState | undefined;
  try {
    await withDiagnostics(lab, count, async () => {
      if (idle === undefined) await makeAnew(lab, count);
      let first = idle?.first;
      let outcome: Outcome | undefined;
      await useLab(lab, hosts, async (testLab) => {
        if (first === undefined && isSwarm) await formSwarm(testLab);
        first ??= await readFirstState({ ...testLab, isSwarm });
        await body(testLab);
        outcome = await restore({ ...testLab, isSwarm }, first, restoreTimeoutMs);
      });
      if (outcome?.kind === "leaks") throw leakError(outcome.differences);
      if (outcome?.kind === "as-at-first") restoredTo = first;
      if (outcome?.kind === "reconfigured") console.error("the lab is not used again:", outcome.differences);
    });
  } finally {
    if (pool !== undefined && restoredTo !== undefined) await passOn(lab, count, pool, { idle, first: restoredTo });
    else await remove(lab, pool, idle);
  }
}

/** Takes an idle lab of the shape if there is one, and otherwise a free name for a new one. */
async function lockLab(shape: Shape, pool: Pool | undefined): Promise<Lock> {
  // A name ends with a letter, because the names of its hosts add a number.
  const prefix = `s${(pool?.runner ?? process.pid).toString(36)}-${shapes[shape].code}`;
  const names = Array.from("abcdefghijklmnopqrstuvwxyz", (letter) => `${prefix}${letter}`);
  const existing = pool?.names() ?? [];
  return (await tryLock(...names.filter((name) => existing.includes(name)))) ?? (await takeLock(...names));
}

async function makeAnew(lab: Lab, count: number): Promise<void> {
  await labDown(lab, () => {});
  await copyImages(lab, count);
  await labUp({ ...lab, launcher: measuredLauncher }, count, () => {}, new AbortController().signal);
}

function leakError(differences: readonly string[]): Error {
  const heading = `the shared lab is not as it was at first, in ${differences.length} lines`;
  const help = "weftd has left this over, or the test must remove it or use withLab";
  return new Error([`${heading}: ${help}`, ...differences.slice(0, maxShownDifferences)].join("\n"));
}

async function passOn(
  lab: Lab,
  count: number,
  pool: Pool,
  { idle, first }: { readonly idle: IdleLab | undefined; readonly first: LabState },
): Promise<void> {
  for (let number = 1; number <= count; number++) await truncate(labHost(lab, number).logFile);

  const chargedSeconds = await cpuSecondsOf(lab);
  pool.charge(chargedSeconds - (idle?.chargedSeconds ?? 0), process.argv[1]);
  pool.noteIdle(lab.name, { first, chargedSeconds, startedBy: idle?.startedBy ?? process.pid });
}

async function remove(lab: Lab, pool: Pool | undefined, idle: IdleLab | undefined): Promise<void> {
  if (idle !== undefined) {
    // The runner measures the whole time of daemons that end as children of this process.
    const unmeasuredSeconds = idle.startedBy === process.pid ? 0 : await cpuSecondsOf(lab);
    pool?.charge(unmeasuredSeconds - idle.chargedSeconds, process.argv[1]);
  }
  await labDown(lab, () => {});
  pool?.noteRemoved(lab.name);
}
