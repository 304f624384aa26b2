// Measures how a manager's work grows with the swarm: node bench/manager-growth.ts [NODES...] (root). The manager's
// loops and its store on disk are real. Agents are simulated in the same process, without TLS and gRPC: they get their
// messages encoded, and report each task as starting and then as running.
import { spawnSync } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { setImmediate, setTimeout as sleep } from "node:timers/promises";
import { create, toBinary } from "@bufbuild/protobuf";
import { durationMs } from "@bufbuild/protobuf/wkt";
import { systemClock as clock } from "../src/lib/base/clock.ts";
import { newSwarmId } from "../src/lib/base/ids.ts";
import { silentLog as log } from "../src/lib/base/log.ts";
import { systemRandom as random } from "../src/lib/base/random.ts";
import { Wakeup } from "../src/lib/base/wakeup.ts";
import { aesSeal, openSqliteStore } from "../src/lib/store/mod.ts";
import {
  AssignmentsMessageSchema,
  SessionMessageSchema,
  SessionRequestSchema,
  UpdateTaskStatusRequestSchema,
} from "../src/lib/wire/gen/swarm_dispatcher_pb.ts";
import { NetworkSpecSchema, NodeSpec_Availability, ServiceSpecSchema } from "../src/lib/wire/gen/swarm_specs_pb.ts";
import { CertificateSchema, NodeRole, TaskState } from "../src/lib/wire/gen/swarm_types_pb.ts";
import { swarmFeatures } from "../src/server/daemon/testing-features.ts";
import { newNode } from "../src/swarm/manager/control/certificates.ts";
import { Control } from "../src/swarm/manager/control/control.ts";
import { Manager } from "../src/swarm/manager/control/manager.ts";
import { createSwarm } from "../src/swarm/manager/control/new-swarm.ts";
import { createService } from "../src/swarm/manager/control/service-writes.ts";
import type { Dispatcher } from "../src/swarm/manager/dispatcher/dispatcher.ts";

const tasksPerNode = 30;
const tasksPerService = 10;
const servicesPerNetwork = 20;
const idleMs = 10_000;
const insideVariable = "WEFT_BENCH_INSIDE";
const never = new AbortController().signal;
const features = swarmFeatures();

/** The simulated agents of all nodes. */
class Agents {
  sentBytes = 0;
  readonly #dispatcher: Dispatcher;

  constructor(dispatcher: Dispatcher) {
    this.#dispatcher = dispatcher;
  }

  /** Opens a session, and keeps it until the process ends. A failure ends the process. */
  async connect(nodeId: string): Promise<void> {
    const description = { hostname: nodeId, platform: { architecture: "x86_64", os: "linux" } };
    const caller = { nodeId, address: "127.0.0.1", advertised: "", isOurs: true };
    const messages = this.#dispatcher.session(caller, create(SessionRequestSchema, { description }), never);
    const { sessionId } = (await messages.next()).value;
    void (async () => {
      for await (const message of messages) this.sentBytes += toBinary(SessionMessageSchema, message).length;
    })();
    void this.#heartbeats(nodeId, sessionId);
    void this.#assignments(nodeId, sessionId);
  }

  async #heartbeats(nodeId: string, sessionId: string): Promise<void> {
    for (;;) {
      const { period } = this.#dispatcher.heartbeat(nodeId, sessionId);
      await sleep(period === undefined ? 0 : durationMs(period));
    }
  }

  async #assignments(nodeId: string, sessionId: string): Promise<void> {
    const started = new Set<string>();
    const receiver = { nodeId, sessionId, isOurs: true, takesShared: true };
    for await (const message of this.#dispatcher.assignments(receiver, never)) {
      this.sentBytes += toBinary(AssignmentsMessageSchema, message).length;
      for (const { assignment } of message.changes) {
        if (assignment?.item.case !== "task" || started.has(assignment.item.value.id)) continue;
        started.add(assignment.item.value.id);
        void this.#run(nodeId, sessionId, assignment.item.value.id);
      }
      await setImmediate();
    }
  }

  async #run(nodeId: string, sessionId: string, taskId: string): Promise<void> {
    for (const state of [TaskState.STARTING, TaskState.RUNNING]) {
      const updates = [{ taskId, status: { state } }];
      this.#dispatcher.updateTaskStatus(nodeId, create(UpdateTaskStatusRequestSchema, { sessionId, updates }));
      await sleep(100);
    }
  }
}

async function cpuMsOf(work: () => Promise<unknown>): Promise<number> {
  const before = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1000;
}

