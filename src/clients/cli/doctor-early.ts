// Measuring calls takes two seconds. A person who watches gets the results of all other checks before that.
import { allVisible } from "../../lib/base/foreign-text.ts";
import type { DoctorReport, Note } from "../../server/api/mod.ts";
import { formatFindings, formatSummary } from "./doctor-report.ts";
import { StatusLine } from "./status-line.ts";

interface EarlyRequest {
  /** Makes all checks without measuring. */
  readonly examineKnown: () => Promise<DoctorReport>;
  readonly examineCalls: (check: string) => Promise<DoctorReport>;
  readonly terminal: ConstructorParameters<typeof StatusLine>[0];
  readonly isAll: boolean;
}

const callsCheck = "calls";

/** Prints the doctor's report in two parts. @returns the whole report. */
export async function printEarly({ examineKnown, examineCalls, terminal, isAll }: EarlyRequest): Promise<DoctorReport> {
  const measuring = examineCalls(callsCheck);
  // It is awaited below, unless the other request fails first.
  measuring.catch(() => {});

  const known = withoutCalls(await examineKnown());
  terminal.write(formatFindings(allVisible(known.findings)));

  const status = new StatusLine(terminal);
  status.show(known.findings.length === 0 ? "No problem so far. Measuring calls..." : "Measuring calls...");
  const measured = await measuring.finally(() => status[Symbol.dispose]());

  const whole = {
    ...known,
    tookMs: Math.max(known.tookMs, measured.tookMs),
    findings: [...known.findings, ...measured.findings],
    notes: [...(known.notes ?? []), ...(measured.notes ?? [])],
    checks: [...known.checks, ...measured.checks],
  };
  terminal.write(formatFindings(allVisible(measured.findings)) + formatSummary(allVisible(whole), isAll));
  return whole;
}

/** The measurement reports these again, and may judge them differently. */
function withoutCalls(report: DoctorReport): DoctorReport {
  const isOther = ({ calls }: Note) => calls === undefined;
  return {
    ...report,
    findings: report.findings.filter(isOther),
    notes: (report.notes ?? []).filter(isOther),
    checks: report.checks.filter(({ name }) => name !== callsCheck),
  };
}
