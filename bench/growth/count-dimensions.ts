// The dimensions that no schema shows as a list: how many objects of each kind exist, counts, and mixtures of two.
import { nameOf } from "./api-fillers.ts";
import { type Dimension, type Trial, times } from "./model.ts";
import { create, type Kind, kinds, live, remove, untilNoContainers, untilTasksSettle, update } from "./objects.ts";

const clients = 4;
const overlaysPerService = 100;
const noReplicas = { Mode: { Replicated: { Replicas: 0 } } };

/** Calls `act` for each index below `count`, as several clients would. */
async function forEachIndex(count: number, act: (index: number) => Promise<unknown>): Promise<void> {
  const indexes = Array(count).keys();
  const client = async () => {
    for (const index of indexes) await act(index);
  };
  // A refusal must not leave requests under way.
  const outcomes = await Promise.allSettled(times(clients, client));
  for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
}

interface Population {
  readonly kind: Kind;
  readonly fieldsOf?: (index: number) => object;
  /** Replaces the removal of one after the other. */
  readonly removeAll?: (trial: Trial) => Promise<void>;
}

/** Many objects of a kind, and one more among them. */
function many(name: string, size: number, { kind, fieldsOf, removeAll }: Population): Dimension {
  const run = async (trial: Trial) => {
    const { host, step } = trial;
    const make = (index: number) =>
      create(host, kind, nameOf(index), { ...kind.base(nameOf(index)), ...fieldsOf?.(index) });
    const ids: string[] = [];
    try {
      await step("create all", () => forEachIndex(trial.size, async (index) => ids.push(await make(index))));
      await step("create and remove one", async () => remove(host, kind, await make(trial.size)));
      await step("list", () => host.call("GET", kind.list));
      await trial.observe();
    } finally {
      if (removeAll !== undefined) await removeAll(trial);
      else await step("remove all", () => forEachIndex(ids.length, (index) => remove(host, kind, ids[index] ?? "")));
    }
  };
  return { name: `number of ${name}`, size, run };
}

/** Prunes the overlays while services use them all, and again without those. */
async function pruneOverlays({ host, size, step }: Trial): Promise<void> {
  const groups = Map.groupBy(times(size, nameOf), (_, index) => Math.floor(index / overlaysPerService));
  const users: string[] = [];
  await step("use", async () => {
    for (const [index, names] of groups) {
      const Networks = names.map((Target) => ({ Target }));
      const body = { ...kinds.service.base(nameOf(index)), ...noReplicas, Networks };
      users.push(await create(host, kinds.service, nameOf(index), body));
    }
  });
  await step("prune in use", () => host.call("POST", "/networks/prune"));
  for (const id of users) await remove(host, kinds.service, id);
  await step("prune", () => host.call("POST", "/networks/prune"));
}

/** Each subscriber has a backlog when it leaves. */
async function leaveEvents({ host, size, step }: Trial): Promise<void> {
  const streams = await step("subscribe", () => Promise.all(times(size, () => host.open("GET", "/events"))));
  const container = await create(host, kinds.container, "subject", {
    ...kinds.container.base(),
    Labels: { filling: "x".repeat(1000) },
  });
  await step("publish", async () => {
    for (let index = 0; index < 1000; index++) {
      await host.call("POST", `/containers/${container}/rename?name=${nameOf(index)}`);
    }
  });
  await step("leave", async () => streams.map((stream) => stream.destroy()));
  await remove(host, kinds.container, container);
}

function udpPorts(count: number, fields: object = {}) {
  const ports = times(count, (i) => ({
    Protocol: "udp",
    TargetPort: 20_000 + i,
    PublishedPort: 20_000 + i,
    ...fields,
  }));
  return { EndpointSpec: { Ports: ports } };
}

/** A service with these fields, and one task. */
function serviceWith(name: string, size: number, fieldsOf: (size: number) => object): Dimension {
  const run = (trial: Trial) =>
    live(trial, kinds.service, { ...kinds.service.base("subject"), ...fieldsOf(trial.size) }, trial.observe);
  return { name, size, run };
}

async function addPort({ host, size, step }: Trial): Promise<void> {
  const body = { ...kinds.service.base("subject"), ...noReplicas, ...udpPorts(size) };
  const id = await step("create", () => create(host, kinds.service, "subject", body));
  await step("add a port", () => update(host, `/services/${id}`, (spec) => ({ ...spec, ...udpPorts(size + 1) })));
  await step("remove", () => remove(host, kinds.service, id));
}

