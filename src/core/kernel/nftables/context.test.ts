import assert from "node:assert/strict";
import { test } from "node:test";
import { silentLog } from "../../../lib/base/log.ts";
import { needsPrivileges } from "../../../lib/base/testing-programs.ts";
import { unshareNetwork } from "../ffi/libc.ts";
import { SpareMemory } from "../ffi/spare-memory.ts";
import type { KernelObject } from "../model.ts";
import { openKernel } from "../open.ts";

const tableCount = 100;

function tables(address: string): readonly KernelObject[] {
  return Array.from({ length: tableCount }, (_, index): readonly KernelObject[] => {
    const name = `weft-t${index}`;
    const table = { family: "ip", name, body: "map m { type inet_service : ipv4_addr; }" } as const;
    const element = { family: "ip", table: name, set: "m", key: "80", value: address } as const;
    return [
      { kind: "nft-table", ns: "host", table },
      { kind: "nft-element", ns: "host", element },
    ];
  }).flat();
}

function bytesOutsideHeap(spare: SpareMemory): number {
  spare.release();
  const { rss, heapTotal } = process.memoryUsage();
  return rss - heapTotal;
}

test("libnftables keeps nothing of the tables after a change or a listing", needsPrivileges("nft"), async () => {
  const { signal } = new AbortController();
  unshareNetwork("leave the machine's network namespace");
  await using kernel = await openKernel({ log: silentLog }, signal);
  const spare = new SpareMemory();
  const before = bytesOutsideHeap(spare);
  const assertReleased = (step: string) => {
    // The library's cache of these tables has at least 25 MiB.
    const grownMiB = (bytesOutsideHeap(spare) - before) / 2 ** 20;
    assert.ok(grownMiB < 12, `${grownMiB} MiB after ${step}`);
  };

  await kernel.reconcile("tables", tables("10.0.0.1"), signal);
  await kernel.reconcile("tables", tables("10.0.0.2"), signal);
  assertReleased("a change");

  await kernel.nftCounters("host", { family: "ip", name: "weft-t0" });
  assertReleased("a listing");
});
