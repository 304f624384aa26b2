import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { messageOf } from "../../lib/base/errors.ts";
import { signalQuietly } from "../../lib/base/process-group.ts";
import { weftdIn } from "../../lib/base/weftd-process.ts";
import { findLeftovers, killWhile, processesInNamespace, run, unmountBelow } from "../host/mod.ts";
import { type LabHost, namespacePath } from "./model.ts";

/**
 * This file removes everything that a weftd has on this machine besides its files: processes, mounts, links and
 * namespaces.
 */

/**
 * Kills every process of a host as a power cut does: all are stopped before the first one is killed, so that none can
 * react to another's end.
 */
export async function killAllOf(host: LabHost): Promise<void> {
  await stopAllOf(host);
  await killWhile(() => processesOf(host));
}

/** Stops every process of a host with SIGSTOP. @returns their ids. */
export async function stopAllOf(host: LabHost): Promise<ReadonlySet<number>> {
  const find = () => processesOf(host);
  const stopped = new Set<number>();
  // The search is repeated, because a process that was not stopped yet may have started another.
  for (let found = await find(); found.some((pid) => !stopped.has(pid)); found = await find()) {
    for (const pid of found) signalQuietly(pid, "SIGSTOP");
    for (const pid of found) stopped.add(pid);
  }
  return stopped;
}

async function processesOf(host: LabHost): Promise<readonly number[]> {
  return [
    ...new Set([
      ...(await processesInNamespace(namespacePath(host.namespace))),
      ...(await findLeftovers(host)),
      ...[weftdIn(host.pidFile)].filter((pid) => pid !== undefined),
    ]),
  ];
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