async function runReplicas(trial: Trial, replicas: number, fields: object): Promise<void> {
  const { host, step } = trial;
  const body = { ...kinds.service.base("subject"), Mode: { Replicated: { Replicas: replicas } }, ...fields };
  const id = await step("create", async () => {
    const created = await create(host, kinds.service, "subject", body);
    await untilTasksSettle(host, created, replicas);
    return created;
  });
  await step("list", () => host.call("GET", "/tasks"));
  await trial.observe();
  await step("remove", async () => {
    await remove(host, kinds.service, id);
    await untilNoContainers(host);
  });
}

function unplaceable(variables: number) {
  const ContainerSpec = { Image: "toolbox", Env: times(variables, (i) => `NAME${i}=value`) };
  return { TaskTemplate: { ContainerSpec, Placement: { Constraints: ["node.labels.absent==true"] } } };
}

function routed(index: number) {
  return { ...noReplicas, Labels: { "com.docker.lb.hosts": `${nameOf(index)}.example`, "com.docker.lb.port": "80" } };
}

function withPolicy(index: number) {
  return { ...noReplicas, Labels: { "weft.allow.from": `${nameOf(index + 1)}:80` } };
}

async function runContainers(trial: Trial): Promise<void> {
  const { host, step } = trial;
  const ids: string[] = [];
  await step("run all", async () => {
    for (const name of times(trial.size, nameOf)) {
      ids.push(await create(host, kinds.container, name));
      await host.call("POST", `/containers/${name}/start`);
    }
  });
  await step("list", () => host.call("GET", kinds.container.list));
  await trial.observe();
  await step("remove all", async () => {
    for (const id of ids) await remove(host, kinds.container, id);
  });
}

async function tagImage(trial: Trial): Promise<void> {
  const { host, step } = trial;
  await step("create all", () =>
    forEachIndex(trial.size, (i) => host.call("POST", `/images/toolbox/tag?repo=${nameOf(i)}`)),
  );
  await step("list", () => host.call("GET", "/images/json"));
  await step("inspect", () => host.call("GET", "/images/toolbox/json"));
  await trial.observe();
  await step("remove all", () => forEachIndex(trial.size, (i) => host.call("DELETE", `/images/${nameOf(i)}`)));
}

/** `weft deploy` asks this before it changes anything. */
async function checkDeployment({ host, size, step }: Trial): Promise<void> {
  const services = times(size, (i) => ({ ...kinds.service.base(nameOf(i)), ...routed(i) }));
  await step("check", () => host.call("POST", "/weft/deploy/check", { removed: [], networks: [], services }));
}

export const countDimensions: readonly Dimension[] = [
  many("containers", 500, { kind: kinds.container }),
  many("overlays", 3000, { kind: kinds.overlay, removeAll: pruneOverlays }),
  many("volumes", 3000, { kind: kinds.volume }),
  many("services", 2000, { kind: kinds.service, fieldsOf: () => noReplicas }),
  many("routed services", 1000, { kind: kinds.service, fieldsOf: routed }),
  many("services with a policy", 1000, { kind: kinds.service, fieldsOf: withPolicy }),
  many("secrets", 2000, { kind: kinds.secret }),
  many("configs", 2000, { kind: kinds.config }),
  { name: "number of event subscribers", size: 500, run: leaveEvents },
  { name: "number of running tasks", size: 30, run: (trial) => runReplicas(trial, trial.size, udpPorts(1)) },
  {
    name: "number of pending tasks",
    size: 10_000,
    run: (trial) => runReplicas(trial, trial.size, unplaceable(0)),
  },
  {
    name: "variables of 300 pending tasks",
    size: 1000,
    run: (trial) => runReplicas(trial, 300, unplaceable(trial.size)),
  },
  { name: "number of running containers", size: 100, run: runContainers },
  { name: "number of an image's tags", size: 1000, run: tagImage },
  { name: "number of a deployment's services", size: 1000, run: checkDeployment },
  { name: "mesh ports without a task", size: 9000, run: addPort },
  { name: "mesh ports with ten tasks", size: 300, run: (trial) => runReplicas(trial, 10, udpPorts(trial.size)) },
  serviceWith("ports in host mode", 3000, (size) => udpPorts(size, { PublishMode: "host" })),
  serviceWith("mesh ports on loopback", 3000, (size) => ({
    ...udpPorts(size),
    Labels: { "weft.publish-on": times(size, (i) => `127.0.0.1:${20_000 + i}/udp`).join() },
  })),
  serviceWith("mesh ports with a policy", 3000, (size) => ({
    ...udpPorts(size),
    Labels: { "weft.allow.clients": "10.0.0.0/8" },
  })),
  serviceWith("automatic mesh ports", 2000, (size) => udpPorts(size, { PublishedPort: 0 })),
];
