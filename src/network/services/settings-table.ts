import * as z from "zod";
import { Hub } from "../../base/async.ts";
import { parseIp } from "../../base/ip.ts";
import type { Log } from "../../base/log.ts";
import { type Change, Collection, type Seal, type Store } from "../../store/mod.ts";
import { serviceWorkloadSchema } from "../policy/identity.ts";
import { differ, type ServiceSettings, type SettingsUpdate } from "../service-settings.ts";

const ports = z.array(
  z.object({
    name: z.string(),
    protocol: z.enum(["tcp", "udp", "sctp"]),
    targetPort: z.number(),
    publishedPort: z.number(),
  }),
);

const stored: z.ZodType<ServiceSettings> = z.object({
  serviceId: z.string(),
  version: z.number(),
  task: z.object({
    sourceAffinity: z.boolean(),
    masquerade: z.boolean(),
    nodeAffinity: z.literal(true).exactOptional(),
    affinityLabel: z.string().exactOptional(),
    egress: z.array(z.string()).exactOptional(),
    directIpv6: z.literal(true).exactOptional(),
    drainMs: z.number().exactOptional(),
  }),
  namedPorts: ports,
  exclusive: z.object({ addresses: z.array(z.string().transform(parseIp)), ports }).exactOptional(),
  virtualIps: z.record(z.string(), z.string().transform(parseIp)),
  workload: serviceWorkloadSchema.exactOptional(),
});

interface SettingsTableDeps {
  readonly store: Store;
  readonly seal: Seal;
  readonly log: Log;
}

/**
 * The network settings of all services on this node. Only the leading manager writes them. They are stored, so they
 * are in force before the first sandbox is opened after a restart, with or without a manager.
 */
export class SettingsTable implements AsyncDisposable {
  /** Reports the ids of services whose settings were added, changed or dropped. */
  readonly changes = new Hub<ReadonlySet<string>>();
  readonly #deps: SettingsTableDeps;
  readonly #records: Collection<ServiceSettings>;
  readonly #settings = new Map<string, ServiceSettings>();
  /** Ids of services whose record is out of date. */
  readonly #unsaved = new Set<string>();
  #saving: Promise<void> = Promise.resolve();

  constructor(deps: SettingsTableDeps) {
    this.#deps = deps;
    const codec = { version: 1, upgrade: (json: unknown) => stored.parse(json) };
    this.#records = new Collection({ store: deps.store, seal: deps.seal, prefix: "service-settings", codec });
  }

  async load(): Promise<void> {
    for (const { value } of await this.#records.list()) this.#settings.set(value.serviceId, value);
  }

  get(serviceId: string): ServiceSettings | undefined {
    return this.#settings.get(serviceId);
  }

  all(): Iterable<ServiceSettings> {
    return this.#settings.values();
  }

  /** Takes effect at once, and is stored afterwards: a full disk does not hold a setting back. */
  update({ isComplete, changed, removed }: SettingsUpdate): void {
    const dropped = new Set(isComplete ? this.#settings.keys() : removed);
    const affected = new Set<string>();
    for (const received of changed) {
      const { serviceId, version } = received;
      const before = this.#settings.get(serviceId);
      // A leader of an earlier release must not lift the rules.
      const settings = before?.workload === undefined ? received : { workload: before.workload, ...received };
      dropped.delete(serviceId);
      if (before?.version === version && !differ(before, settings)) continue;
      this.#settings.set(serviceId, settings);
      affected.add(serviceId);
    }
    for (const id of dropped) if (this.#settings.delete(id)) affected.add(id);
    for (const id of affected) this.#unsaved.add(id);
    if (this.#unsaved.size > 0) this.#saving = this.#saving.then(() => this.#save());
    if (affected.size > 0) this.changes.emit(affected);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#saving;
  }

  /** Never rejects. What could not be written is written with the manager's next message. */
  async #save(): Promise<void> {
    const ids = [...this.#unsaved];
    this.#unsaved.clear();
    if (ids.length === 0) return;
    try {
      await this.#deps.store.commit(ids.map((id) => this.#changeOf(id)));
    } catch (error) {
      for (const id of ids) this.#unsaved.add(id);
      this.#deps.log.warn("cannot store the settings of services", { error });
    }
  }

  #changeOf(serviceId: string): Change {
    const settings = this.#settings.get(serviceId);
    return settings === undefined
      ? this.#records.deleteChange(serviceId)
      : this.#records.putChange(serviceId, settings);
  }
}
