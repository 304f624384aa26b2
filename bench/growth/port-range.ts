// A service with a range of UDP ports on three hosts, and a service with one port that begins at the same time:
// node bench/growth/port-range.ts [PORTS [FLAG OF WEFTD…]]. As root.
// The time ends when every 64th port has answered on each host, from outside. Then all ports are asked.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import * as z from "zod";
import { labHost, openLabPaths } from "../../src/clients/lab/mod.ts";
import { joinHosts, openWeft } from "../engines.ts";
import { times } from "./model.ts";
import { create, kinds, remove, untilNoContainers } from "./objects.ts";
import { ProbedHost, probeFlags } from "./probed-host.ts";

const [countText = "10000", ...flags] = process.argv.slice(2);
const portCount = z.coerce.number().int().positive().parse(countText);
const echoPort = 7;

interface Range {
  readonly first: number;
  readonly count: number;
}

const server = `
const socket = require("node:dgram").createSocket("udp4");
socket.on("message", (bytes, { port, address }) => socket.send(bytes, port, address)).bind(${echoPort});`;

/** Asks some of the ports that have not answered, again and again, and ends when all have. */
const client = `
const [first, count, step, ...hosts] = process.argv.slice(1);
const ports = Array.from({ length: count }, (_, i) => Number(first) + i).filter((_, i) => (count - 1 - i) % step === 0);
const open = new Set(hosts.flatMap((host) => ports.map((port) => host + " " + port)));
const socket = require("node:dgram").createSocket("udp4");
const ask = () => {
  if (open.size === 0) process.exit(0);
  for (const target of open.values().take(100)) socket.send("?", Number(target.split(" ")[1]), target.split(" ")[0]);
};
let answers = 0;
socket.on("message", (_, { address, port }) => open.delete(address + " " + port) && ++answers % 100 === 0 && ask());
socket.on("message", () => open.size === 0 && process.exit(0));
ask();
setInterval(ask, 100);`;

process.env["WEFT_LAB"] ??= "wgrowth";
process.env["WEFTD_NODE_FLAGS"] = probeFlags;
await using engine = await openWeft(3, flags);
await joinHosts(engine);
const hosts = times(3, (index) => new ProbedHost(labHost(openLabPaths(process.env), index + 1)));
const manager = hosts[0] as ProbedHost; // there are three
using servers = new DisposableStack();

/** Resolves when every `step`th port has answered on all hosts. */
async function ask({ first, count }: Range, step: number): Promise<void> {
  const addresses = engine.hosts.map(({ address }) => address);
  const outside = [`--net=/run/netns/${engine.switchNamespace}`, process.execPath, "-e", client];
  const words = [...outside, `${first}`, `${count}`, `${step}`, ...addresses];
  const [status] = await once(servers.use(spawn("nsenter", words, { stdio: "inherit" })), "exit");
  if (status !== 0) throw new Error(`the client has ended with ${status}`);
}

/** The process of a service's task. The list of tasks would repeat all ports with each request. */
async function pidOfTask(name: string): Promise<number> {
  const filters = encodeURIComponent(JSON.stringify({ name: [name] }));
  for (;;) {
    await sleep(50);
    const [container] = await manager.call<{ Id: string }[]>("GET", `/containers/json?filters=${filters}`);
    if (container === undefined) continue;
    return (await manager.call<{ State: { Pid: number } }>("GET", `/containers/${container.Id}/json`)).State.Pid;
  }
}

/** Creates a service with a task on the manager, and prints when its ports answer. Resolves to its id. */
async function publish(name: string, { first, count }: Range): Promise<string> {
  const Ports = times(count, (index) => ({ Protocol: "udp", TargetPort: echoPort, PublishedPort: first + index }));
  const ContainerSpec = { Image: "toolbox", Command: ["sleep", "1d"], StopGracePeriod: 0 };
  const TaskTemplate = { ContainerSpec, Placement: { Constraints: ["node.role==manager"] } };
  const beganMs = performance.now();
  const id = await create(manager, kinds.service, name, { Name: name, TaskTemplate, EndpointSpec: { Ports } });

  const inTask = ["-t", `${await pidOfTask(name)}`, "-n", process.execPath, "-e", server];
  servers.use(spawn("nsenter", inTask, { stdio: "inherit" }));
  await ask({ first, count }, 64);
  const seconds = (performance.now() - beganMs) / 1000;
  console.log(`${name}: ${count} ports answer on three hosts after ${seconds.toFixed(1)} s`);
  return id;
}

async function measureAll<T>(title: string, work: () => Promise<T>): Promise<T> {
  // The probes are asked first, because a pause counts from the last request.
  await Promise.all(hosts.map((host) => host.measure(async () => {})));
  const outcome = work();
  const costs = await Promise.all(hosts.map((host) => host.measure(() => outcome)));
  const texts = costs.map(({ cost }) => `${cost.cpuMs.toFixed(0)} (${cost.pauseMs.toFixed(0)})`);
  console.log(`${title}, CPU ms of each host (the longest pause): ${texts.join(", ")}`);
  return await outcome;
}

// The first task of a swarm also makes its ingress network.
await measureAll("one port", () => publish("first", { first: 5000, count: 1 }));
const range = { first: 10_000, count: portCount };
const ids = await measureAll("the range", () =>
  Promise.all([publish("range", range), publish("other", { first: 5001, count: 1 })]),
);
await ask(range, 1);
console.log("all ports have answered");
servers.dispose();
await measureAll("removal", async () => {
  for (const id of ["first", ...ids]) await remove(manager, kinds.service, id);
  await untilNoContainers(manager);
});
