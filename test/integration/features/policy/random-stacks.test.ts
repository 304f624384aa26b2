// Whatever worked during an audit works after `suggest --apply`, also when every task was replaced, moved and scaled, and
// nothing else does. The oracle is the list of calls that the test has made.
import assert from "node:assert/strict";
import type { Socket } from "node:net";
import { test } from "node:test";
import type { Kernel } from "../../../../src/core/kernel/mod.ts";
import { seedsOf } from "../../../../src/lib/base/testing-search.ts";
import { formSwarm } from "../../../support/app-image.ts";
import { weftOk } from "../../../support/edge.ts";
import { requestFrom } from "../../../support/http-routing.ts";
import { eventually, type TestLab, withLab } from "../../../support/lab.ts";
import { deploy, openOutside, outsideDns, rulesOf, suggest, untilCompleted } from "../../../support/lock-down.ts";
import { connect, echoes, lookUp, reaches, receives, serve } from "../../../support/policy-world.ts";
import { type Call, outsideNames, ports, type RandomStack, randomStack } from "../../../support/random-stack.ts";

const seeds = seedsOf({ sample: 1, round: 2 });
const portNumbers = ports.map(({ port }) => port);
/** Outside servers have other addresses after the audit. */
const outsideServers = (round: 1 | 2) =>
  outsideNames.map((service, index) => ({ service, address: `203.0.113.${round}${index}` }));

interface Task {
  readonly service: string;
  readonly path: string;
  readonly address: string;
}

interface Trial extends RandomStack {
  readonly lab: TestLab;
  readonly kernel: Kernel;
  readonly stack: string;
  /** Holds servers and connections. */
  readonly open: DisposableStack;
}

function stackFile({ stack, services, routed, calls }: Trial): object {
  const common = { image: "toolbox", dns: [outsideDns], stop_signal: "SIGKILL" };
  const route = { "com.docker.lb.hosts": `${stack}.test`, "com.docker.lb.port": "80" };
  const servers = services.map(({ name, host, endpointMode }) => {
    const deployment = {
      endpoint_mode: endpointMode,
      placement: { constraints: [`node.hostname==host${host}`] },
      update_config: { parallelism: 0, monitor: "100ms" },
      labels: name === routed ? route : {},
    };
    return [name, { ...common, command: ["httpd", "-f", "-h", "/etc"], deploy: deployment }];
  });
  const steps = calls
    .filter(({ kind }) => kind === "job")
    .map(({ to, port }) => `nc ${to} ${port} </dev/null | grep hello`);
  const job = {
    ...common,
    // The first run comes before the servers are there.
    command: ["sh", "-ec", `[ "$$RUN" ] || exit 0; ${steps.join("; ")}`],
    deploy: { mode: "replicated-job", restart_policy: { condition: "none" } },
  };
  return { ...Object.fromEntries(servers), job };
}

/** Waits until exactly so many tasks run, none of them a former one, and starts servers in them. */
async function serveTasks(
  trial: Trial,
  { count, former }: { readonly count: number; readonly former: readonly Task[] },
) {
  const { lab, kernel, stack, open } = trial;
  const format = `{{index .Config.Labels "com.docker.swarm.service.name"}} {{.NetworkSettings.SandboxKey}} {{.NetworkSettings.Networks.${stack}_default.IPAddress}}`;
  const tasksOn = async (host: number): Promise<readonly Task[]> => {
    const ids = await lab.ok(host, "ps", "-q", "--filter", `name=${stack}_`);
    const { stdout } = await lab.docker(host, "inspect", "-f", format, ...ids.split("\n"));
    return [...stdout.matchAll(/_(\w+) (\S+) (\S+)/g)].map(([, service = "", path = "", address = ""]) => ({
      service,
      path,
      address,
    }));
  };
  const tasks = await eventually(
    `${count} new tasks run`,
    async () => {
      const found = [...(await tasksOn(1)), ...(await tasksOn(2))];
      return found.length === count && !found.some(({ path }) => former.some((one) => one.path === path)) && found;
    },
    { timeoutMs: 180_000 },
  );
  for (const [service, own] of Map.groupBy(tasks, (task) => task.service)) {
    const addresses = own
      .map(({ address }) => address)
      .sort()
      .join();
    for (const task of tasks) {
      const isKnown = async () =>
        (await lookUp(kernel, task, `tasks.${stack}_${service}`))?.toSorted().join() === addresses;
      await eventually(`${task.service} knows the tasks of ${service}`, isKnown);
    }
  }
  const servers = await Promise.all(
    tasks.map((task) => serve(kernel, task, { ports: portNumbers, addresses: [task.address] })),
  );
  for (const server of servers) open.use(server);
  return { tasks, accepted: () => servers.flatMap(({ accepted }) => accepted) };
}

