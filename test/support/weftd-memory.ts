import { readFile, writeFile } from "node:fs/promises";
import { weftdIn } from "../../src/lib/base/weftd-process.ts";
import type { TestLab } from "./lab.ts";

/** Returns a function that gives the largest growth of weftd's memory since now, in MiB. */
export async function watchMemory(lab: TestLab, host: number): Promise<() => Promise<number>> {
  const directory = `/proc/${weftdIn(lab.host(host).pidFile)}`;
  const peakKiB = async () => Number(/^VmHWM:\s+(\d+)/m.exec(await readFile(`${directory}/status`, "utf8"))?.[1]);
  // This resets the peak.
  await writeFile(`${directory}/clear_refs`, "5");
  const before = await peakKiB();
  return async () => Math.round(((await peakKiB()) - before) / 1024);
}
