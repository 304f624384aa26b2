import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { checkStored, field, schemaOf } from "../../../lib/base/stored-json.ts";
import { type Change, Collection, migrateStore, type Seal, type Store } from "../../../lib/store/mod.ts";
import { type WeftRoute, WeftRoute_Kind, WeftRouteSchema } from "../../../lib/wire/gen/swarm_dispatcher_pb.ts";
import { type Config, ConfigSchema, type Task, TaskSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { type TaskStatus, TaskStatusSchema } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { encodeObject } from "../../shared/state/object-records.ts";

/** A task of this node, and its progress. */
export interface StoredTask {
  readonly task: Task;
  readonly status: TaskStatus;
}

interface Written {
  readonly task: string;
  readonly status: string;
}

const routesMigration = "routes-apart-from-configs";

const writtenSchema = schemaOf<Written>({ task: field.string, status: field.string });

/** This node's stored work: tasks, configs and the services of feeds, encrypted. Secrets are only in memory. */
export class TaskRecords {
  readonly #store: Store;
  readonly #tasks: Collection<Written>;
  readonly #configs: Collection<string>;
  readonly #routes: Collection<string>;

  constructor(options: { readonly store: Store; readonly seal: Seal }) {
    this.#store = options.store;
    const codec = { version: 1, secret: true, upgrade: (json: unknown) => checkStored(field.string, json) };
    this.#tasks = new Collection({
      ...options,
      prefix: "swarm-task",
      codec: { version: 1, secret: true, upgrade: (json) => checkStored(writtenSchema, json) },
    });
    this.#configs = new Collection({ ...options, prefix: "swarm-task-config", codec });
    this.#routes = new Collection({ ...options, prefix: "swarm-task-route", codec });
  }

  /**
   * Up to 0.8.0, a route was stored as a config whose id began with `http.`. This is not among the host's migrations,
   * because a locked manager cannot read these records when it starts.
   */
  async migrate(): Promise<void> {
    const prefix = "http.";
    const stored = (await this.configs()).filter(({ id }) => id.startsWith(prefix));
    // Tasks must also run on a full disk, which would refuse the migration's note.
    if (stored.length === 0) return;

    const changes = stored.flatMap(({ id, spec }) => [
      this.#configs.deleteChange(id),
      this.#routes.putChange(id.slice(prefix.length), base64(spec?.data ?? new Uint8Array())),
    ]);
    await migrateStore(this.#store, [{ name: routesMigration, plan: async () => changes }]);
  }

  async tasks(): Promise<readonly StoredTask[]> {
    return (await this.#tasks.list()).map(({ value }) => ({
      task: fromBinary(TaskSchema, Buffer.from(value.task, "base64")),
      status: fromBinary(TaskStatusSchema, Buffer.from(value.status, "base64")),
    }));
  }

  async configs(): Promise<readonly Config[]> {
    return (await this.#configs.list()).map(({ value }) => fromBinary(ConfigSchema, Buffer.from(value, "base64")));
  }

  async routes(): Promise<readonly WeftRoute[]> {
    return (await this.#routes.list()).map(({ id, value }) =>
      create(WeftRouteSchema, { kind: WeftRoute_Kind.SERVICE, id, data: Buffer.from(value, "base64") }),
    );
  }

  async putTask({ task, status }: StoredTask): Promise<void> {
    await this.#tasks.put(task.id, {
      task: base64(encodeObject("task", task)),
      status: base64(toBinary(TaskStatusSchema, status)),
    });
  }

  async deleteTask(id: string): Promise<void> {
    await this.#tasks.delete(id);
  }

  async putConfig(config: Config): Promise<void> {
    await this.#configs.put(config.id, base64(toBinary(ConfigSchema, config)));
  }

  async deleteConfig(id: string): Promise<void> {
    await this.#configs.delete(id);
  }

  async putRoute({ id, data }: WeftRoute): Promise<void> {
    await this.#routes.put(id, base64(data));
  }

  async deleteRoute(id: string): Promise<void> {
    await this.#routes.delete(id);
  }

  /** Deletes all records, when the node leaves the swarm. */
  async clear(): Promise<void> {
    await this.#tasks.clear();
    await this.#configs.clear();
    await this.#routes.clear();
    await this.#store.commit(await copyDeletions(this.#store));
  }
}

/** The changes that encrypt these records for the node's new role. The migration's copies would keep the old key. */
export async function resealTasks(store: Store, from: Seal, to: Seal): Promise<readonly Change[]> {
  const prefixes = ["swarm-task/", "swarm-task-config/", "swarm-task-route/"];
  const entries = (await Promise.all(prefixes.map((prefix) => store.list(prefix)))).flat();
  const resealed = entries.map(
    ({ key, value }): Change => ({ kind: "put", key, value: to.seal(from.open(value, key), key) }),
  );
  return [...resealed, ...(await copyDeletions(store))];
}

async function copyDeletions(store: Store): Promise<readonly Change[]> {
  return (await store.list(`migration/${routesMigration}/`)).map(({ key }) => ({ kind: "delete", key }));
}

function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("base64");
}
