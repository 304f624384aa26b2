import { checkHost } from "./check.ts";
import { gatherFacts } from "./host.ts";
import type { Finding } from "./parts.ts";
import type { TakeOverOptions } from "./take.ts";

export interface TakeOverReport {
  /** Whether `weft take-over` would go on. */
  readonly isPossible: boolean;
  readonly findings: readonly Finding[];
}

export async function checkTakeOver(
  { unlockKey }: Pick<TakeOverOptions, "unlockKey">,
  signal: AbortSignal,
): Promise<TakeOverReport> {
  const findings = await checkHost(await gatherFacts(unlockKey, signal), signal);
  return { isPossible: findings.every(({ kind }) => kind !== "stops"), findings };
}

const titles: readonly (readonly [Finding["kind"], string])[] = [
  ["stops", "Blocks the migration"],
  ["exposes", "Will lose its protection (needs --accept-exposure)"],
  ["stays", "Will not be migrated (needs --leave)"],
  ["differs", "Will be different"],
  ["comes", "Will be migrated"],
];

/** The report for a person. Pure. */
export function formatReport({ isPossible, findings }: TakeOverReport): string {
  const sections = titles.flatMap(([kind, title]) => {
    const rows = findings.filter((finding) => finding.kind === kind);
    return rows.length === 0 ? [] : [`${title}:\n${rows.map(({ about, text }) => `  ${about}: ${text}\n`).join("")}`];
  });
  const end = isPossible
    ? "Nothing was changed. Take the host over with 'weft take-over'.\n"
    : "Nothing was changed.\n";
  return [...sections, end].join("\n");
}