async function resolve(kernel: Kernel, task: Task, name: string): Promise<string> {
  const [address] = (await lookUp(kernel, task, name)) ?? [];
  return address ?? assert.fail(`${task.service} cannot resolve ${name}`);
}

async function runJobAndRoute({ lab, stack }: Trial, run: number): Promise<void> {
  await lab.ok(1, "service", "update", "-d", "--env-add", `RUN=${run}`, `${stack}_job`);
  await untilCompleted(lab, `${stack}_job`, run);
  for (const { address } of lab.hosts) {
    const isServed = async () =>
      (await requestFrom(lab, `http://${address}/hostname`, `${stack}.test`)).endsWith("200");
    await eventually("the route answers", isServed);
  }
}

/** Makes the traffic before and during the audit. Returns the connections that are older than the audit. */
async function audit(
  trial: Trial,
  { tasks, accepted }: Awaited<ReturnType<typeof serveTasks>>,
): Promise<readonly Socket[]> {
  const { lab, kernel, stack, calls, lookups, open } = trial;
  const taskOf = (name: string) => tasks.find(({ service }) => service === name) ?? assert.fail(`no task of ${name}`);
  const cached = new Map<Call, string>();
  const older = new Map<Call, Socket>();
  for (const call of calls.filter(({ kind }) => kind !== "new" && kind !== "job")) {
    const address = await resolve(kernel, taskOf(call.from), call.to);
    if (call.kind === "cached") cached.set(call, address);
    else {
      const socket = await eventually("a connection", () => connect(kernel, taskOf(call.from), address, call.port));
      older.set(
        call,
        open.adopt(socket, () => socket.destroy()),
      );
    }
  }
  for (const { from, name, isEarly } of lookups) if (isEarly) await resolve(kernel, taskOf(from), name);

  await weftOk(lab, "policy", "audit", stack);
  for (const { from, name, isEarly } of lookups) if (!isEarly) await resolve(kernel, taskOf(from), name);
  for (const [{ kind }, socket] of older) {
    if (kind !== "stream") continue;
    accepted()
      .find(({ remotePort }) => remotePort === socket.localPort)
      ?.write("event");
    assert.ok(await receives(socket));
  }
  for (const call of calls.filter(({ kind }) => kind === "new" || kind === "cached")) {
    const address = cached.get(call) ?? (await resolve(kernel, taskOf(call.from), call.to));
    assert.ok(await reaches(kernel, taskOf(call.from), { ...call, address }), JSON.stringify(call));
  }
  await runJobAndRoute(trial, 2);
  return [...older.values()];
}

/** Gives every service two new tasks, and adds one from outside the stack, which may get the addresses of former tasks. */
async function replaceTasks({ lab, stack, services }: Trial): Promise<void> {
  for (const { name, host } of services) {
    const changes = ["--force", "--replicas", "2", "--constraint-rm", `node.hostname==host${host}`];
    await lab.ok(1, "service", "update", "-d", ...changes, `${stack}_${name}`);
  }
  const options = ["--name", `${stack}_other`, "--replicas", "2", "--network", `${stack}_default`, "--dns", outsideDns];
  await lab.ok(1, "service", "create", "-d", "--no-resolve-image", "--init", ...options, "toolbox", "sleep", "9999");
}

