import { existsSync, globSync, readFileSync, rmSync } from "node:fs";
import { rm } from "node:fs/promises";
import { dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { cgroupParentOf, processesInCgroups } from "../base/cgroup.ts";
import { messageOf } from "../base/errors.ts";
import { type LabHost, namespacePath } from "./model.ts";
import { mountsBelow, processesInNamespace, processesMentioning, run, signalQuietly } from "./process.ts";

/**
 * This file removes everything that a weftd has on this machine besides its files: processes, mounts, links and
 * namespaces.
 */

export async function killMentioning(mention: string): Promise<void> {
  await killWhile(async () => (await processesMentioning(mention)).map(({ pid }) => pid));
}

/** Kills containers whose weftd and shim are gone. Only their cgroup shows which host they belong to. */
export async function killContainers(host: Pick<LabHost, "execRoot">): Promise<void> {
  await killWhile(async () => processesInCgroups(cgroupParentOf(host.execRoot)));
}

/** runc's directory with the state of all containers on this machine. A boot clears it. */
const runcDirectory = "/run/containerd/runc";

/** Removes runc's state of containers whose shims were killed. */
export function forgetContainers(host: Pick<LabHost, "execRoot">): void {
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

/**
 * Kills every process of a host as a power cut does: all are stopped before the first one is killed, so that none can
 * react to another's end.
 */
export async function killAllOf(host: LabHost): Promise<void> {
  const directory = `${host.execRoot}/`;
  const look = async () => [
    ...new Set([
      ...(await processesMentioning(directory)).map(({ pid }) => pid),
      ...(await processesInNamespace(namespacePath(host.namespace))),
      ...processesInCgroups(cgroupParentOf(host.execRoot)),
    ]),
  ];
  const stopped = new Set<number>();
  // The search is repeated, because a process that was not stopped yet may have started another.
  for (let found = await look(); found.some((pid) => !stopped.has(pid)); found = await look()) {
    for (const pid of found) signalQuietly(pid, "SIGSTOP");
    for (const pid of found) stopped.add(pid);
  }
  await killWhile(look);
}

async function killWhile(look: () => Promise<readonly number[]>): Promise<void> {
  for (let round = 0; round < 50; round++) {
    const found = await look();
    if (found.length === 0) return;
    for (const pid of found) signalQuietly(pid, "SIGKILL");
    await sleep(50);
  }
}

/**
 * Unmounts everything below a directory. Mounts may be stacked or repeated, so this looks again until nothing changes.
 */
export async function unmountBelow(directory: string): Promise<void> {
  let before = Number.POSITIVE_INFINITY;
  for (;;) {
    const points = await mountsBelow(directory);
    if (points.length === 0) return;
    if (points.length >= before) throw new Error(`cannot unmount ${points.join(", ")}`);
    before = points.length;
    for (const point of new Set(points)) await run(["umount", "-l", point]).catch(ifNotMounted);
  }
}

/** Ignores the error of a mount that is already gone, because it was a copy of another one. */
function ifNotMounted(error: unknown): void {
  if (!/not mounted/.test(messageOf(error))) throw error;
}

/** Removes a namespace with its processes, links and rules. */
export async function removeNamespace(name: string): Promise<void> {
  const path = namespacePath(name);
  if (!existsSync(path)) return;
  for (const pid of await processesInNamespace(path)) signalQuietly(pid, "SIGKILL");
  await unmountBelow(path);
  await rm(path, { force: true });
}

/**
 * Removes a link if it is there. One end of a cable may vanish with the other end's namespace at any moment, also after
 * `ip` has found it.
 */
export async function removeLink(name: string, namespace?: string): Promise<void> {
  const inside = namespace === undefined ? [] : ["-netns", namespace];
  await run(["ip", ...inside, "link", "delete", "dev", name]).catch((error: unknown) => {
    if (!/Cannot find device|No such device/.test(messageOf(error))) throw error;
  });
}
