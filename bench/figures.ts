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
  /** Ratio weft/docker that must hold. */
  readonly bar?: number;
  /** Ratio weft/bare that must hold. */
  readonly bareBar?: number;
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

const median = (values: readonly number[] = []) => quantile(values, 0.5);

function barOf({ better }: Row, ratio: number, bar: number | undefined, of: string): string {
  if (bar === undefined || Number.isNaN(ratio)) return "";
  const isHeld = better === "less" ? ratio <= bar : ratio >= bar;
  return `${better === "less" ? "at most" : "at least"} ${bar}${of}: ${isHeld ? "held" : `MISSED, ${ratio.toFixed(2)}`}`;
}

/** Markdown: median (least..most) of each, and the ratio of the medians against its bar. */
export function table(rows: readonly Row[]): string {
  const lines = ["| what | unit | weft | docker 28 | bare | weft/docker | bar |", "|---|---|---|---|---|---|---|"];
  for (const row of rows) {
    const ratio = median(row.weft) / median(row.docker);
    const bars = [
      barOf(row, ratio, row.bar, ""),
      barOf(row, median(row.weft) / median(row.bare), row.bareBar, " of bare"),
    ];
    lines.push(
      `| ${row.name} | ${row.unit} | ${figure(row.weft)} | ${figure(row.docker)} | ${figure(row.bare ?? [])} | ${Number.isFinite(ratio) ? ratio.toFixed(2) : "-"} | ${bars.join("")} |`,
    );
  }
  return lines.join("\n");
}
