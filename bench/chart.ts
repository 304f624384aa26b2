// Draws beside-docker.svg from the table in README.md: node bench/chart.ts. It needs gnuplot.
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";

const page = readFileSync(new URL("README.md", import.meta.url), "utf8");
const rows = /^\| measurement .*\n.*\n((?:\|.*\n)+)/m.exec(page)?.[1]?.trim().split("\n");
if (rows === undefined) throw new SyntaxError('bench/README.md has no table whose first column is "measurement"');

/** Returns a row's name, how many times better Weft is, and the bar's label. A row without a ratio is a heading. */
function toData(row: string): string {
  const [, name, unit = "", , , ratio = ""] = row.split("|").map((cell) => cell.replace(/[*`"]/g, "").trim());
  if (unit === "") return `"{/:Bold ${name}}" NaN ""`;
  if (!(Number(ratio) > 0)) throw new SyntaxError(`The ratio of "${name}" is "${ratio}", expected a positive number`);
  const gain = unit.includes("↑") ? Number(ratio) : 1 / Number(ratio);
  const factor = Math.max(gain, 1 / gain);
  const rounded = factor.toPrecision(factor < 1.15 ? 3 : 2);
  return `"${name}" ${gain} "${gain === 1 ? "equal" : `${Number(rounded)}× ${gain > 1 ? "better" : "worse"}`}"`;
}

// The background is opaque, so that the text is legible on dark pages too. Long bars are cut, and their labels tell the value.
const script = `$rows << END
${rows.map(toData).join("\n")}
END
set terminal svg size 860,${rows.length * 19 + 80} font "Arial,12" background "white"
set title "Weft compared with Docker 28 (log scale; bars end at 8×)"
set logscale x; set xrange [0.25:16]; set yrange [${rows.length}:-1]; set lmargin at screen 0.42
set xtics ("4× worse" 0.25, "2× worse" 0.5, "1" 1, "2× better" 2, "4× better" 4, "8× better" 8) scale 0
set ytics scale 0; set grid xtics linetype 1 linecolor "#e4e4e4"; set border 0; unset key
set arrow from 1, graph 0 to 1, graph 1 nohead front
tip(x) = x > 8 ? 8 : x
plot $rows using 2:0:(1):(tip($2)):($0-0.35):($0+0.35):($2 > 1 ? 0x0072b2 : 0xd55e00) \\
    with boxxyerror linecolor rgb variable fillstyle solid noborder, \\
  $rows using (1):0:ytic(1) with dots linecolor "black", \\
  $rows using ($2 >= 1 ? tip($2) : NaN):0:3 with labels left offset 0.5,0, \\
  $rows using ($2 < 1 ? $2 : NaN):0:3 with labels right offset -0.5,0
`;
writeFileSync(new URL("beside-docker.svg", import.meta.url), execFileSync("gnuplot", { input: script }));
