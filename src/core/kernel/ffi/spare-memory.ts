import { readFileSync, readlinkSync } from "node:fs";
import { isUnreadable, unless } from "../../../lib/base/missing.ts";
import { loadLibrary } from "./library.ts";

const MADV_DONTNEED = 4;
const libc = loadLibrary("libc.so.6");

interface Region {
  readonly start: number;
  readonly bytes: number;
}

/**
 * Gives memory back that this process holds but does not use: freed pieces, which the C library keeps for later, and
 * its own program file. Most of the file is only needed at the start; pages that are used again come from the file's
 * cache, in a millisecond.
 */
export class SpareMemory {
  readonly #regions = ownRegions();
  readonly #madvise = libc.func("int madvise(uintptr_t address, size_t length, int advice)");
  readonly #trim = libc.func("int malloc_trim(size_t kept)");

  /** If the kernel refuses, the memory stays in use. Nothing depends on it. */
  release(): void {
    this.#trim(0);
    for (const { start, bytes } of this.#regions) this.#madvise(start, bytes, MADV_DONTNEED);
  }
}

/** This process's memory regions; empty if the kernel does not show them (CONFIG_PROC_PAGE_MONITOR). */
function ownRegions(): readonly Region[] {
  const read = () => unchangedRegions(readFileSync("/proc/self/smaps", "utf8"), readlinkSync("/proc/self/exe"));
  return unless(isUnreadable, read) ?? [];
}

/**
 * The regions where a file is mapped read-only and no page differs from it. Pure.
 *
 * @param smaps the text of proc(5): `START-END r-xp … PATH`, then lines like `Anonymous: 0 kB`.
 */
export function unchangedRegions(smaps: string, path: string): readonly Region[] {
  return smaps.split(/\n(?=[0-9a-f]+-[0-9a-f]+ )/).flatMap((mapping) => {
    const [head = ""] = mapping.split("\n");
    const [, start = "", end = ""] = /^([0-9a-f]+)-([0-9a-f]+) r-[-x]p /.exec(head) ?? [];
    if (start === "" || !head.endsWith(` ${path}`) || !/^Anonymous: +0 kB$/m.test(mapping)) return [];
    return [{ start: Number.parseInt(start, 16), bytes: Number.parseInt(end, 16) - Number.parseInt(start, 16) }];
  });
}
