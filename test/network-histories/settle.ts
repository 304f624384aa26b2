// Waits for a site's swarm, and empties a site between histories.
import { setTimeout } from "node:timers/promises";
import { command, eventually, succeeds } from "../support/lab.ts";
import { type HostNumber, hostNumbers, hostPorts } from "./layout.ts";
import { isNodesOwn, readScene, type Service, workerOf } from "./scene.ts";
import type { Site } from "./site.ts";
import { removal } from "./steps/containers.ts";
import { ownNetworks } from "./steps/networks.ts";
import { activate, join } from "./steps/nodes.ts";

const settlingMs = 60_000;

interface Task {
  readonly ServiceID?: string;
  readonly DesiredState: string;
  readonly Status: { readonly State: string; readonly Err?: string };
}

/** Whether each service has its tasks, and no update is under way. */
export async function isSettled(site: Site): Promise<boolean> {
  const services = await site.api(1).get<Service[]>("/services");
  if (services.length === 0) return true;
  const tasks = await site.api(1).get<Task[]>("/tasks");
  return services.every(({ ID, Spec, UpdateStatus }) => {
    const wanted = tasks.filter(
      ({ ServiceID, DesiredState }) => ServiceID === ID && /running|ready/.test(DesiredState),
    );
    const isComplete = wanted.length === Spec.Mode.Replicated.Replicas;
    return isComplete && wanted.every(({ Status }) => Status.State === "running") && UpdateStatus?.State !== "updating";
  });
}

export const allRun = "all tasks run";

/** Waits for the services. @returns `allRun`, or else the states of their tasks. */
export async function settle(site: Site): Promise<string> {
  const deadline = performance.now() + settlingMs;
  while (performance.now() < deadline) {
    if (await isSettled(site)) return allRun;
    await setTimeout(50);
  }
  const tasks = await site.api(1).get<Task[]>("/tasks");
  return tasks.map(({ DesiredState, Status }) => `${Status.State} for ${DesiredState} ${Status.Err ?? ""}`).join(", ");
}

export async function clear(site: Site, patience: { readonly timeoutMs?: number } = {}): Promise<void> {
  const removeAll = async () => {
    const scene = await readScene(site);
    const worker = workerOf(scene.nodes);
    if (worker?.Spec.Availability !== "active") await (worker === undefined ? join : activate).run(site);
    for (const { ID } of scene.services) await site.api(1).send("DELETE", `/services/${ID}`);
    await Promise.all(scene.containers.filter(({ isTask }) => !isTask).map((one) => removal(one).run(site)));
    for (const { Id, host } of ownNetworks(scene)) await site.api(host).send("DELETE", `/networks/${Id}`);
    const members = scene.networks.flatMap(({ Containers }) => Object.keys(Containers ?? {}));
    const left = [scene.services, scene.containers, ownNetworks(scene), members.filter((id) => !isNodesOwn(id))];
    return left.every((list) => list.length === 0) && !(await holdsHostPorts(site));
  };
  await eventually(`${site.engine}'s site is empty`, removeAll, patience);
}

/** dockerd can keep a port of a start that has failed. It then leads to the next container with that address. */
async function holdsHostPorts(site: Site): Promise<boolean> {
  const filter = hostPorts.map((port) => `sport = :${port}`).join(" or ");
  const listOn = (host: HostNumber) =>
    succeeds("list the open ports", () => command(["ss", "-N", site.namespace(host), "-Hlntu", filter]));
  return (await Promise.all(hostNumbers.map(listOn))).some((list) => list !== "");
}