async function measure(nodes: number, directory: string): Promise<string> {
  const store = await openSqliteStore({ path: `${directory}/store.db`, log }, never);
  const shared = { clock, random, log, store, seal: aesSeal(random.bytes(32)) };
  const settings = { spec: undefined, addressPools: ["10.0.0.0/8"], subnetSize: 20, dataPathPort: 4789 };
  const swarm = await createSwarm(shared, { ...settings, availability: NodeSpec_Availability.DRAIN, hostSubnets: [] });
  const listen = { address: "127.0.0.1", portHostOrder: 2377 };
  const manager = await Manager.open({ features, ...shared, ...swarm, listen, advertise: "127.0.0.1:2377" }, never);
  const { objects } = swarm;
  const control = new Control({ manager, features, random, clock });
  const agents = new Agents(manager.term.dispatcher);

  const running = new Set<string>();
  const progress = new Wakeup();
  objects.changes.listen((changes) => {
    for (const { kind, id, after } of changes) {
      if (kind === "task" && after?.status?.state === TaskState.RUNNING) running.add(id);
    }
    progress.notify();
  });
  let services = 0;
  const deploy = async (count: number, networkId: string) => {
    const specOf = (name: string) =>
      create(ServiceSpecSchema, {
        annotations: { name },
        mode: { case: "replicated", value: { replicas: BigInt(tasksPerService) } },
        task: { runtime: { case: "container", value: { image: "toolbox" } }, networks: [{ target: networkId }] },
      });
    for (const end = services + count; services < end; services++) {
      const request = {
        id: newSwarmId(random),
        spec: specOf(`s${services}`),
        local: () => undefined,
        features,
        now: new Date(),
      };
      await objects.write((draft) => createService(draft, request));
    }
    while (running.size < services * tasksPerService) await progress.wait(never);
  };
  const newNetwork = async () => {
    const spec = { annotations: { name: `n${services}` }, driverConfig: { name: "overlay" } };
    return (await control.createNetwork(create(NetworkSpecSchema, spec))).id;
  };

  const joinMs = await cpuMsOf(async () => {
    for (let joined = 0; joined < nodes; joined++) {
      const certificate = create(CertificateSchema, { role: NodeRole.WORKER });
      const [id, cluster] = [newSwarmId(random), objects.cluster()];
      const node = newNode({ id, certificate, availability: NodeSpec_Availability.ACTIVE, cluster });
      await objects.write((draft) => draft.put("node", node));
      await agents.connect(id);
    }
  });
  const tasks = nodes * tasksPerNode;
  const stalls = monitorEventLoopDelay();
  stalls.enable();
  const startMs = await cpuMsOf(async () => {
    while (running.size < tasks) {
      await deploy(Math.min(servicesPerNetwork, (tasks - running.size) / tasksPerService), await newNetwork());
    }
  });
  const sentKiB = agents.sentBytes / 1024;
  const lastNetwork = await newNetwork();
  const oneMoreMs = await cpuMsOf(async () => {
    for (let round = 0; round < 10; round++) await deploy(1, lastNetwork);
  });
  globalThis.gc?.();
  const idle = await cpuMsOf(() => sleep(idleMs));
  const figures = [joinMs / nodes, startMs / tasks, sentKiB / tasks, oneMoreMs / 10, (1000 * idle) / idleMs];
  const sizes = [stalls.max / 1e6, process.memoryUsage().rss / 2 ** 20].map(Math.round);
  return `| ${nodes} | ${tasks} | ${[...figures.map((figure) => figure.toFixed(1)), ...sizes].join(" | ")} |`;
}

if (process.env[insideVariable] === undefined) {
  console.log(
    "| nodes | tasks | a node joins, ms | a task starts, ms | sent for a task, KiB | one more service, ms | idle, ms a second | longest stop, ms | memory, MiB |",
  );
  console.log("|---|---|---|---|---|---|---|---|---|");
  for (const nodes of process.argv.length > 2 ? process.argv.slice(2) : ["100", "300", "1000"]) {
    // Each size gets a new process, in a network namespace of its own.
    const program = [process.execPath, "--expose-gc", ...process.execArgv, import.meta.filename, nodes];
    const words = ["--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh", ...program];
    const { status } = spawnSync("unshare", words, {
      stdio: "inherit",
      env: { ...process.env, [insideVariable]: "1" },
    });
    if (status !== 0) process.exit(1);
  }
} else {
  const directory = await mkdtemp(`${tmpdir()}/weft-bench-`);
  try {
    console.log(await measure(Number(process.argv[2]), directory));
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
  process.exit(0);
}
