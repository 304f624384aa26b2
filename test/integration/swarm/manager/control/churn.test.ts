// Creates and removes objects at a manager, and counts those of which its heap still has a trace.
import assert from "node:assert/strict";
import { json } from "node:stream/consumers";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { getHeapSnapshot } from "node:v8";
import { create } from "@bufbuild/protobuf";
import * as z from "zod";
import { newSwarmId } from "../../../../../src/lib/base/ids.ts";
import { silentLog as log } from "../../../../../src/lib/base/log.ts";
import { systemRandom as random } from "../../../../../src/lib/base/random.ts";
import { virtualTime } from "../../../../../src/lib/base/testing-clock.ts";
import { aesSeal, MemoryStore } from "../../../../../src/lib/store/mod.ts";
import {
  SessionRequestSchema,
  UpdateTaskStatusRequestSchema,
} from "../../../../../src/lib/wire/gen/swarm_dispatcher_pb.ts";
import { NetworkSpecSchema, NodeSpec_Availability } from "../../../../../src/lib/wire/gen/swarm_specs_pb.ts";
import { CertificateSchema, TaskState } from "../../../../../src/lib/wire/gen/swarm_types_pb.ts";
import { swarmFeatures } from "../../../../../src/server/daemon/testing-features.ts";
import { newNode } from "../../../../../src/swarm/manager/control/certificates.ts";
import { Control } from "../../../../../src/swarm/manager/control/control.ts";
import { Manager } from "../../../../../src/swarm/manager/control/manager.ts";
import { createSwarm } from "../../../../../src/swarm/manager/control/new-swarm.ts";
import { createService, removeService } from "../../../../../src/swarm/manager/control/service-writes.ts";
import { specOf } from "../../../../../src/swarm/manager/control/testing-services.ts";
import { isLive, stateOf } from "../../../../../src/swarm/shared/state/tasks.ts";

const rounds = 40;
/** Longer than a released address rests, and than the scheduler remembers a failure. */
const pauseMs = 600_000;
/** The last objects of a kind may still be in a variable. */
const maxTraces = 10;

/** The test must not keep the ids themselves. */
const disguised = (id: string) => Buffer.from(id).toString("hex");

async function idsInHeap(): Promise<ReadonlySet<string>> {
  const { strings } = z.object({ strings: z.array(z.string()) }).parse(await json(getHeapSnapshot()));
  // An id may be a slice of a longer string.
  const found = strings.flatMap((text) => [...text.matchAll(/(?=([a-z0-9]{25}))/g)]);
  return new Set(found.map(([, id = ""]) => disguised(id)));
}

