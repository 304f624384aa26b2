import * as z from "zod";
import { Hub } from "../../../lib/base/async.ts";
import { parseIp } from "../../../lib/base/ip.ts";
import { StoredTable, type StoredTableDeps } from "../../../lib/store/mod.ts";
import { taskSettingsSchema, wholeServiceSettingsSchema } from "../labels/settings.ts";
import { serviceWorkloadSchema } from "../model/owner.ts";
import { differ, type ServiceSettings, type SettingsUpdate } from "../model/service-settings.ts";

const stored: z.ZodType<ServiceSettings> = z.object({
  serviceId: z.string(),
  version: z.number(),
  task: taskSettingsSchema,
  ...wholeServiceSettingsSchema.shape,
  virtualIps: z.record(z.string(), z.string().transform(parseIp)),
  formerVirtualIps: z
    .array(z.object({ networkId: z.string(), address: z.string().transform(parseIp) }))
    .exactOptional(),
  names: z.record(z.string(), z.array(z.string())).exactOptional(),
  blueGreen: z.object({ previousTasks: z.array(z.string()), isSwitched: z.boolean() }).exactOptional(),
  workload: serviceWorkloadSchema.exactOptional(),
});

/**
 * The network settings of all services on this node. Only the leading manager writes them. They are stored, so they
 * are in force before the first sandbox is opened after a restart, with or without a manager.
 */
export class SettingsTable implements AsyncDisposable {
  /** Reports the ids of services whose settings were added, changed or dropped. */
  readonly changes = new Hub<ReadonlySet<string>>();
  readonly #table: StoredTable<ServiceSettings>;

  constructor(deps: StoredTableDeps) {
    this.#table = new StoredTable(deps, {
      prefix: "service-settings",
      codec: { version: 1, upgrade: (json) => stored.parse(json) },
      idOf: ({ serviceId }) => serviceId,
      isSame: (one, other) => one.version === other.version && !differ(one, other),
    });
  }

  load(): Promise<void> {
    return this.#table.load();
  }

  get(serviceId: string): ServiceSettings | undefined {
    return this.#table.get(serviceId);
  }

  all(): Iterable<ServiceSettings> {
    return this.#table.values();
  }

  update(update: SettingsUpdate): void {
    // A leader of an earlier release must not lift the rules.
    const changed = update.changed.map((received) => {
      const workload = this.get(received.serviceId)?.workload;
      return workload === undefined ? received : { workload, ...received };
    });
    const affected = this.#table.update({ ...update, changed });
    if (affected.length > 0) this.changes.emit(new Set(affected.map(({ serviceId }) => serviceId)));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#table.flush();
  }
}
