import * as z from "zod";
import type { ContainerList } from "../../../core/engine/mod.ts";
import { EngineError, hasCode, ifNotFound, messageOf } from "../../../lib/base/errors.ts";
import { allVisible } from "../../../lib/base/foreign-text.ts";
import { isIdOf } from "../../../lib/base/ids.ts";
import { describeMissingNodes } from "../../../lib/problems/mod.ts";
import { EdgeCalls } from "../../../lib/wire/gen/node_edge_pb.ts";
import type { Node, Service } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { TaskState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import {
  answersOf,
  checkCallable,
  gapsOf,
  type NodeClient,
  nameOfNode,
  type Swarm,
} from "../../../swarm/shared/mod.ts";
import { findContainer, notRunning } from "./local.ts";

export interface LocateDeps {
  readonly containers: Pick<ContainerList, "list">;
  readonly swarm: Pick<Swarm, "info" | "nodes" | "control" | "nodeClient" | "askNodes">;
  readonly hostname: string;
}

/** The running container to which connections go. */
export interface ForwardTarget {
  readonly id: string;
  readonly name: string;
  readonly nodeId: string;
  readonly hostname: string;
}

const foundSchema = z.object({ id: z.string().max(100), name: z.string().max(300) });
type Found = z.infer<typeof foundSchema>;

/** @throws {EngineError} `not-found`, or `conflict` for a container that does not run. */
export function findHere({ containers }: Pick<LocateDeps, "containers">, term: string): Found {
  const record = findContainer(containers.list(), term);
  if (record === undefined) throw new EngineError("not-found", `No such container: ${term}`);
  if (record.state.kind !== "running") throw notRunning(record.name);
  return { id: record.id, name: record.name };
}

/** Finds a service's task or a container. Only managers find those on other nodes. */
export async function locate(deps: LocateDeps, term: string, signal: AbortSignal): Promise<ForwardTarget> {
  const { swarm, hostname } = deps;
  const { controlAvailable, nodeId } = swarm.info();
  const service = controlAvailable ? await findService(deps, term) : undefined;
  if (service !== undefined) return await locateTask(deps, service, signal);
  try {
    return { ...findHere(deps, term), nodeId, hostname };
  } catch (error) {
    if (!hasCode(error, "not-found")) throw error;
  }
  if (controlAvailable) return await searchNodes(deps, term, signal);
  const hint = nodeId === "" ? "" : ". Only managers reach other nodes: set DOCKER_HOST to a manager";
  throw new EngineError("not-found", `no service or container ${term} runs on ${hostname}${hint}`);
}

async function findService({ swarm }: LocateDeps, term: string): Promise<Service | undefined> {
  const services = await swarm.control().services();
  return services.find(({ id, spec }) => spec?.annotations?.name === term || isIdOf(id, term));
}

/** Takes the first healthy task whose node responds. The order is fixed, so that connections go to the same task. */
async function locateTask(deps: LocateDeps, service: Service, signal: AbortSignal): Promise<ForwardTarget> {
  const { swarm } = deps;
  const nodes = new Map((await swarm.nodes()).map((node) => [node.id, node]));
  const tasks = (await swarm.control().tasksOfService(service.id))
    .filter(({ desiredState, status }) => desiredState === TaskState.RUNNING && status?.state === TaskState.RUNNING)
    .sort((a, b) => Number(a.slot - b.slot) || a.nodeId.localeCompare(b.nodeId));
  const reasons = new Map<string, string>();
  for (const { nodeId, status } of tasks) {
    const node = nodes.get(nodeId);
    if (node === undefined || reasons.has(nodeId) || status?.runtimeStatus.case !== "container") continue;
    try {
      return await findOn(deps, { node, term: status.runtimeStatus.value.containerId }, signal);
    } catch (error) {
      signal.throwIfAborted();
      reasons.set(nodeId, `${nameOfNode(node)} (${messageOf(error)})`);
    }
  }
  const name = service.spec?.annotations?.name;
  if (reasons.size === 0) {
    throw new EngineError("conflict", `service ${name} has no running task: see 'docker service ps ${name}'`);
  }
  const text = `cannot reach the tasks of service ${name} on ${[...reasons.values()].join(", ")}`;
  throw new EngineError("unavailable", `${text}. 'weft peer add' reaches tasks on every node`);
}

async function searchNodes(deps: LocateDeps, term: string, signal: AbortSignal): Promise<ForwardTarget> {
  const own = deps.swarm.info().nodeId;
  const replies = await deps.swarm.askNodes(
    {
      service: EdgeCalls,
      nodes: ({ id }) => id !== own,
      async ask(client, until, node) {
        const target = await findRemote(client, { node, term }, until).catch(ifNotFound(undefined));
        return target === undefined ? [] : [target];
      },
    },
    signal,
  );
  const found = answersOf(replies).flat();
  const [only, another] = found;
  if (another !== undefined) {
    const list = found.map(({ id, hostname }) => `${id.slice(0, 12)} on ${hostname}`).join(", ");
    throw new EngineError("conflict", `several containers are called ${term}; name one by its id: ${list}`);
  }
  if (only !== undefined) return only;
  const lines = [`no service or running container ${term} in this swarm`, ...describeMissingNodes(gapsOf(replies))];
  throw new EngineError("not-found", lines.join("; "));
}

interface Wanted {
  readonly node: Node;
  readonly term: string;
}

async function findOn(deps: LocateDeps, { node, term }: Wanted, signal: AbortSignal): Promise<ForwardTarget> {
  const { swarm } = deps;
  if (node.id === swarm.info().nodeId) return { ...findHere(deps, term), nodeId: node.id, hostname: nameOfNode(node) };
  checkCallable(node);
  return await findRemote(swarm.nodeClient(EdgeCalls, node.id), { node, term }, signal);
}

async function findRemote(
  client: NodeClient<typeof EdgeCalls>,
  { node, term }: Wanted,
  signal: AbortSignal,
): Promise<ForwardTarget> {
  const found = foundSchema.parse(await client.findContainer({ term }, signal));
  return { ...allVisible(found), nodeId: node.id, hostname: nameOfNode(node) };
}
