// Instrumented sources import this file, so it must import none of them. All processes count in one file that they map
// into their memory: a daemon that is killed loses nothing, and nothing is written or merged for each process.
import { closeSync, fstatSync, openSync } from "node:fs";
import koffi from "koffi";

/** Where the counters of a source file are: one for each statement, function, and arm of a branch, in this order. */
export interface CounterLayout {
  readonly first: number;
  readonly statements: number;
  readonly functions: number;
  /** The number of arms of each branch. */
  readonly branches: readonly number[];
}

/** The counters of a source file, by the names that Istanbul's code uses. */
export interface FileCounters {
  readonly s: Float64Array;
  readonly f: Float64Array;
  readonly b: readonly Float64Array[];
}

const readAndWrite = 0x3;
const mapShared = 0x1;
let mapped: Float64Array | undefined;

export function sizeOf({ statements, functions, branches }: CounterLayout): number {
  return branches.reduce((sum, arms) => sum + arms, statements + functions);
}

export function countersIn(all: Float64Array, layout: CounterLayout): FileCounters {
  let next = layout.first;
  const take = (count: number) => {
    next += count;
    return all.subarray(next - count, next);
  };
  return { s: take(layout.statements), f: take(layout.functions), b: layout.branches.map(take) };
}

/** The function by which the code of one source file gets its counters. */
export function openCounters(path: string, layout: CounterLayout): () => FileCounters {
  mapped ??= map(path);
  const counters = countersIn(mapped, layout);
  return () => counters;
}

function map(path: string): Float64Array {
  let fd: number;
  try {
    fd = openSync(path, "r+");
  } catch {
    // A process of another user counts nothing: writes beyond the end of a typed array are ignored.
    return new Float64Array(0);
  }
  try {
    const { size } = fstatSync(fd);
    // ffi/library.ts wants this size, and cannot set it after the first library.
    koffi.config({ async_stack_size: 512 * 1024 });
    const mmap = koffi.load("libc.so.6").func("void *mmap(void *, size_t, int, int, int, long)");
    const address = mmap(null, size, readAndWrite, mapShared, fd, 0);
    if (BigInt.asIntN(64, koffi.address(address)) === -1n)
      throw new Error(`cannot map ${path}: errno ${koffi.errno()}`);
    return new Float64Array(koffi.view(address, size));
  } finally {
    closeSync(fd);
  }
}
