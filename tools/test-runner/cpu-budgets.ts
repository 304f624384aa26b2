// The CPU time that each suite may take. It is reported and fails nothing, because machines differ.
import type { Part } from "./choose.ts";
import { type FileResult, sumOf } from "./model.ts";

/** On two cores, `all` then takes an hour and `kernel` half of one. */
export const cpuBudgets: readonly { readonly suite: string; readonly seconds: number }[] = [
  { suite: "first", seconds: 640 },
  { suite: "all", seconds: 7200 },
  { suite: "kernel", seconds: 3600 },
];

export interface BudgetedSuite {
  readonly suite: string;
  readonly seconds: number;
  readonly parts: readonly Part[];
}

/** A line for each suite whose files all have a result, with the share of each of its parts. */
export function budgetLines(suites: readonly BudgetedSuite[], results: readonly FileResult[]): readonly string[] {
  const resultOf = new Map(results.map((result) => [result.file, result]));
  const isComplete = ({ parts }: BudgetedSuite) =>
    parts.every(({ files }) => files.every((file) => resultOf.has(file)));
  const costOf = (parts: readonly Part[]) => {
    const own = parts.flatMap(({ files }) => files).flatMap((file) => resultOf.get(file) ?? []);
    return Math.round(sumOf(own, "cpuSeconds"));
  };
  return suites.filter(isComplete).map(({ suite, seconds, parts }) => {
    const cost = costOf(parts);
    const verdict = cost <= seconds ? "within" : `${cost - seconds} s over`;
    const shares = parts.map((part) => `${part.name} ${costOf([part])}`).join(", ");
    return `== "${suite}" took ${cost} s of CPU time, ${verdict} its budget of ${seconds} s: ${shares}`;
  });
}
