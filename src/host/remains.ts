import { globSync, readFileSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import { cgroupParentOf, processesInCgroups } from "../base/cgroup.ts";
import { killWhile, processesMentioning } from "./process.ts";

export async function killMentioning(mention: string): Promise<void> {
  await killWhile(async () => (await processesMentioning(mention)).map(({ pid }) => pid));
}

/** Kills containers whose weftd and shim are gone. Only their cgroup shows which host they belong to. */
export async function killContainers(host: { readonly execRoot: string }): Promise<void> {
  await killWhile(async () => processesInCgroups(cgroupParentOf(host.execRoot)));
}

/** runc's directory with the state of all containers on this machine. A boot clears it. */
const runcDirectory = "/run/containerd/runc";

/** Removes runc's state of containers whose shims were killed. */
export function forgetContainers(host: { readonly execRoot: string }): void {
  for (const path of globSync(`${runcDirectory}/*/*/state.json`)) {
    if (rootfsIn(path)?.startsWith(`${host.execRoot}/`)) rmSync(dirname(path), { recursive: true, force: true });
  }
}

/** The root file system of a container; undefined if the container was removed meanwhile. */
function rootfsIn(path: string): string | undefined {
  try {
    return (JSON.parse(readFileSync(path, "utf8")) as { readonly config: { readonly rootfs: string } }).config.rootfs;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}
