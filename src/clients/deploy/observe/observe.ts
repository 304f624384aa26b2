import { nameOfApiNode } from "../../../lib/base/api-node.ts";
import { both } from "../../../lib/base/async.ts";
import { overwriteLabel } from "../../../lib/base/content-manifest.ts";
import { stackLabel } from "../../../lib/base/labels/stack.ts";
import { getOwn } from "../../../lib/base/records.ts";
import type { VolumeStatus } from "../../../server/api/contract/mod.ts";
import { type FileKind, mountsOf, oneOffLabel, takesPortsLabel } from "../stack/model.ts";
import { contentSuffix } from "../stack/project-paths.ts";
import {
  type DockerApi,
  type Network,
  type Node,
  type Service,
  type StoredFile,
  type Task,
  withFilters,
} from "./docker-api.ts";

export interface StackState {
  readonly services: readonly Service[];
  readonly tasks: readonly Task[];
  readonly nodes: readonly Node[];
}

export interface SwarmState extends StackState {
  readonly manager: { readonly id: string; readonly address: string };
  readonly volumes: readonly Pick<VolumeStatus, "name" | "service" | "nodeId" | "isOrphaned">[];
  readonly networks: readonly Network[];
  readonly files: Readonly<Record<FileKind, readonly StoredFile[]>>;
}

/** @throws {EngineError} in Docker's words if the daemon is no manager. */
export async function observeSwarm(api: DockerApi, stack: string): Promise<SwarmState> {
  const stackState = observeStack(api, stack);
  const others = Promise.all([
    api.call<{ readonly Swarm: { readonly NodeID: string; readonly NodeAddr: string } }>("GET", "/info"),
    api.call<readonly VolumeStatus[]>("GET", "/weft/volumes"),
    api.call<readonly Network[]>("GET", "/networks"),
    api.call<readonly StoredFile[]>("GET", "/secrets"),
    api.call<readonly StoredFile[]>("GET", "/configs"),
  ]);
  // If both fail, the error of the services has Docker's words.
  const [state, [info, volumes, networks, secret, config]] = await both(stackState, others);
  const manager = { id: info.Swarm.NodeID, address: info.Swarm.NodeAddr };
  return { ...state, manager, volumes, networks, files: { secret, config } };
}

export async function observeStack(api: DockerApi, stack: string): Promise<StackState> {
  const filters = { label: [`${stackLabel}=${stack}`] };
  const all = await api.call<readonly Service[]>("GET", withFilters("/services?status=true", filters));
  const [tasks, nodes] = await Promise.all([
    api.call<readonly Task[]>("GET", withFilters("/tasks", filters)),
    api.call<readonly Node[]>("GET", "/nodes"),
  ]);
  // The containers of `weft run` are no part of a plan.
  const oneOffs = new Set(all.flatMap(({ ID, Spec }) => (getOwn(Spec.Labels, oneOffLabel) ? ID : [])));
  const services = all.filter(({ ID }) => !oneOffs.has(ID)).map(withoutPermissions);
  return { services, tasks: tasks.filter(({ ServiceID }) => !oneOffs.has(ServiceID)), nodes };
}

/** An earlier deployment's permission is no difference in a plan, and a rollback must not write it again. */
function withoutPermissions(service: Service): Service {
  const { [overwriteLabel]: _overwrite, [takesPortsLabel]: _ports, ...Labels } = service.Spec.Labels;
  return { ...service, Spec: { ...service.Spec, Labels } };
}

/** An observed state never changes, and a plan asks for each service. */
const servicesByName = new WeakMap<readonly Service[], ReadonlyMap<string, readonly Service[]>>();
const tasksByService = new WeakMap<readonly Task[], ReadonlyMap<string | undefined, readonly Task[]>>();

export function findService({ services }: Pick<StackState, "services">, name: string): Service | undefined {
  const byName = servicesByName.getOrInsertComputed(services, () => Map.groupBy(services, ({ Spec }) => Spec.Name));
  return byName.get(name)?.[0];
}

export function tasksOf(state: StackState, name: string): readonly Task[] {
  const byService = tasksByService.getOrInsertComputed(state.tasks, () =>
    Map.groupBy(state.tasks, ({ ServiceID }) => ServiceID),
  );
  return byService.get(findService(state, name)?.ID) ?? [];
}

/** The manager's list has the volumes of removed services, but not those of global ones. */
export function knownVolumesOf({ services, volumes }: SwarmState): ReadonlySet<string> {
  const mounted = services.flatMap(({ Spec }) => mountsOf(Spec.TaskTemplate).flatMap(({ Source }) => Source ?? []));
  // After a rollback a folder may have both kinds of volume. The mounted one counts.
  const former = volumes
    .map(({ name }) => name)
    .filter((name) => !mounted.some((one) => `${one}${contentSuffix}` === name));
  return new Set([...mounted, ...former]);
}

export function hostnameOf({ nodes }: StackState, nodeId: string): string {
  return nameOfApiNode(nodes.find(({ ID }) => ID === nodeId) ?? { ID: nodeId });
}
