// A program that removes the labs of a pool: those that nobody takes, and all of them when its input ends.
import { rm } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { messageOf } from "../../src/lib/base/errors.ts";
import { takeLock, tryLock } from "../support/machine-lock.ts";
import { Pool } from "./pool.ts";

/** An idle host uses as much CPU time in two or three minutes as the start of a new one. */
const maxIdleMs = 60_000;
const checkEveryMs = 5000;

const pool = new Pool(process.argv[2] as string);
let ownChargedSeconds = 0;

async function remove(name: string): Promise<void> {
  // These load native code, which a run without shared labs does not need.
  const { labDown, openLabPaths } = await import("../../src/clients/lab/mod.ts");
  const { cpuSecondsOf, ownCpuSeconds } = await import("./cpu-time.ts");
  const lab = openLabPaths({ ...process.env, WEFT_LAB: name });
  const idle = pool.idleLab(name);
  if (idle !== undefined) pool.charge(Math.max(0, (await cpuSecondsOf(lab)) - idle.chargedSeconds));

  pool.noteTaken(name);
  await labDown(lab, () => {});
  pool.noteRemoved(name);

  const own = ownCpuSeconds();
  pool.charge(own - ownChargedSeconds);
  ownChargedSeconds = own;
}

function report(name: string, error: unknown): void {
  console.error(`cannot remove the lab ${name}: ${messageOf(error)}; run 'WEFT_LAB=${name} ./weft lab down'`);
}

const inputEnded = new AbortController();
process.stdin.on("close", () => inputEnded.abort()).resume();

while (!inputEnded.signal.aborted) {
  for (const name of pool.names().filter((one) => pool.unchangedMs(one) > maxIdleMs)) {
    await using lock = await tryLock(name);
    if (lock !== undefined) await remove(name).catch((error) => report(name, error));
  }
  await sleep(checkEveryMs, undefined, { signal: inputEnded.signal }).catch(() => {});
}

for (const name of pool.names()) {
  await using _ = await takeLock(name);
  await remove(name).catch((error) => report(name, error));
}
await rm(pool.directory, { recursive: true, force: true });
