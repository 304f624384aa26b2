import { apartFromNotes } from "../../lib/problems/mod.ts";
import type {
  Check,
  DoctorReport,
  Finding,
  NetworkDoctorReport,
  Note,
  PathReport,
  ServiceDoctorReport,
} from "../../server/api/mod.ts";
import { describePartialCheck, findingTitle } from "../report-text/mod.ts";

/** The output of `weft doctor`. Pure. */
export function formatReport(report: DoctorReport, isAll: boolean): string {
  return formatFindings(report.findings) + formatSummary(report, isAll);
}

export function formatFindings(findings: readonly Finding[]): string {
  return textOf(findings.flatMap(formatFinding));
}

/** The part of a report that follows its findings. */
export function formatSummary(report: DoctorReport, isAll: boolean): string {
  const { node, tookMs, findings, notes = [], checks, nodes = [] } = report;
  const passed = checks.filter(({ outcome }) => outcome !== "untested").length;
  const unexamined = nodes.filter(({ state }) => state !== "examined");
  const lines = [...formatNotes(notes, isAll)];

  if (findings.length === 0) {
    const [partial, apart] = [describePartialCheck(report), apartFromNotes(notes.length)];
    if (nodes.length <= 1) lines.push(`${node}: no problem found in ${passed} checks${apart} (${tookMs} ms).`);
    else if (partial === undefined) lines.push(`No problem found on ${nodes.length} nodes${apart} (${tookMs} ms).`);
    else lines.push(`${partial}.`);
  }

  const ofNodes = [...Map.groupBy(unexamined, ({ detail }) => detail)].map(([detail, alike]): Check => {
    return { name: alike.map(({ name }) => name).join(", "), outcome: "untested", detail };
  });
  return withChecks(lines, [...ofNodes, ...checks], isAll);
}

/** The output of `weft doctor SERVICE`. Pure. */
export function formatService(report: ServiceDoctorReport, isAll: boolean): string {
  const { service, tookMs, findings, notes = [], checks, untried } = report;
  const lines = [...findings.flatMap(formatFinding), ...formatNotes(notes, isAll)];
  const count = (wanted: Check["outcome"]) => checks.filter(({ outcome }) => outcome === wanted).length;

  if (findings.length === 0) {
    const apart = apartFromNotes(notes.length);
    if (untried !== null) lines.push(`${service}: nothing found${apart}, but not all could be tested: ${untried}`);
    else if (count("untested") > 0) lines.push(`${service}: nothing found in ${count("ok")} checks${apart}.`);
    else lines.push(`${service}: no problem found in ${count("ok")} checks${apart} (${tookMs} ms).`);
  }
  return withChecks(lines, checks, isAll);
}

/** The output of `weft doctor NETWORK`. Pure. */
export function formatNetworkReport(report: NetworkDoctorReport, isAll: boolean): string {
  const { network, findings, notes = [], checks } = report;
  const lines = [...findings.flatMap(formatFinding), ...formatNotes(notes, isAll)];
  const hosts = checks.filter(({ outcome }) => outcome === "ok").map(({ name }) => name);
  if (findings.length === 0) {
    const where = hosts.length === 0 ? "no host has built it yet" : `no problem found on ${hosts.join(", ")}`;
    lines.push(`network ${network}: ${where}${apartFromNotes(notes.length)}.`);
  }
  return withChecks(lines, checks, isAll);
}

function withChecks(lines: readonly string[], checks: readonly Check[], isAll: boolean): string {
  const shown = checks.filter(({ outcome }) => isAll || outcome === "untested").map(formatCheck);
  return textOf(shown.length > 0 ? [...lines, "", ...shown] : lines);
}

function textOf(lines: readonly string[]): string {
  return lines.map((line) => `${line}\n`).join("");
}

/** The output of `weft doctor A B`. Pure. */
export function formatPath(report: PathReport, isAll: boolean): string {
  const { tookMs, findings, checks, untried, notes = [], callers = [] } = report;
  const apart = apartFromNotes(notes.length);
  const [first, ...rest] = findings;
  const way = wayOf(report);

  // Most untested checks do not apply to this path. A task that was left out may be the one that fails.
  const leftOut = checks.filter(({ name, outcome }) => aboutTasks.has(name) && outcome === "untested");
  const isPartlyTested = callers.some(({ outcome }) => outcome !== "untested");

  const lines: string[] = [];
  if (first !== undefined) lines.push(`${way}:`, ...formatFinding(first));
  else if (untried !== null && !isPartlyTested)
    lines.push(`${way}: nothing found${apart}, but no packets could be sent: ${untried}`);
  else if (leftOut.length > 0) lines.push(`${way}: nothing found${apart}, but not all tasks could be tested.`);
  else lines.push(`${way}: no problem found${apart}; checked in ${tookMs} ms.`);
  if (rest.length > 0) lines.push("", "Also seen:", ...rest.flatMap(formatFinding));
  lines.push(...formatNotes(notes, isAll));

  if (!isAll)
    return withChecks(
      lines,
      checks.filter((one) => leftOut.includes(one) || summaries.has(one.name)),
      true,
    );

  const ofCallers = callers.map(({ name, node, outcome, detail }) => ({
    name: `from ${name} (${node})`,
    outcome,
    detail,
  }));
  return withChecks(lines, [...checks, ...ofCallers], true);
}

const aboutTasks: ReadonlySet<string> = new Set(["other tasks", "callers"]);
/** These checks sum up all callers, and are shown also if they have passed. */
const summaries: ReadonlySet<string> = new Set(["callers", "pairs", "lookup", "connection"]);

function wayOf({ from, to }: PathReport): string {
  return `${from.name ?? from.container} (${from.node}) -> ${to.name ?? to.container} (${to.node})`;
}

export function formatFinding(finding: Finding): readonly string[] {
  return formatAs(finding.severity === "error" ? "ERROR" : "warning", finding);
}

const maxNotes = 10;

function formatNotes(notes: readonly Note[], isAll: boolean): readonly string[] {
  const shown = isAll ? notes : notes.slice(0, maxNotes);
  const more = shown.length < notes.length ? [`${notes.length - shown.length} more notes are listed with --all.`] : [];
  return [...shown.flatMap((note) => formatAs("note", note)), ...more];
}

function formatAs(label: string, found: Note): readonly string[] {
  const { code, evidence, remedy } = found;
  return [`${label}: ${findingTitle(found)}  [${code}]`, ...evidence.map((fact) => `  ${fact}`), `  -> ${remedy}`];
}

const words: Readonly<Record<Check["outcome"], string>> = { ok: "ok", problem: "PROBLEM", untested: "not tested" };

function formatCheck({ name, outcome, detail }: Check): string {
  return `${words[outcome].padEnd(10)}  ${name}: ${detail}`;
}
