// How large records and writes may be. The limits hold for a single manager too, because its records go into etcd when a
// second one joins. Pure.
import { create, toBinary } from "@bufbuild/protobuf";
import { EngineError } from "../../../lib/base/errors.ts";
import { type Kind, type Objects, schemas } from "./object-records.ts";

const mebibyte = 1024 * 1024;

/** compat: Docker's managers store no more in one write. */
const maxSpecBytes = 1.5 * mebibyte;
/** A service has two specs, and tasks and nodes have copies of their networks. */
const maxRecordBytes = 4 * mebibyte;
/** A write with so much is full. It can still take the largest record. */
export const fullWrite = { bytes: mebibyte, records: 512 } as const;
/** A commit is at most a full write and this. etcd takes 8 MiB, and 20,000 keys. */
const maxWriteBytes = 6.5 * mebibyte;
/** Each key counts so much besides its value. That covers the key and the encryption, and limits the number of keys. */
export const keyBytes = 512;

interface Replacement {
  readonly kind: Kind;
  readonly before: Objects[Kind] | undefined;
  readonly after: Objects[Kind];
  /** The size of `after`. */
  readonly bytes: number;
}

/** An object that is already too large may change as long as it does not grow. @throws {EngineError} `invalid` */
export function checkRecordSize({ kind, before, after, bytes }: Replacement): void {
  if (bytes <= maxSpecBytes) return;
  const check = (what: string, limit: number, partOf: (object: Objects[Kind]) => Record<string, unknown>) => {
    const sizeOf = (object: Objects[Kind]) => toBinary(schemas[kind], create(schemas[kind], partOf(object))).length;
    const size = sizeOf(after);
    if (size <= limit || (before !== undefined && size <= sizeOf(before))) return;
    const text = `${what} is too large: it has ${size} bytes, and the managers store at most ${limit}`;
    throw new EngineError("invalid", `${text}. Put large values into configs or files instead of labels and variables`);
  };
  // A task's spec is a copy of one that was accepted.
  if (kind !== "task") check(`the spec of this ${kind}`, maxSpecBytes, ({ spec }) => ({ spec }));
  // The reports of nodes have their own limits, and must always fit.
  check(`the record of this ${kind}`, maxRecordBytes, (object) => {
    return { ...object, meta: undefined, status: undefined, description: undefined };
  });
}

/** @throws {EngineError} `exhausted` */
export function checkWriteSize(bytes: number): void {
  if (bytes <= maxWriteBytes) return;
  const text = `this change is too large: it rewrites over ${maxWriteBytes} bytes of the swarm's records at once`;
  throw new EngineError("exhausted", `${text}. Change fewer objects at a time, or make their specs smaller`);
}
