import { create } from "@bufbuild/protobuf";
import { EngineError } from "../../lib/base/errors.ts";
import { parseJsonObject } from "../../lib/base/json.ts";
import { Secret as SecretValue } from "../../lib/base/secret.ts";
import {
  type Config,
  ConfigSchema,
  type Meta,
  MetaSchema,
  type Secret,
  SecretSchema,
  type Service,
  ServiceSchema,
  type Task,
} from "../../lib/wire/gen/swarm_objects_pb.ts";
import type { ConfigSpec, SecretSpec, ServiceSpec } from "../../lib/wire/gen/swarm_specs_pb.ts";
import {
  decodeResources,
  type EncodedResource,
  type LogSelector,
  type RegistryLogin,
  type ResourceKind,
  type ServiceControl,
  type ServiceLogLine,
  type ServiceLogOptions,
  viewOf,
} from "../../swarm/shared/mod.ts";

interface Named {
  readonly id: string;
  readonly spec?: { readonly annotations?: { readonly name: string } | undefined } | undefined;
}

/** Services in memory for tests of the API. Nothing is checked, and there are no tasks. */
export class FakeServices implements ServiceControl {
  readonly calls: string[] = [];
  readonly list: Service[] = [];
  readonly taskList: Task[] = [];
  readonly lines: ServiceLogLine[] = [];
  #resources: readonly EncodedResource[] = [];
  readonly #secrets: Secret[] = [];
  readonly #configs: Config[] = [];
  readonly #registries: RegistryLogin[] = [];
  #next = 1;

