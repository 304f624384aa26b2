import { EngineError } from "../../../lib/base/errors.ts";
import { Secret as SecretValue } from "../../../lib/base/secret.ts";
import type { Config, Secret, Service, Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { Features } from "../../shared/feature.ts";
import type { SubnetRemoval } from "../../shared/network-update.ts";
import type { Resource, ResourceKind } from "../../shared/resources/kind.ts";
import { resourcesOf } from "../../shared/resources/stored.ts";
import type { ObjectStore, View } from "../../shared/state/objects.ts";
import { subnetRemovalsOf } from "../../shared/state/subnet-holders.ts";
import type { RegistryLogin, ServicePlan, ServiceRecords } from "../../shared/swarm.ts";
import { type BackupOverview, backupOverviewOf } from "../../shared/volumes/backups.ts";
import { type DataLocation, dataLocationsOf } from "../../shared/volumes/inventory.ts";
import type {
  DrainStatus,
  NodeDrain,
  RestoredVolumes,
  RestorePlan,
  RestoreRequest,
  VolumeMoveStatus,
  VolumeStatus,
} from "../../shared/volumes/model.ts";
import { findMove } from "../../shared/volumes/move-status.ts";
import { volumeStatusesOf, withVolumeWarnings } from "../../shared/volumes/status.ts";
import { loginFor } from "../dispatcher/registry-auth.ts";
import { drainsOf, followDrain } from "../volumes/moves/drain-status.ts";
import { planRestore } from "../volumes/restores/plan.ts";
import { untilRestored } from "../volumes/restores/switch.ts";
import { withoutData } from "./data-writes.ts";
import { findObject } from "./lookups.ts";
import { checkPlan } from "./plan-check.ts";
import { loginsOf } from "./registry-logins.ts";

/** The requests that any manager can answer, because it has a copy of the swarm's records. */
export class CopiedRecords implements ServiceRecords {
  readonly #objects: ObjectStore;
  readonly #features: Features;

  constructor(objects: ObjectStore, features: Features) {
    this.#objects = objects;
    this.#features = features;
  }

  view(): View {
    return this.#objects;
  }

  async services(): Promise<readonly Service[]> {
    return this.#objects.list("service");
  }

  async findService(term: string): Promise<Service> {
    return findObject(this.#objects, "service", term);
  }

  async tasks(): Promise<readonly Task[]> {
    return this.#objects.list("task").map((task) => withVolumeWarnings(this.#objects, task));
  }

  async tasksOfService(serviceId: string): Promise<readonly Task[]> {
    return this.#objects.tasksOf("service", serviceId).map((task) => withVolumeWarnings(this.#objects, task));
  }

  async findTask(term: string): Promise<Task> {
    return withVolumeWarnings(this.#objects, findObject(this.#objects, "task", term));
  }

  async secrets(): Promise<readonly Secret[]> {
    return this.#objects.list("secret").map(withoutData);
  }

  async findSecret(term: string): Promise<Secret> {
    return withoutData(findObject(this.#objects, "secret", term));
  }

  async secretData(id: string): Promise<SecretValue<Uint8Array>> {
    const data = this.#objects.get("secret", id)?.spec?.data;
    if (data === undefined) throw new EngineError("not-found", `secret ${id} not found`);
    return new SecretValue(data);
  }

  async configs(): Promise<readonly Config[]> {
    return this.#objects.list("config");
  }

  async findConfig(term: string): Promise<Config> {
    return findObject(this.#objects, "config", term);
  }

  async registries(): Promise<readonly RegistryLogin[]> {
    return loginsOf(this.#objects);
  }

  async checkPlan(plan: ServicePlan): Promise<ReadonlyMap<string, string>> {
    return await this.#objects.preview((draft) => checkPlan(draft, plan, this.#features));
  }

  async registryAuthFor(image: string): Promise<SecretValue<string> | undefined> {
    const login = loginFor(this.#objects, image);
    return login && new SecretValue(Buffer.from(login).toString("base64url"));
  }

  async volumes(): Promise<readonly VolumeStatus[]> {
    return volumeStatusesOf(this.#objects);
  }

  async subnetRemovals(): Promise<readonly SubnetRemoval[]> {
    return subnetRemovalsOf(this.#objects);
  }

  async drains(): Promise<readonly NodeDrain[]> {
    return drainsOf(this.#objects);
  }

  followDrain(nodeId: string, signal: AbortSignal): AsyncIterable<DrainStatus> {
    return followDrain(this.#objects, nodeId, signal);
  }

  volumeMove(id: string, { wait }: { readonly wait: boolean }, signal: AbortSignal): Promise<VolumeMoveStatus> {
    return findMove(this.#objects, { id, wait }, signal);
  }

  async dataLocations(): Promise<readonly DataLocation[]> {
    return dataLocationsOf(this.#objects);
  }

  async backups(): Promise<BackupOverview | undefined> {
    return backupOverviewOf(this.#objects);
  }

  async planRestore(request: RestoreRequest): Promise<RestorePlan> {
    return planRestore(this.#objects, request);
  }

  untilRestored(restored: RestoredVolumes, signal: AbortSignal): Promise<void> {
    return untilRestored(this.#objects, restored, signal);
  }

  async resources<T>(kind: ResourceKind<T>): Promise<readonly Resource<T>[]> {
    return resourcesOf(this.#objects, kind);
  }
}
