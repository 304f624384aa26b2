import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { type ContractSubject, kernelContract } from "../../../../src/core/kernel/contract.ts";
import { parentLinkContract } from "../../../../src/core/kernel/contract-parents.ts";
import { LowDescriptors } from "../../../../src/core/kernel/ffi/descriptors.ts";
import { unshareNetwork } from "../../../../src/core/kernel/ffi/libc.ts";
import { inNamespace } from "../../../../src/core/kernel/ffi/namespace.ts";
import type { Netns } from "../../../../src/core/kernel/mod.ts";
import { openKernel } from "../../../../src/core/kernel/mod.ts";
import { Namespaces, namespaceFiles, removeNamespaceFile } from "../../../../src/core/kernel/netns/namespaces.ts";
import { NftContexts } from "../../../../src/core/kernel/nftables/contexts.ts";
import { elementsInListing } from "../../../../src/core/kernel/nftables/listing.ts";
import { compareText } from "../../../../src/core/kernel/plan.ts";
import { readSysctl } from "../../../../src/core/kernel/sysctl/sysctl.ts";
import { silentLog } from "../../../../src/lib/base/log.ts";

// The sweeps in this file must not find what other engines keep in this machine's namespace.
unshareNetwork("leave the machine's network namespace");

const signal = new AbortController().signal;

async function openSubject(): Promise<ContractSubject> {
  const directory = mkdtempSync("/run/wk-contract-");
  const open = () => openKernel({ log: silentLog }, signal);
  const kernels = [await open()];
  const namespaces = new Namespaces();
  const low = LowDescriptors.reserve(2);
  const nft = new NftContexts(namespaces, low);
  const fdOf = (ns: Netns) => {
    const fresh = new Namespaces();
    closers.push(() => fresh[Symbol.asyncDispose]());
    return fresh.get(ns).fd;
  };
  const closers: (() => Promise<void>)[] = [];
  return {
    kernel: kernels[0] as Awaited<ReturnType<typeof open>>,
    directory,
    elements: (ns, table, set) =>
      nft.use(ns, async (context) => {
        const listing = context.query("list", `list table ${table.family} ${table.name}`) ?? "";
        return elementsInListing(table, listing)
          .filter((element) => element.set === set)
          .map(({ key, value }) => (value === undefined ? key : `${key} : ${value}`))
          .sort(compareText);
      }),
    sysctl: (ns, key) => readSysctl(fdOf(ns), key),
    // A child inherits the namespace that the thread is in when it is started.
    addForeignLink: (ns, name) =>
      inNamespace(fdOf(ns), () => {
        // This kind of link can be moved to another namespace. The kernel chooses the name of the other end.
        execFileSync("ip", ["link", "add", name, "type", "veth"]);
      }),
    removeForeignLink: (ns, name) =>
      inNamespace(fdOf(ns), () => {
        execFileSync("ip", ["link", "delete", name]);
      }),
    async restart() {
      const made = await open();
      kernels.push(made);
      return made;
    },
    async close() {
      for (const kernel of kernels) await kernel[Symbol.asyncDispose]();
      for (const close of closers) await close();
      await nft[Symbol.asyncDispose]();
      low[Symbol.dispose]();
      await namespaces[Symbol.asyncDispose]();
      for (const path of namespaceFiles(directory)) removeNamespaceFile(path);
      rmSync(directory, { recursive: true });
    },
  };
}

// Other kinds may not be in the kernel of this machine: test/full-kernel runs this file too.
const isFullKernel = process.env["FULL_KERNEL"] !== undefined;
kernelContract("Linux", openSubject);
parentLinkContract("Linux", openSubject, {
  kinds: isFullKernel ? ["macvlan", "ipvlan", "vlan", "dummy"] : ["macvlan"],
});

test("Linux: a trial beside the main thread loads no table, and later changes are applied", async () => {
  await using kernel = await openKernel({ log: silentLog }, signal);
  const table = { family: "ip", name: "weft_test", body: "set s { type ipv4_addr; }" } as const;
  const tables = () => execFileSync("nft", ["list", "tables"], { encoding: "utf8" });

  assert.equal(await kernel.acceptsTable({ ...table, body: "chain c { jump missing; }" }), false);
  assert.equal(await kernel.acceptsTable(table), true);
  assert.doesNotMatch(tables(), /weft_test/);

  await kernel.reconcile("test", [{ kind: "nft-table", ns: "host", table }], signal);
  assert.match(tables(), /weft_test/);
  await kernel.reconcile("test", [], signal);
});

test("Linux: in a directory that another engine uses, the sweep removes the namespaces that were noted as made here", async () => {
  const directory = mkdtempSync("/run/wk-shared-");
  const at = (name: string) => `${directory}/netns/${name}`;
  const open = () => openKernel({ log: silentLog, namespaceNotes: `${directory}/notes` }, signal);
  try {
    await using others = new Namespaces();
    others.ensure(at("theirs"));
    writeFileSync(at("theirs-dead"), "");
    await using killed = await open();
    await killed.reconcile("sandbox/dead", [{ kind: "netns", path: at("own") }], signal);
    await killed.reconcile("sandbox/closed", [{ kind: "netns", path: at("closed") }], signal);
    await killed.reconcile("sandbox/closed", [], signal);
    assert.deepEqual(readdirSync(`${directory}/notes`), ["own"]);

    await using next = await open();
    assert.deepEqual(await next.sweep(`${directory}/netns`, signal), [{ kind: "netns", path: at("own") }]);
    assert.deepEqual(readdirSync(`${directory}/netns`).sort(), ["theirs", "theirs-dead"]);
    assert.deepEqual(readdirSync(`${directory}/notes`), []);
  } finally {
    for (const path of namespaceFiles(`${directory}/netns`)) removeNamespaceFile(path);
    rmSync(directory, { recursive: true });
  }
});

test("Linux: changes through a context that stays open count as our own, however many others come and go", async () => {
  await using namespaces = new Namespaces();
  using low = LowDescriptors.reserve(4);
  await using nft = new NftContexts(namespaces, low);
  const kept = await nft.use("host", async ({ port }) => port);
  await using lent = nft.open("host");

  const passing = Array.from({ length: 1000 }, () => nft.useNow("host", ({ port }) => port));

  assert.ok(nft.isOwnPort(kept));
  assert.ok(nft.isOwnPort(lent.port));
  assert.ok(nft.isOwnPort(passing.at(-1) ?? 0), "a notification may come after its context was closed");
  assert.ok(!nft.isOwnPort(passing[0] ?? 0), "the ports of closed contexts do not pile up");
});