  view() {
    return viewOf([
      ...this.list.map((object) => ({ kind: "service", object }) as const),
      ...this.#secrets.map((object) => ({ kind: "secret", object }) as const),
      ...this.#configs.map((object) => ({ kind: "config", object }) as const),
    ]);
  }
  async services() {
    return this.list;
  }
  async findService(term: string) {
    return find("service", this.list, term);
  }
  async createService(spec: ServiceSpec) {
    const service = create(ServiceSchema, { ...this.#object(), spec });
    this.list.push(service);
    return service;
  }
  async updateService(
    id: string,
    version: bigint,
    spec: ServiceSpec,
    options: Parameters<ServiceControl["updateService"]>[3],
  ) {
    this.calls.push(`update ${version} ${options.rollback || "-"} ${options.registryAuthFrom}`);
    const service = find("service", this.list, id);
    if (service.meta?.version?.index !== version) {
      throw new EngineError("internal", "rpc error: code = Unknown desc = update out of sequence");
    }
    const next = options.rollback === "previous" ? (service.previousSpec ?? spec) : spec;
    const updated = { ...service, meta: this.#object().meta, previousSpec: service.spec ?? spec, spec: next };
    this.list.splice(this.list.indexOf(service), 1, updated);
    return updated;
  }
  async volumes() {
    return [];
  }

  async rebindVolume({ name, nodeId }: Parameters<ServiceControl["rebindVolume"]>[0]) {
    this.calls.push(`rebindVolume ${name} ${nodeId}`);
  }

  async dataLocations() {
    return [];
  }

  async backups() {
    return undefined;
  }

  async planRestore(): Promise<never> {
    throw new EngineError("not-found", "no service has used a volume");
  }

  async switchToRestored() {}

  async untilRestored() {}

  async moveVolume() {
    return "";
  }

  async subnetRemovals() {
    return [];
  }

  async drains() {
    return [];
  }

  async *followDrain() {
    yield { state: "drained", remaining: [] } as const;
  }

  async volumeMove(): Promise<never> {
    throw new EngineError("not-found", "no such move");
  }

  async rebalance(terms: readonly string[], dryRun: boolean) {
    for (const term of terms) find("service", this.list, term);
    this.calls.push(`rebalance ${terms.join(",")} ${dryRun}`);
    return { moves: [], skipped: [] };
  }
  async removeService(id: string) {
    this.list.splice(this.list.indexOf(find("service", this.list, id)), 1);
  }
  async tasks() {
    return this.taskList;
  }
  async tasksOfService(serviceId: string) {
    return this.taskList.filter((task) => task.serviceId === serviceId);
  }
  async findTask(term: string) {
    const task = this.taskList.find(({ id }) => id.startsWith(term));
    if (task === undefined) throw new EngineError("not-found", `task ${term} not found`);
    return task;
  }
  async *serviceLogs(selector: LogSelector, options: ServiceLogOptions) {
    const which = [...selector.serviceIds, ...selector.taskIds].join(",");
    this.calls.push(`logs ${which} ${options.tail ?? "all"} ${options.since ?? "-"} ${options.follow}`);
    yield* this.lines;
  }
  async *traffic() {
    yield { nodeId: "m".repeat(25), rows: [{ owner: "s", network: "n", received: 10, sent: 20 }] };
  }

  async secrets() {
    return this.#secrets;
  }
  async findSecret(term: string) {
    return find("secret", this.#secrets, term);
  }
  async secretData(id: string): Promise<SecretValue<Uint8Array>> {
    return new SecretValue(find("secret", this.#secrets, id).spec?.data ?? new Uint8Array());
  }
  async createSecret(spec: SecretSpec) {
    const secret = create(SecretSchema, { ...this.#object(), spec });
    this.#secrets.push(secret);
    return secret;
  }
  async updateSecret(id: string, version: bigint, { annotations }: SecretSpec) {
    this.calls.push(`update secret ${id} ${version}`);
    const { spec } = find("secret", this.#secrets, id);
    if (spec !== undefined && annotations !== undefined) spec.annotations = annotations;
  }
  async removeSecret(id: string) {
    this.#secrets.splice(this.#secrets.indexOf(find("secret", this.#secrets, id)), 1);
  }
  async configs() {
    return this.#configs;
  }
  async findConfig(term: string) {
    return find("config", this.#configs, term);
  }
  async createConfig(spec: ConfigSpec) {
    const config = create(ConfigSchema, { ...this.#object(), spec });
    this.#configs.push(config);
    return config;
  }
  async updateConfig(id: string, version: bigint) {
    this.calls.push(`update config ${id} ${version}`);
  }
  async removeConfig(id: string) {
    this.#configs.splice(this.#configs.indexOf(find("config", this.#configs, id)), 1);
  }
  async putVersion(kind: "secret" | "config", term: string, data: SecretValue<Uint8Array>) {
    const all: readonly Named[] = kind === "secret" ? this.#secrets : this.#configs;
    this.calls.push(`version of ${kind} ${find(kind, all, term).id}: ${Buffer.from(data.reveal())}`);
    return { version: 2, services: ["web"] };
  }
  async checkPlan() {
    return new Map<string, string>();
  }
  async registryAuthFor() {
    return undefined;
  }
  async registries() {
    return this.#registries;
  }
  async saveRegistry(server: string, auth: SecretValue<string>) {
    const username = String(parseJsonObject(auth.reveal())["username"] ?? "");
    this.#registries.push({ registry: server, username, updatedAt: new Date(0) });
  }
  async removeRegistry(server: string) {
    const at = this.#registries.findIndex(({ registry }) => registry === server);
    if (at < 0) throw new EngineError("not-found", `no login is stored for registry ${server}`);
    this.#registries.splice(at, 1);
  }

  async resources<T>(kind: ResourceKind<T>) {
    return decodeResources(kind, this.#resources);
  }
  async updatePolicy(): Promise<void> {
    throw new EngineError("unsupported", "the services in memory have no network policy");
  }
  async putResource(kind: string, name: string, json: string) {
    await this.removeResource(kind, name);
    this.#resources = [...this.#resources, { kind, name, json }];
    return json;
  }
  async removeResource(kind: string, name: string) {
    this.#resources = this.#resources.filter((one) => one.kind !== kind || one.name !== name);
  }

  #object(): { readonly id: string; readonly meta: Meta } {
    const index = this.#next++;
    const stamp = { seconds: 1767323045n, nanos: index };
    const meta = create(MetaSchema, { version: { index: BigInt(index) }, createdAt: stamp, updatedAt: stamp });
    return { id: String(index).padStart(25, "s"), meta };
  }
}

function find<T extends Named>(kind: string, all: readonly T[], term: string): T {
  const found =
    all.find(({ id }) => id === term) ??
    all.find(({ spec }) => spec?.annotations?.name === term) ??
    all.find(({ id }) => term !== "" && id.startsWith(term));
  if (found === undefined) throw new EngineError("not-found", `${kind} ${term} not found`);
  return found;
}
