// Takes each kind of object through its life with Docker's API: create, update, list, inspect and remove.
import { setTimeout as sleep } from "node:timers/promises";
import { Refusal, type Trial } from "./model.ts";
import type { ProbedHost } from "./probed-host.ts";

/** The paths of one kind of object, and the smallest body that makes one. */
export interface Kind {
  readonly collection: string;
  readonly list: string;
  readonly base: (name: string) => object;
}

const command = ["sleep", "1d"];

function swarmKind(collection: string, fields: object): Kind {
  return { collection, list: collection, base: (Name) => ({ Name, ...fields }) };
}

export const kinds = {
  container: {
    collection: "/containers",
    list: "/containers/json?all=1",
    base: () => ({ Image: "toolbox", Cmd: command }),
  },
  service: swarmKind("/services", {
    TaskTemplate: {
      ContainerSpec: { Image: "toolbox", Command: ["sh", "-c", "exec sleep 1d"], StopGracePeriod: 0 },
      RestartPolicy: { Condition: "none" },
    },
  }),
  network: swarmKind("/networks", {}),
  overlay: swarmKind("/networks", { Driver: "overlay" }),
  volume: swarmKind("/volumes", {}),
  secret: swarmKind("/secrets", { Data: "eA==" }),
  config: swarmKind("/configs", { Data: "eA==" }),
} as const satisfies Record<string, Kind>;

/** Resolves to the object's id, or its name if it has none. */
export async function create(host: ProbedHost, kind: Kind, name: string, body = kind.base(name)): Promise<string> {
  const made = await host.call<{ Id?: string; ID?: string }>("POST", `${kind.collection}/create?name=${name}`, body);
  return made.Id ?? made.ID ?? name;
}

/** A network or secret stays in use for a moment after its service has gone. */
export async function remove(host: ProbedHost, kind: Kind, id: string): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await host.call("DELETE", `${kind.collection}/${id}?force=1&v=1`);
    } catch (error) {
      if (!(error instanceof Refusal) || attempt === 50) throw error;
      await sleep(200);
    }
  }
}

/** Changes an object of the swarm. */
export async function update(host: ProbedHost, path: string, change: (spec: Spec) => object): Promise<void> {
  const { Spec, Version } = await host.call<{ Spec: Spec; Version: { Index: number } }>("GET", path);
  await host.call("POST", `${path}/update?version=${Version.Index}`, change(Spec));
}

interface Spec {
  readonly Labels?: object;
}

/** A map that is at its limit cannot grow, so this changes a label that the filler has made, if there is one. */
function withLabel(spec: Spec): Spec {
  return { ...spec, Labels: { ...spec.Labels, key0: "changed" } };
}

/** Waits until so many of a service's tasks run, or have got as far as they can. Resolves to the first error. */
export async function untilTasksSettle(host: ProbedHost, serviceId: string, count = 1): Promise<string | undefined> {
  const filters = encodeURIComponent(JSON.stringify({ service: [serviceId] }));
  // Each look lists all tasks, which counts towards the step.
  for (let pauseMs = 100; ; pauseMs = Math.min(2 * pauseMs, Math.max(500, 2 * count))) {
    await sleep(pauseMs);
    const tasks = await host.call<{ Status: { State: string; Err?: string } }[]>("GET", `/tasks?filters=${filters}`);
    const settled = tasks.filter(({ Status }) => ["running", "complete"].includes(Status.State) || Status.Err);
    if (settled.length >= count) return settled.find(({ Status }) => Status.Err)?.Status.Err;
  }
}

export async function untilNoContainers(host: ProbedHost): Promise<void> {
  for (let pauseMs = 100; ; pauseMs = Math.min(2 * pauseMs, 2000)) {
    const { Containers } = await host.call<{ Containers: number }>("GET", "/info");
    if (Containers === 0) return;
    await sleep(pauseMs);
  }
}

/** Creates an object, and waits for the task if it is a service. */
export async function establish(trial: Trial, kind: Kind, name: string, body: object): Promise<string> {
  const id = await create(trial.host, kind, name, body);
  const failure = kind === kinds.service ? await untilTasksSettle(trial.host, id) : undefined;
  if (failure !== undefined) trial.tolerate(new Refusal(`its task: ${failure.slice(0, 200)}`));
  return id;
}

/** One object with this body, from its creation to its removal. `look` is called while it exists. */
export async function live(trial: Trial, kind: Kind, body: object, look: () => Promise<void>): Promise<void> {
  const { host, step } = trial;
  const id = await step("create", () => establish(trial, kind, "subject", body));
  const path = `${kind.collection}/${id}`;
  try {
    if (kind === kinds.container) {
      await step("start", () => host.call("POST", `${path}/start`).catch(trial.tolerate));
      await step("update", () => host.call("POST", `${path}/update`, { RestartPolicy: { Name: "no" } }));
    }
    const updatable: readonly Kind[] = [kinds.service, kinds.secret, kinds.config];
    if (updatable.includes(kind)) await step("update", () => update(host, path, withLabel));
    await step("list", () => host.call("GET", kind.list));
    await step("inspect", () => host.call("GET", kind === kinds.container ? `${path}/json` : path));
    await look();
  } finally {
    await step("remove", async () => {
      await remove(host, kind, id);
      if (kind === kinds.service) await untilNoContainers(host);
    });
  }
}
