// Medians and spreads, and the table of ratios.

export interface Row {
  readonly name: string;
  readonly unit: string;
  /** Whether less or more is better, so that the table can say who won. */
  readonly better: "less" | "more";
  readonly weft: number[];
  readonly docker: number[];
  /** Bare hosts, where that is measured. */
  readonly bare?: number[];
  /** Ratio weft/docker that we aim for. */
  readonly target?: number;
  /** Ratio weft/bare that we aim for. */
  readonly bareTarget?: number;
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

/** Markdown: median (least..most) of each, and the ratio of the medians against its target. */
export function table(rows: readonly Row[]): string {
  const lines = ["| what | unit | weft | docker 28 | bare | weft/docker | target |", "|---|---|---|---|---|---|---|"];
  for (const row of rows) {
    const ratio = median(row.weft) / median(row.docker);
    const verdicts = [
      verdictOf(row, ratio, row.target, ""),
      verdictOf(row, median(row.weft) / median(row.bare), row.bareTarget, " of bare"),
    ];
    lines.push(
      `| ${row.name} | ${row.unit} | ${figure(row.weft)} | ${figure(row.docker)} | ${figure(row.bare ?? [])} | ${Number.isFinite(ratio) ? ratio.toFixed(2) : "-"} | ${verdicts.join("")} |`,
    );
  }
  return lines.join("\n");
}
