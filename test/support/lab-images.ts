// Importing the image toolbox takes a third of a lab's start. So a run of tests imports it once, and each host of a lab
// begins with a copy of what containerd has stored.
import { mkdir, rm } from "node:fs/promises";
import { run, stopProcess } from "../../src/clients/host/mod.ts";
import { type Lab, type LabHost, labDown, labHost, labUp, openLabPaths } from "../../src/clients/lab/mod.ts";
import { weftdIn } from "../../src/lib/base/weftd-process.ts";
import { sealKey } from "../../src/lib/store/mod.ts";

/** This variable names the directory that is copied. Without it, a lab imports the image. */
export const imagesVariable = "WEFT_LAB_IMAGES";

/** Makes `directory` and names it in the environment, until the result is disposed of. */
export async function keepImages(directory: string): Promise<AsyncDisposable> {
  const lab = openLabPaths({ ...process.env, WEFT_LAB: `wimg${process.pid}` });
  try {
    await labUp(lab, 1, () => {}, new AbortController().signal);
    const { pidFile, dataRoot } = labHost(lab, 1);
    // containerd ends with weftd, so that its databases are whole.
    await stopProcess(weftdIn(pidFile) as number, 60_000);
    await run(["cp", "-aT", `${dataRoot}/containerd`, directory]);
  } finally {
    await labDown(lab, () => {});
  }
  process.env[imagesVariable] = directory;
  return { [Symbol.asyncDispose]: () => rm(directory, { recursive: true, force: true }) };
}

/** Puts the images into the empty data roots of a lab's first `count` hosts. */
export async function copyImages(lab: Lab, count: number): Promise<void> {
  for (let number = 1; number <= count; number++) await copyImagesTo(labHost(lab, number));
}

export async function copyImagesTo({ dataRoot }: LabHost): Promise<void> {
  const directory = process.env[imagesVariable];
  if (directory === undefined) return;
  await mkdir(`${dataRoot}/weft`, { recursive: true, mode: 0o700 });
  // weftd knows its own data root by this key.
  await sealKey(`${dataRoot}/weft/seal.key`);
  await run(["cp", "-aT", directory, `${dataRoot}/containerd`]);
}
