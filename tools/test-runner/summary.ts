// The lines at the end of a run, and those of `weft test --status`.
import { type FileResult, sumOf } from "./model.ts";
import { hasPassedOn, type RecordedResult } from "./results.ts";
import type { Source } from "./source.ts";

const listedFiles = 10;

export function totalsLine(results: readonly FileResult[]): string {
  return `${sumOf(results, "passed")} passed, ${sumOf(results, "failed")} failed, ${sumOf(results, "skipped")} skipped`;
}

export function costLines(results: readonly FileResult[]): readonly string[] {
  const column = (seconds: number) => `${seconds.toFixed(1).padStart(8)} s`;
  const slowest = results.toSorted((one, other) => other.seconds - one.seconds).slice(0, listedFiles);
  return [
    `== slowest files, with their time and CPU time; all files took ${sumOf(results, "cpuSeconds").toFixed(0)} s of CPU time`,
    ...slowest.map(({ file, seconds, cpuSeconds }) => `${column(seconds)}${column(cpuSeconds)}  ${file}`),
  ];
}

function outcomeOf({ passed, failed }: FileResult): string {
  if (failed > 0) return "failed";
  return passed > 0 ? "passed" : "skipped";
}

/** Lists the files that have not passed on this source, and those with skipped tests. */
export function statusLines(
  files: readonly string[],
  source: Source,
  results: ReadonlyMap<string, RecordedResult>,
): readonly string[] {
  const open = files.filter((file) => !hasPassedOn(source, results.get(file)));
  const current = files.flatMap((file) => results.get(file) ?? []).filter(({ digest }) => digest === source.digest);
  const partlySkipped = current.filter(({ file, skipped }) => skipped > 0 && !open.includes(file));
  const describe = (file: string) => {
    const last = results.get(file);
    if (last === undefined || last.passed + last.failed + last.skipped === 0) return `not run  ${file}`;
    if (last.digest !== source.digest) return `not run  ${file} (${outcomeOf(last)} on ${last.commit})`;
    return last.failed > 0 ? `failed   ${file}` : `skipped  ${file} (all ${last.skipped})`;
  };
  return [
    ...open.map(describe),
    ...partlySkipped.map(({ file, skipped }) => `skipped  ${file} (${skipped})`),
    ...(current.length === 0 ? [] : costLines(current)),
    `== ${files.length - open.length} of ${files.length} files have passed on ${source.commit}; the tests that ran: ${totalsLine(current)}`,
  ];
}
