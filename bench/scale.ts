// Starts many tasks in one engine's swarm, and measures the start and the idle swarm after it.
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import * as z from "zod";
import { callDocker } from "../test/support/call-docker.ts";
import { docker, type Engine, joinHosts, titleOf } from "./engines.ts";
import { type Usage, usageOf } from "./process-usage.ts";

const tasksPerService = 10;
const servicesPerNetwork = 4;
const firstPublishedPort = 8000;
const pollMs = 1000;

export interface Workload {
  readonly tasks: number;
  /** Whether services have a virtual IP and a published port. Otherwise they are found by name only. */
  readonly hasMesh: boolean;
  readonly startTimeoutMs: number;
  readonly idleMs: number;
}

export interface HostFigures {
  readonly startCpuMs: number;
  readonly startSentBytes: number;
  readonly idleCpuMsPerSecond: number;
  readonly idleBytesPerSecond: number;
  readonly idlePacketsPerSecond: number;
  readonly residentMiB: number;
}

export interface ScaleFigures {
  readonly joinMs: readonly number[];
  /** From the first `service create` until all tasks ran; undefined if they did not within the time limit. */
  readonly startMs: number | undefined;
  readonly nodesDown: number;
  readonly tasksReplaced: number;
  /** The manager comes first. */
  readonly hosts: readonly HostFigures[];
}

const report = (engine: Engine, text: string) => process.stderr.write(`${titleOf(engine)}: ${text}\n`);

export async function measureScale(engine: Engine, workload: Workload, signal: AbortSignal): Promise<ScaleFigures> {
  const joinMs = await joinHosts(engine);
  if (workload.hasMesh) await widenIngress(engine);
  const services = servicesOf(workload);
  for (const network of new Set(services.map(({ network }) => network))) {
    await docker(engine, 0, "network", "create", "-d", "overlay", network);
  }
  using downs = countNodesDown(engine);
  const pids = await Promise.all(engine.hosts.map((_, host) => engine.daemonPid(host)));
  const sample = () => pids.map(usageOf);

  report(engine, `starting ${workload.tasks} tasks on ${pids.length} hosts`);
  const before = sample();
  const startMs = await startTasks(engine, workload, signal);
  const started = sample();

  report(engine, startMs === undefined ? "not all tasks run" : `all tasks run after ${(startMs / 1000).toFixed(0)} s`);
  await sleep(workload.idleMs / 2, undefined, { signal });
  report(engine, "measuring the idle swarm");
  const [settled, settledAt] = [sample(), performance.now()];
  await sleep(workload.idleMs, undefined, { signal });
  const [rested, idleSeconds] = [sample(), (performance.now() - settledAt) / 1000];

  const hosts = rested.map((last, host): HostFigures => {
    const growth = (field: keyof Usage, from: readonly Usage[], to: readonly Usage[]) =>
      (to[host]?.[field] ?? Number.NaN) - (from[host]?.[field] ?? Number.NaN);
    return {
      startCpuMs: growth("cpuMs", before, started),
      startSentBytes: growth("sentBytes", before, started),
      idleCpuMsPerSecond: growth("cpuMs", settled, rested) / idleSeconds,
      idleBytesPerSecond: growth("sentBytes", settled, rested) / idleSeconds,
      idlePacketsPerSecond: growth("sentPackets", settled, rested) / idleSeconds,
      residentMiB: last.residentMiB,
    };
  });
  // A replaced task stays in its slot's history.
  const everMade = z.array(z.unknown()).parse((await callManager(engine, "GET", "/tasks")).body).length;
  return { joinMs, startMs, nodesDown: downs.count, tasksReplaced: everMade - workload.tasks, hosts };
}

/** The usual ingress network has 254 addresses, and each node, service and task takes one. */
async function widenIngress(engine: Engine): Promise<void> {
  await callManager(engine, "DELETE", "/networks/ingress");
  await docker(engine, 0, "network", "create", "-d", "overlay", "--ingress", "--subnet", "10.255.0.0/20", "ingress");
}

function servicesOf({ tasks, hasMesh }: Workload) {
  return Array.from({ length: Math.ceil(tasks / tasksPerService) }, (_, index) => {
    const network = `net${Math.floor(index / servicesPerNetwork)}`;
    const port = { Protocol: "tcp", TargetPort: 80, PublishedPort: firstPublishedPort + index };
    const spec = {
      Name: `service${index}`,
      Mode: { Replicated: { Replicas: Math.min(tasksPerService, tasks - index * tasksPerService) } },
      TaskTemplate: {
        // As a container's first process, sleep would ignore SIGTERM.
        ContainerSpec: { Image: "toolbox:latest", Command: ["sleep", "100000"], StopSignal: "SIGKILL" },
        Networks: [{ Target: network }],
      },
      // dockerd's virtual IPs need IPVS, which not every kernel has.
      EndpointSpec: hasMesh ? { Mode: "vip", Ports: [port] } : { Mode: "dnsrr" },
    };
    return { network, spec };
  });
}

const serviceList = z.array(z.object({ ServiceStatus: z.object({ RunningTasks: z.number() }) }));

/** Creates the services, and returns the time until all tasks ran. An overloaded manager may miss a request. */
async function startTasks(engine: Engine, workload: Workload, signal: AbortSignal): Promise<number | undefined> {
  const began = performance.now();
  const waiting = servicesOf(workload);
  while (performance.now() - began < workload.startTimeoutMs) {
    signal.throwIfAborted();
    const [next] = waiting;
    if (next !== undefined) {
      const { status, body } = await callManager(engine, "POST", "/services/create", next.spec);
      // 409 means that an earlier attempt created the service, although its response did not arrive.
      if (status === 201 || status === 409) {
        waiting.shift();
        continue;
      }
      report(engine, `cannot create ${next.spec.Name}, trying again: status ${status}, ${JSON.stringify(body)}`);
    } else {
      const { data = [] } = serviceList.safeParse((await callManager(engine, "GET", "/services?status=true")).body);
      const running = data.reduce((sum, { ServiceStatus }) => sum + ServiceStatus.RunningTasks, 0);
      if (running >= workload.tasks) return performance.now() - began;
    }
    await sleep(pollMs, undefined, { signal });
  }
  return undefined;
}

function callManager({ hosts: [manager] }: Engine, method: string, path: string, body?: object) {
  return callDocker({ socket: manager?.socket ?? "" }, method, path, body);
}

/** Counts the manager's events that declare a node down. */
function countNodesDown({ hosts: [manager] }: Engine): { readonly count: number } & Disposable {
  const format = '{{index .Actor.Attributes "state.new"}}';
  const words = ["-H", `unix://${manager?.socket}`, "events", "--filter", "type=node", "--format", format];
  const child = spawn("docker", words, { stdio: ["ignore", "pipe", "inherit"] });
  const counter = { count: 0, [Symbol.dispose]: () => void child.kill("SIGKILL") };
  createInterface({ input: child.stdout }).on("line", (state) => {
    if (state === "down") counter.count += 1;
  });
  return counter;
}
