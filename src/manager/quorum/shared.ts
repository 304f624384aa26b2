import type { Scope } from "../../base/scope.ts";
import type { Election, EtcdClient, EtcdMember } from "../../store/etcd/mod.ts";
import type { Tunnel } from "./tunnel.ts";

/** The parts that exist while several managers share the records. */
export interface Shared {
  readonly member: EtcdMember;
  readonly client: EtcdClient;
  /** A connection of its own, so that the renewal of the lease does not wait behind records. */
  readonly electionClient: EtcdClient;
  readonly tunnel: Tunnel;
  readonly election: Election;
  readonly scope: Scope;
}

export function reconnect({ client, electionClient }: Shared): void {
  client.reconnect();
  electionClient.reconnect();
}

export async function close({ scope, tunnel, client, electionClient, member }: Shared): Promise<void> {
  // The election ends first, and gives up the lead while etcd still answers.
  await scope[Symbol.asyncDispose]();
  client[Symbol.dispose]();
  electionClient[Symbol.dispose]();
  await member[Symbol.asyncDispose]();
  tunnel[Symbol.dispose]();
}
