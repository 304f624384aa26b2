import { Hub } from "../../../lib/base/async.ts";
import { leaveGroup } from "../../../lib/base/groups.ts";
import type { RemoteName } from "../model/swarm.ts";

export interface RecordChange {
  readonly networkId: string;
  /** The record before and after the change, as far as it exists. */
  readonly records: readonly RemoteName[];
}

/** The records of all endpoints on networks with names, local and remote, including tasks that are not healthy yet. */
export class EndpointRecords {
  readonly changes = new Hub<RecordChange>();
  readonly #networks = new Map<string, Map<string, RemoteName>>();

  /** In the order in which the endpoints got their names. */
  on(networkId: string): readonly RemoteName[] {
    return [...(this.#networks.get(networkId)?.values() ?? [])];
  }

  set(networkId: string, record: RemoteName): void {
    const records = this.#networks.getOrInsertComputed(networkId, () => new Map<string, RemoteName>());
    const before = records.get(record.endpointId);
    if (before?.name !== record.name) records.delete(record.endpointId);
    records.set(record.endpointId, record);
    this.changes.emit({ networkId, records: before === undefined ? [record] : [before, record] });
  }

  delete(networkId: string, endpointId: string): void {
    const before = this.#networks.get(networkId)?.get(endpointId);
    if (before === undefined) return;
    leaveGroup(this.#networks, networkId, endpointId);
    this.changes.emit({ networkId, records: [before] });
  }

  deleteNetwork(networkId: string): void {
    this.#networks.delete(networkId);
  }
}
