// The results of tests, and the line by which a process reports one to the process that started it.

export type Print = (line: string) => void;

export interface Totals {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
}

export interface FileResult extends Totals {
  readonly file: string;
  readonly seconds: number;
  /** Includes its daemons and containers. Files that share a process divide its time by their `seconds`. */
  readonly cpuSeconds: number;
}

export function emptyResult(file: string): FileResult {
  return { file, passed: 0, failed: 0, skipped: 0, seconds: 0, cpuSeconds: 0 };
}

export function sumOf<Key extends string>(results: readonly Readonly<Record<Key, number>>[], key: Key): number {
  return results.reduce((sum, result) => sum + result[key], 0);
}

const resultPrefix = "result  ";

export function formatResult(result: FileResult): string {
  return `${resultPrefix}${JSON.stringify(result)}`;
}

export function parseResult(line: string): FileResult | undefined {
  return line.startsWith(resultPrefix) ? (JSON.parse(line.slice(resultPrefix.length)) as FileResult) : undefined;
}