test("a manager forgets the services, tasks, networks, nodes and sessions that are gone", async (t) => {
  const time = virtualTime();
  const startMs = Date.now();
  const clock = { ...time.clock, wall: () => new Date(startMs + time.clock.now()) };
  const features = swarmFeatures();
  const shared = { clock, random, log, store: new MemoryStore(), seal: aesSeal(random.bytes(32)) };
  const settings = { spec: undefined, addressPools: ["10.0.0.0/8"], subnetSize: 24, dataPathPort: 4789 };
  const swarm = await createSwarm(shared, { ...settings, availability: NodeSpec_Availability.DRAIN, hostSubnets: [] });
  const listen = { address: "127.0.58.23", portHostOrder: 2377 };
  const options = { features, ...shared, ...swarm, listen, advertise: "127.0.58.23:2377" };
  await using manager = await Manager.open(options, t.signal);
  const { objects, term } = manager;
  const control = new Control({ manager, features, random, clock });

  const gone = new Map<string, string>();
  objects.changes.listen((changes) => {
    for (const { kind, id, after } of changes) if (after === undefined) gone.set(disguised(id), kind);
  });

  async function addNode(): Promise<string> {
    const id = newSwarmId(random);
    const fields = { certificate: create(CertificateSchema), availability: NodeSpec_Availability.ACTIVE };
    await objects.write((draft) => draft.put("node", newNode({ id, ...fields, cluster: objects.cluster() })));
    return id;
  }

  /** Opens a session. The result sends a heartbeat, and reports each task as it should be. The first one fails. */
  async function connect(nodeId: string, signal: AbortSignal): Promise<() => void> {
    const caller = { nodeId, address: listen.address, advertised: "", isOurs: true };
    const messages = term.dispatcher.session(caller, create(SessionRequestSchema, { description: {} }), signal);
    const { sessionId } = (await messages.next()).value;
    gone.set(disguised(sessionId), "session");
    const assignments = term.dispatcher.assignments({ nodeId, sessionId, isOurs: true }, signal);
    for (const stream of [messages, assignments]) Array.fromAsync<unknown>(stream).catch(() => {}); // they end by the signal
    let failures = 1;
    return () => {
      term.dispatcher.heartbeat(nodeId, sessionId);
      const tasks = objects
        .tasksOf("node", nodeId)
        .filter((task) => isLive(task) && stateOf(task) >= TaskState.ASSIGNED);
      const updates = tasks.map(({ id: taskId, desiredState }) => {
        const wanted = desiredState === TaskState.REMOVE ? TaskState.SHUTDOWN : desiredState;
        const state = failures-- > 0 ? TaskState.FAILED : wanted;
        return { taskId, status: { state } };
      });
      term.dispatcher.updateTaskStatus(nodeId, create(UpdateTaskStatusRequestSchema, { sessionId, updates }));
    };
  }

  const lastingNode = await addNode();
  async function churn(name: string): Promise<void> {
    const ended = new AbortController();
    const passingNode = await addNode();
    const agents = [await connect(lastingNode, ended.signal), await connect(passingNode, ended.signal)];
    const until = async (isDone: () => boolean) => {
      for (let step = 0; !isDone(); step++) {
        assert.ok(step < 1000, `the swarm does not settle: ${isDone}`);
        for (const report of agents) report();
        await time.advanceInTurns(500);
      }
    };

    const networkSpec = create(NetworkSpecSchema, { annotations: { name }, driverConfig: { name: "overlay" } });
    const network = await control.createNetwork(networkSpec);
    const task = { networks: [{ target: network.id }] };
    const mode = { case: "replicated", value: { replicas: 3n } } as const;
    const routed = { "com.docker.lb.hosts": `${name}.example`, "com.docker.lb.port": "80" };
    const specs = [
      specOf(name, { task, spec: { mode, annotations: { name, labels: routed } } }),
      specOf(name, { task, spec: { annotations: { name: `${name}-late`, labels: { "weft.start-after": "absent" } } } }),
    ];
    const services = specs.map((spec) => ({ id: newSwarmId(random), spec, local: () => undefined, features }));
    for (const service of services)
      await objects.write((draft) => createService(draft, { ...service, now: clock.wall() }));
    await until(() => objects.list("task").filter((one) => stateOf(one) === TaskState.RUNNING).length === 3);

    for (const { id } of services) await objects.write((draft) => removeService(draft, id, features));
    await until(() => objects.list("task").length === 0);
    await control.removeNetwork(network.id);
    ended.abort();
    // The usual removal also lists the node's certificate as refused, until it has expired.
    await objects.write((draft) => draft.delete("node", passingNode));
    await time.advanceInTurns(pauseMs);
  }

  for (let round = 0; round < rounds; round++) await churn(`s${round}`);
  await nextTurn();

  const present = await idsInHeap();
  const counts = [...Map.groupBy(gone, ([, kind]) => kind)].map(([kind, ids]) => {
    return { kind, removed: ids.length, traces: ids.filter(([id]) => present.has(id)).length };
  });
  t.diagnostic(JSON.stringify(counts));
  assert.deepEqual(new Set(gone.values()), new Set(["network", "node", "service", "session", "task"]));
  assert.deepEqual(
    counts.filter(({ traces }) => traces > maxTraces),
    [],
  );
});
