// Compares the backends that the kernel has for a virtual IP or a port with the records. Pure.
import { create } from "@bufbuild/protobuf";
import { type IpAddress, parseIp } from "../../../../lib/base/ip.ts";
import { type Frontend, FrontendSchema } from "../../../../lib/wire/gen/node_networks_pb.ts";
import type { TranslatedConnections } from "../../../kernel/mod.ts";
import type { Backend } from "../../services/service-table.ts";

export interface FrontendFacts {
  readonly kind: "virtual-ip" | "mesh-port" | "host-port";
  readonly address: string;
  readonly name: string;
  readonly map: string;
  readonly namespace: string;
  /** All backends of the records. */
  readonly known: readonly Pick<Backend, "address" | "traffic" | "isLocal">[];
  /** Those that should get new connections. */
  readonly wanted: ReadonlySet<IpAddress>;
  /** The backends in the kernel: for each container that has the virtual IP, or for each port of a range. */
  readonly tables: readonly { readonly subject: string; readonly backends: ReadonlySet<IpAddress> }[];
  readonly connections: ReadonlyMap<IpAddress, number>;
  readonly nameOf: (address: IpAddress) => string;
}

/** More would only repeat what is wrong. */
const maxFaults = 3;

export function describeFrontend(facts: FrontendFacts): Frontend {
  const { kind, address, name, map, namespace, wanted, tables, connections, nameOf } = facts;
  const known = new Map(facts.known.map((backend) => [backend.address, backend]));
  const used = new Set(tables.flatMap(({ backends }) => [...backends]));

  const backends = [...new Set([...known.keys(), ...used, ...connections.keys()])].map((one) => ({
    address: one,
    name: nameOf(one),
    state: known.get(one)?.traffic ?? "",
    isLocal: known.get(one)?.isLocal === true,
    isUsed: used.has(one),
    connections: connections.get(one) ?? 0,
  }));

  const faults = tables.flatMap(({ subject, backends }) => [
    ...[...wanted.difference(backends)].map((one) => `${subject} does not lead to ${one}`),
    ...[...backends.difference(wanted)].map((one) => `${subject} leads to ${one}, which should get no connections`),
  ]);
  return create(FrontendSchema, { kind, address, name, map, namespace, backends, faults: faults.slice(0, maxFaults) });
}

/** Groups the backends of a map whose keys end with a bucket's number, by the rest of the key. */
export function backendsByKey(slots: ReadonlyMap<string, string>): ReadonlyMap<string, ReadonlySet<IpAddress>> {
  const entries = Map.groupBy(slots, ([key]) => key.slice(0, key.lastIndexOf(" . ")));
  return new Map([...entries].map(([key, some]) => [key, new Set(some.map(([, backend]) => parseIp(backend)))]));
}

/** Sums up the connections of each backend. */
export function connectionsByBackend(all: readonly TranslatedConnections[]): ReadonlyMap<IpAddress, number> {
  const sums = new Map<IpAddress, number>();
  for (const { backend, count } of all) sums.set(backend, (sums.get(backend) ?? 0) + count);
  return sums;
}
