// Makes a history with a difference shorter, by leaving out steps for as long as the same fact differs.
import type { Outcome } from "./history.ts";
import type { Step } from "./steps/step.ts";

/** @param maxRuns bounds the time: each run takes up to a minute. */
export async function shrink(
  found: Outcome,
  { run, maxRuns }: { readonly run: (steps: readonly Step[]) => Promise<Outcome>; readonly maxRuns: number },
): Promise<Outcome> {
  const key = found.differences[0]?.key;
  let shortest = found;
  let runsLeft = maxRuns;
  const tryWith = async (steps: readonly Step[]) => {
    if (steps.length === shortest.steps.length || runsLeft-- <= 0) return false;
    const outcome = await run(steps);
    const isSame = outcome.differences.some((one) => one.key === key);
    if (isSame) shortest = outcome;
    return isSame;
  };

  // Most steps are about other things, so leave out all that have to do with one container, service or network.
  for (const name of new Set(found.steps.flatMap(subjectsOf))) {
    const last = shortest.steps.at(-1);
    if (last === undefined || subjectsOf(last).includes(name) || key?.includes(name)) continue;
    await tryWith(shortest.steps.filter((step) => !subjectsOf(step).includes(name)));
  }
  for (let size = Math.ceil(shortest.steps.length / 2); size >= 1; size = Math.floor(size / 2)) {
    for (let start = 0; start + size < shortest.steps.length;) {
      if (!(await tryWith(shortest.steps.toSpliced(start, size)))) start += size;
    }
  }
  return shortest;
}

function subjectsOf({ line }: Step): readonly string[] {
  return line.match(/\b[cns]\d\b/g) ?? [];
}
