// Reads the state of a lab, and brings the lab back to an earlier one.
import { existsSync, globSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { setTimeout as sleep } from "node:timers/promises";
import { killWhile, processesInNamespace } from "../../src/clients/host/mod.ts";
import type { LabHost } from "../../src/clients/lab/mod.ts";
import { weftdIn } from "../../src/lib/base/weftd-process.ts";
import { callDocker } from "../support/call-docker.ts";
import { eventually, type TestLab } from "../support/lab.ts";
import { daemonProcessesOf } from "./cpu-time.ts";
import { readKernel } from "./kernel.ts";
import { get, listObjects, removeObject } from "./objects.ts";

export interface LabState {
  /** weftd's pid, the API's objects, their stored records, and containerd's tasks. */
  readonly records: readonly string[];
  readonly kernel: readonly string[];
  /** No removal of objects undoes these: the specs of the swarm and its nodes, features' records, and IP forwarding. */
  readonly settings: readonly string[];
}

export interface SharedLab extends TestLab {
  readonly isSwarm: boolean;
}

/** The keys of the stored records that go with the API's objects. */
const objectKeys = /^(container|endpoint|network|volume|swarm\/(service|task|network|secret|config|node))\//;

/** The keys of freed addresses that are not given out again yet. They end by themselves, or give way to later ones. */
const expiringKeys = /^(lease|swarm\/resting)\//;

/** Reads the state of a new lab, once the hosts have set up what they learn from each other. */
export async function readFirstState(lab: SharedLab): Promise<LabState> {
  const read = async () => ({
    records: await readRecords(lab),
    kernel: await readKernel(lab.lab, lab.hosts),
    settings: await readSettings(lab),
  });
  if (!lab.isSwarm) return await read();

  for (const host of lab.hosts) {
    await eventually(`${host.hostname} knows all hosts of the ingress network`, async () => {
      const { body } = await callDocker(host, "GET", "/networks/ingress");
      return (body as { Peers?: readonly unknown[] } | undefined)?.Peers?.length === lab.hosts.length;
    });
  }
  let last = await read();
  return await eventually("the new swarm is at rest", async () => {
    const before = last;
    await sleep(500);
    last = await read();
    return differences(Object.values(before).flat(), Object.values(last).flat()).length === 0 && last;
  });
}

export type Outcome =
  | { readonly kind: "as-at-first" }
  | { readonly kind: "reconfigured" | "leaks"; readonly differences: readonly string[] };

/** Removes what a test has added, and waits until the lab is in its first state. */
export async function restore(lab: SharedLab, first: LabState, timeoutMs: number): Promise<Outcome> {
  await killTestProcesses(lab);

  const end = performance.now() + timeoutMs;
  for (let pauseMs = 100; ; pauseMs = Math.min(1.5 * pauseMs, 2000)) {
    await removeAdditions(lab, first);
    const isLast = performance.now() > end;

    // The kernel costs more to read, and follows the records.
    const leaks = differences(first.records, await readRecords(lab));
    if (leaks.length === 0 || isLast) {
      const changes = differences(first.settings, await readSettings(lab));
      if (changes.length > 0) return { kind: "reconfigured", differences: changes };

      leaks.push(...differences(first.kernel, await readKernel(lab.lab, lab.hosts)));
      if (leaks.length === 0) return { kind: "as-at-first" };
      if (isLast) return { kind: "leaks", differences: leaks };
    }
    await sleep(pauseMs);
  }
}

/** Kills the servers and clients that a test has started in the namespaces of the hosts and the switch. */
async function killTestProcesses({ lab, hosts }: SharedLab): Promise<void> {
  const namespaces = [lab.switchNamespace, ...hosts.map(({ namespace }) => namespace)];
  await killWhile(async () => {
    const before = await daemonProcessesOf(lab);
    const inside = await Promise.all(namespaces.map((name) => processesInNamespace(`/run/netns/${name}`)));
    const daemons = new Set([...before, ...(await daemonProcessesOf(lab))].map(({ pid }) => pid));
    return inside.flat().filter((pid) => !daemons.has(pid) && pid !== process.pid);
  });
}

async function removeAdditions(lab: SharedLab, first: LabState): Promise<void> {
  for (const host of lab.hosts) {
    const added = (await objectsOf(lab, host)).filter((path) => !first.records.includes(`${host.hostname} ${path}`));
    for (const path of added) await removeObject(host, path);
    await callDocker(host, "POST", "/build/prune?all=1");
  }
}

function objectsOf({ isSwarm }: SharedLab, host: LabHost): Promise<readonly string[]> {
  return listObjects(host, { isManager: isSwarm && host.number === 1 });
}

async function readRecords(lab: SharedLab): Promise<readonly string[]> {
  const lines: string[] = [];
  for (const host of lab.hosts) {
    const tasks = globSync("*/*", { cwd: `${host.execRoot}/containerd/io.containerd.runtime.v2.task` });
    const found = [
      `weftd has the pid ${weftdIn(host.pidFile)}`,
      ...(await objectsOf(lab, host)),
      ...storedKeys(host).flatMap((key) => (objectKeys.test(key) ? `record ${key}` : [])),
      ...tasks.map((task) => `task of containerd ${task}`),
    ];
    lines.push(...found.map((line) => `${host.hostname} ${line}`));
  }
  return lines;
}

async function readSettings(lab: SharedLab): Promise<readonly string[]> {
  const records = lab.hosts.flatMap((host) => {
    const keys = storedKeys(host).filter((key) => !objectKeys.test(key) && !expiringKeys.test(key));
    const forwarding = globSync("forwarding-*.json", { cwd: host.execRoot });
    return [...keys, ...forwarding].map((name) => `${host.hostname} record ${name}`);
  });
  if (!lab.isSwarm) return records;

  const swarm = await get<{ Spec: object }>(lab.host(1), "/swarm");
  const nodes = await get<{ ID: string; Spec: object }[]>(lab.host(1), "/nodes");
  return [
    ...records,
    `swarm ${JSON.stringify(swarm.Spec)}`,
    ...nodes.map(({ ID, Spec }) => `node ${ID} ${JSON.stringify(Spec)}`),
  ];
}

function storedKeys({ dataRoot }: LabHost): readonly string[] {
  return [`${dataRoot}/weft/weft.db`, `${dataRoot}/swarm/swarm.db`].filter(existsSync).flatMap((path) => {
    using database = new DatabaseSync(path, { readOnly: true, timeout: 10_000 });
    return database
      .prepare("SELECT key FROM entries")
      .all()
      .map(({ key }) => String(key));
  });
}

/** The lines that were added, with `+`, and those that were removed, with `-`. */
function differences(before: readonly string[], after: readonly string[]): string[] {
  const [old, current] = [new Set(before), new Set(after)];
  return [
    ...Array.from(current.difference(old), (line) => `+ ${line}`),
    ...Array.from(old.difference(current), (line) => `- ${line}`),
  ];
}