/** Repeats a task's traffic by name, and then tries every port of every other task and outside server. */
async function probeFrom({ kernel, calls, lookups }: Trial, task: Task, tasks: readonly Task[]) {
  const own = calls.filter(({ from }) => from === task.service);
  const results: { readonly probe: string; readonly passes: boolean; readonly expected: boolean }[] = [];
  for (const call of own) {
    const passes = await reaches(kernel, task, { ...call, address: await resolve(kernel, task, call.to) });
    results.push({ probe: JSON.stringify(call), passes, expected: true });
  }
  const isLocked = task.service !== "other";
  for (const name of isLocked ? outsideNames : []) {
    const expected =
      own.some(({ to }) => to === name) || lookups.some((one) => one.from === task.service && one.name === name);
    const passes = (await lookUp(kernel, task, name)) !== undefined;
    results.push({ probe: `${task.service} resolves ${name}`, passes, expected });
  }
  const callees = isLocked ? [...tasks, ...outsideServers(2)] : tasks.filter(({ service }) => service !== "other");
  for (const { service, address } of callees.filter((callee) => callee !== task)) {
    for (const { port, protocol } of ports) {
      const passes = await reaches(kernel, task, { address, port, protocol });
      const expected = own.some((call) => call.to === service && call.port === port);
      results.push({ probe: `${task.service} > ${service}:${port}`, passes, expected });
    }
  }
  return results;
}

test("random stacks are locked down to what they did", { timeout: 600_000 * seeds.length }, async (t) => {
  await withLab("wpolrand", 2, async (lab) => {
    await formSwarm(lab);
    await weftOk(lab, "http", "enable");
    await using outside = await openOutside(lab);
    const { kernel } = outside;
    const addresses = [...outsideServers(1), ...outsideServers(2)].map(({ address }) => address);
    outside.use(await serve(kernel, outside.ns, { ports: portNumbers, addresses }));

    for (const seed of seeds) {
      await t.test(`seed ${seed}`, async (seeded) => {
        using open = new DisposableStack();
        const trial = { ...randomStack(seed), lab, kernel, stack: `s${seed}`, open };
        const { stack, services } = trial;
        for (const { service, address } of outsideServers(1)) outside.setAddress(service, address);
        await deploy(lab, stack, stackFile(trial));
        await untilCompleted(lab, `${stack}_job`, 1);
        const before = await serveTasks(trial, { count: services.length, former: [] });
        const older = await audit(trial, before);

        const rules = JSON.stringify(rulesOf(await suggest(lab, stack, "--apply")));
        assert.doesNotMatch(rules, /\d+\.\d+\.\d+/);
        for (const socket of older) assert.ok(await echoes(socket), `port ${socket.remotePort} was cut by ${rules}`);

        for (const socket of older) socket.destroy();
        for (const { service, address } of outsideServers(2)) outside.setAddress(service, address);
        await replaceTasks(trial);
        const { tasks } = await serveTasks(trial, { count: 2 * services.length + 2, former: before.tasks });
        await weftOk(lab, "policy", "status");
        await runJobAndRoute(trial, 3);
        const results = (await Promise.all(tasks.map((task) => probeFrom(trial, task, tasks)))).flat();
        const wrong = results.filter(({ passes, expected }) => passes !== expected);
        assert.equal(wrong.length, 0, `${JSON.stringify(wrong)} with ${rules}`);
        seeded.diagnostic(`${results.length} probes, of which ${results.filter(({ passes }) => passes).length} pass`);
        await lab.ok(
          1,
          "service",
          "rm",
          ...["job", "other", ...services.map(({ name }) => name)].map((name) => `${stack}_${name}`),
        );
      });
    }
  });
});
