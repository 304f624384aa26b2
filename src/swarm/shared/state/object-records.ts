import { type DescMessage, fromBinary, toBinary } from "@bufbuild/protobuf";
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { DecodeError } from "../../../lib/base/errors.ts";
import type { Change, Seal } from "../../../lib/store/mod.ts";
import {
  type Cluster,
  ClusterSchema,
  type Config,
  ConfigSchema,
  type Endpoint,
  EndpointSchema,
  type Network,
  NetworkSchema,
  type Node,
  NodeSchema,
  type Secret,
  SecretSchema,
  type Service,
  ServiceSchema,
  type Task,
  TaskSchema,
  type WeftResource,
  WeftResourceSchema,
  type WeftVolume,
  type WeftVolumeMove,
  WeftVolumeMoveSchema,
  WeftVolumeSchema,
} from "../../../lib/wire/gen/swarm_objects_pb.ts";

/** The manager's objects by kind: swarmkit's messages, never changed in place. */
export interface Objects {
  cluster: Cluster;
  node: Node;
  network: Network;
  service: Service;
  task: Task;
  secret: Secret;
  config: Config;
  resource: WeftResource;
  volume: WeftVolume;
  move: WeftVolumeMove;
}
export type Kind = keyof Objects;

export const schemas: Readonly<Record<Kind, DescMessage>> = {
  cluster: ClusterSchema,
  node: NodeSchema,
  network: NetworkSchema,
  service: ServiceSchema,
  task: TaskSchema,
  secret: SecretSchema,
  config: ConfigSchema,
  resource: WeftResourceSchema,
  volume: WeftVolumeSchema,
  move: WeftVolumeMoveSchema,
};

/** The keys of all records of a manager begin with this and a slash. */
export const prefix = "swarm";
export const versionKey = `${prefix}/version`;
const recordVersion = 1;

/** An object of a swarm, with its kind. */
export type SwarmObject = { [K in Kind]: { readonly kind: K; readonly object: Objects[K] } }[Kind];

/**
 * The records of a swarm that was kept elsewhere. Its objects keep their versions and times.
 * @param index the number of the last write there.
 */
export function recordsOfImported(objects: readonly SwarmObject[], index: bigint, seal: Seal): readonly Change[] {
  return [
    ...objects.map(({ kind, object }): Change => {
      const key = keyOfObject(kind, object.id);
      return { kind: "put", key, value: encodeRecord(kind, key, object, seal) };
    }),
    indexRecord(index),
  ];
}

export function indexRecord(index: bigint): Change {
  return { kind: "put", key: versionKey, value: new TextEncoder().encode(String(index)) };
}

export function keyOfObject(kind: Kind, id: string): string {
  return `${prefix}/${kind}/${id}`;
}

export function decodeIndex(value: Uint8Array): bigint {
  return BigInt(new TextDecoder().decode(value));
}

/** The object that a key stands for; undefined for other records. */
export function parseObjectKey(key: string): { readonly kind: Kind; readonly id: string } | undefined {
  const [, kind = "", id] = key.split("/");
  return id !== undefined && Object.hasOwn(schemas, kind) ? { kind: kind as Kind, id } : undefined;
}

/** A service and its tasks share an endpoint, which never changes and is written with each change of a task's state. */
const encodedEndpoints = new WeakMap<Endpoint, Uint8Array>();
const maxUncachedPorts = 64;

export function encodeObject(kind: Kind, object: Objects[Kind]): Uint8Array {
  const hasManyPorts = "endpoint" in object && (object.endpoint?.ports.length ?? 0) > maxUncachedPorts;
  if (!hasManyPorts || object.endpoint === undefined) return toBinary(schemas[kind], object);

  // The bytes of a message are those of its fields, in any order.
  const { endpoint, ...others } = object;
  const field = kind === "task" ? TaskSchema.field.endpoint : ServiceSchema.field.endpoint;
  const bytes = encodedEndpoints.getOrInsertComputed(endpoint, () => toBinary(EndpointSchema, endpoint));
  const writer = new BinaryWriter().raw(toBinary(schemas[kind], others));
  return writer.tag(field.number, WireType.LengthDelimited).bytes(bytes).finish();
}

export function encodeRecord(kind: Kind, key: string, object: Objects[Kind], seal: Seal): Uint8Array {
  return sealRecord(key, encodeObject(kind, object), seal);
}

// A record has one version byte, then the message. All of it is encrypted, because most records contain keys, tokens or
// other secrets.
export function sealRecord(key: string, body: Uint8Array, seal: Seal): Uint8Array {
  const plain = new Uint8Array(body.length + 1);
  plain[0] = recordVersion;
  plain.set(body, 1);
  return seal.seal(plain, key);
}

export function decodeRecord(kind: Kind, key: string, value: Uint8Array, seal: Seal): Objects[Kind] {
  const plain = seal.open(value, key);
  if (plain[0] !== recordVersion)
    throw new DecodeError(key, 0, `record version ${plain[0]}, expected ${recordVersion}`);
  return fromBinary(schemas[kind], plain.subarray(1)) as unknown as Objects[Kind];
}

/** The kinds of objects by which tasks can be found: their service, node and networks. */
export type TaskOwner = "service" | "node" | "network";

export interface Holder {
  readonly kind: Kind;
  readonly id: string;
}
