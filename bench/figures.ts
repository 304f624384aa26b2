// Medians and spreads, and the table of ratios.
import type { Engine } from "./engines.ts";

export interface Row {
  readonly name: string;
  readonly unit: string;
  /** Whether less or more is better, so that the table can say who won. */
  readonly better: "less" | "more";
  readonly weft: number[];
  readonly docker: number[];
  /** The values of earlier commits, where those are measured. */
  earlier?: Map<string, number[]>;
  /** Bare hosts, where that is measured. */
  readonly bare?: number[];
  /** Ratio weft/docker that we aim for. */
  readonly target?: number;
  /** Ratio weft/bare that we aim for. */
  readonly bareTarget?: number;
}

/** The row's list for the values of an engine. */
export function valuesOf(row: Row, { name, commit }: Pick<Engine, "name" | "commit">): number[] {
  if (commit === undefined) return row[name];
  row.earlier ??= new Map();
  return row.earlier.getOrInsertComputed(commit, () => []);
}

export function quantile(values: readonly number[], q: number): number {
  const sorted = [...values].sort((a, b) => a - b);
  const at = (sorted.length - 1) * q;
  const low = sorted[Math.floor(at)] ?? Number.NaN;
  const high = sorted[Math.ceil(at)] ?? Number.NaN;
  return low + (high - low) * (at - Math.floor(at));
}

const number = (value: number) =>
  Math.abs(value) >= 100 || Number.isInteger(value) ? value.toFixed(0) : value.toPrecision(3);

function figure(values: readonly number[]): string {
  if (values.length === 0) return "-";
  const spread = ` (${number(Math.min(...values))}..${number(Math.max(...values))})`;
  return `${number(quantile(values, 0.5))}${values.length > 1 ? spread : ""}`;
}

export const median = (values: readonly number[] = []) => quantile(values, 0.5);

function verdictOf({ better }: Row, ratio: number, target: number | undefined, of: string): string {
  if (target === undefined || Number.isNaN(ratio)) return "";
  const isMet = better === "less" ? ratio <= target : ratio >= target;
  return `${better === "less" ? "at most" : "at least"} ${target}${of}: ${isMet ? "met" : `missed, ${ratio.toFixed(2)}`}`;
}

function ratioOf(values: readonly number[], others: readonly number[] = []): string {
  const ratio = median(values) / median(others);
  return Number.isFinite(ratio) ? ratio.toFixed(2) : "-";
}

/** Markdown: median (least..most) of each, and the ratio of the medians against its target. */
export function table(rows: readonly Row[]): string {
  const commits = [...new Set(rows.flatMap((row) => [...(row.earlier?.keys() ?? [])]))];
  const head = [
    ...["what", "unit", "weft", "docker 28", "bare", "weft/docker", "target"],
    ...commits.flatMap((commit) => [commit, `weft/${commit}`, `${commit}/docker`]),
  ];
  const body = rows.map((row) => {
    const { name, unit, weft, docker, bare = [] } = row;
    const verdicts = [
      verdictOf(row, median(weft) / median(docker), row.target, ""),
      verdictOf(row, median(weft) / median(bare), row.bareTarget, " of bare"),
    ];
    const earlier = commits.map((commit) => row.earlier?.get(commit) ?? []);
    return [
      ...[name, unit, figure(weft), figure(docker), figure(bare), ratioOf(weft, docker), verdicts.join("")],
      ...earlier.flatMap((values) => [figure(values), ratioOf(weft, values), ratioOf(values, docker)]),
    ];
  });
  return [head, head.map(() => "---"), ...body].map((cells) => `| ${cells.join(" | ")} |`).join("\n");
}
