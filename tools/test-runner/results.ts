// Each test file's result with the source that it ran on. A run appends JSON lines to a file of its own in
// .weft/results, so a killed run keeps what it has finished, and the files of several machines can be put together.
import { appendFileSync, globSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import * as z from "zod";
import type { FileResult } from "./model.ts";
import type { Source } from "./source.ts";

export type RecordedResult = FileResult & Source & { readonly recordedAtMs: number };

const recordedResult: z.ZodType<RecordedResult> = z.object({
  file: z.string(),
  passed: z.number(),
  failed: z.number(),
  skipped: z.number(),
  seconds: z.number(),
  cpuSeconds: z.number(),
  digest: z.string(),
  commit: z.string(),
  recordedAtMs: z.number().default(0),
});

const maxKeptRuns = 500;
const runsIn = (home: string) => globSync(".weft/results/*.jsonl", { cwd: home }).sort();

/** Returns the function that records a result of this run. */
export function openResults(home: string, source: Source): (result: FileResult) => void {
  mkdirSync(`${home}.weft/results`, { recursive: true });
  for (const old of runsIn(home).slice(0, -maxKeptRuns)) rmSync(`${home}${old}`, { force: true });
  const path = `${home}.weft/results/${new Date().toISOString().replaceAll(":", "")}-${process.pid}.jsonl`;
  return (result) => appendFileSync(path, `${JSON.stringify({ ...result, ...source, recordedAtMs: Date.now() })}\n`);
}

/** Each file's last result on this source, or else its last one on any. */
export function readResults(home: string, { digest }: Source): ReadonlyMap<string, RecordedResult> {
  const all = runsIn(home)
    .flatMap((run) => readFileSync(`${home}${run}`, "utf8").split("\n").flatMap(parseLine))
    .sort((one, other) => one.recordedAtMs - other.recordedAtMs);
  return new Map([...all, ...all.filter((one) => one.digest === digest)].map((one) => [one.file, one]));
}

function parseLine(line: string): readonly RecordedResult[] {
  try {
    return [recordedResult.parse(JSON.parse(line))];
  } catch {
    // A full disk or a power cut leaves half a line. Its test file runs again.
    return [];
  }
}

/** A file whose tests were all skipped has shown nothing. */
export function hasPassedOn({ digest }: Source, result: RecordedResult | undefined): result is RecordedResult {
  return result?.digest === digest && result.failed === 0 && result.passed > 0;
}
