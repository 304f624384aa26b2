import { type FileKind, stackLabel } from "../stack/model.ts";
import { type DockerApi, type Network, type Service, type StoredFile, type Task, withFilters } from "./docker-api.ts";

export interface StackState {
  readonly services: readonly Service[];
  readonly tasks: readonly Task[];
}

export interface SwarmState extends StackState {
  readonly manager: { readonly id: string; readonly address: string };
  readonly networks: readonly Network[];
  readonly files: Readonly<Record<FileKind, readonly StoredFile[]>>;
}

/** @throws {EngineError} in Docker's words if the daemon is no manager. */
export async function observeSwarm(api: DockerApi, stack: string): Promise<SwarmState> {
  const state = await observeStack(api, stack);
  const [info, networks, secret, config] = await Promise.all([
    api.call<{ readonly Swarm: { readonly NodeID: string; readonly NodeAddr: string } }>("GET", "/info"),
    api.call<readonly Network[]>("GET", "/networks"),
    api.call<readonly StoredFile[]>("GET", "/secrets"),
    api.call<readonly StoredFile[]>("GET", "/configs"),
  ]);
  const manager = { id: info.Swarm.NodeID, address: info.Swarm.NodeAddr };
  return { ...state, manager, networks, files: { secret, config } };
}

export async function observeStack(api: DockerApi, stack: string): Promise<StackState> {
  const filters = { label: [`${stackLabel}=${stack}`] };
  const services = await api.call<readonly Service[]>("GET", withFilters("/services?status=true", filters));
  return { services, tasks: await api.call<readonly Task[]>("GET", withFilters("/tasks", filters)) };
}
