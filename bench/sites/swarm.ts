// The steps that both engines share.

import type { LabHost } from "../../src/clients/lab/mod.ts";
import type { Kernel } from "../../src/core/kernel/mod.ts";
import type { TestLab } from "../../test/support/lab.ts";
import { must } from "../engines.ts";
import { timed } from "../measure.ts";

export interface Run {
  readonly sites: readonly string[];
  readonly managers: number;
  readonly kernel: Kernel;
  readonly print: (line: string) => void;
}

/** In milliseconds, each until all hosts serve all sites. */
export interface Times {
  /** For all sites but the first, which is visited meanwhile. */
  readonly createMs: number;
  readonly rebootMs: number;
}

/** Cuts the power of all hosts. @returns the milliseconds from their start until the sites answer. */
export async function measureReboot(
  lab: TestLab,
  { boot, untilServed }: { boot(host: LabHost): Promise<void>; untilServed(): Promise<void> },
): Promise<number> {
  await Promise.all(lab.hosts.map(({ number }) => lab.powerOff(number)));
  await must(["sync", "--file-system", lab.lab.dataDirectory]);
  return await timed(() => Promise.all(lab.hosts.map(boot)).then(untilServed));
}

export function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}
