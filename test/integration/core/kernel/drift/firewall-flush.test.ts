// Tests a guard while somebody flushes nftables again and again, and packets are on their way that it must stop: none
// gets through, and the guard's own table is back each time.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type KernelObject, type NftTable, openKernel } from "../../../../../src/core/kernel/mod.ts";
import { silentLog } from "../../../../../src/lib/base/log.ts";
import { eventually } from "../../../../support/lab.ts";
import { inOwnMachine, shell } from "../../../../support/network-world.ts";

const signal = new AbortController().signal;
/** After this many flushes, repairs of other tables would have to wait for 8 s and more. */
const flushes = 25;
const limitMs = 6000;

const guardOf = (priority: string): NftTable => ({
  family: "ip",
  name: "weft-test",
  isGuard: true,
  body: `set stopped { typeof @th,64,8; }
chain coming {
  type filter hook input priority ${priority}; policy accept;
  udp dport 4789 @th,64,8 @stopped drop
}`,
});

function objects(key: string, priority = "raw"): readonly KernelObject[] {
  const element = { family: "ip", table: "weft-test", set: "stopped", key } as const;
  return [
    { kind: "nft-table", ns: "host", table: guardOf(priority) },
    { kind: "nft-element", ns: "host", element },
  ];
}

/** A program that sends 1, 2 and 3 in turn, as long as it lives. */
const sender = `
const socket = require("node:dgram").createSocket("udp4");
let turn = 0;
setInterval(() => {
  for (let i = 0; i < 30; i++) socket.send(Uint8Array.of(1 + (turn++ % 3)), 4789, "127.0.0.1");
}, 1);`;

async function isBack(): Promise<void> {
  for (const end = performance.now() + limitMs; !/^table ip weft-test$/m.test(shell("nft list tables"));) {
    assert.ok(performance.now() < end, "the table is not back");
    await sleep(5);
  }
}

inOwnMachine(import.meta.filename, () => {
  test("a guard is restored before the tables that let packets in, so that weftd may die in between", async () => {
    await using kernel = await openKernel({ log: silentLog, keeps: true }, signal);
    const table: NftTable = { family: "ip", name: "weft-ports", body: "chain empty {}" };
    await kernel.reconcile("ports", [{ kind: "nft-table", ns: "host", table }], signal);
    await kernel.reconcile("guard", objects("1"), signal);
    shell("nft flush ruleset");
    // The kernel lists tables in the order of their creation.
    const tables = () => shell("nft list tables").match(/weft-(ports|test)$/gm);
    await eventually("both are back", () => tables()?.length === 2);
    assert.deepEqual(tables(), ["weft-test", "weft-ports"]);
    for (const unit of ["ports", "guard"]) await kernel.reconcile(unit, [], signal);
  });

  test("what a guard stops does not get through while tables are flushed, and what it lets go does", async () => {
    shell("ip link set lo up");
    await using kernel = await openKernel({ log: silentLog, keeps: true }, signal);
    await kernel.reconcile("one", objects("1"), signal);
    await kernel.reconcile("two", objects("2"), signal);
    const heard = new Map<number, number>();
    const receiver = createSocket("udp4");
    receiver.on("message", ([kind = 0]) => void heard.set(kind, 1 + (heard.get(kind) ?? 0)));
    receiver.bind(4789, "127.0.0.1");
    await once(receiver, "listening");
    const child = spawn(process.execPath, ["-e", sender], { stdio: "ignore" });
    const hears = async (kind: number) => {
      const before = heard.get(kind) ?? 0;
      while ((heard.get(kind) ?? 0) < before + 10) await sleep(5);
    };
    try {
      await hears(3);
      for (let i = 0; i < flushes; i++) {
        shell("nft flush ruleset");
        await isBack();
      }
      await hears(3);
      assert.deepEqual([...heard.keys()], [3]);

      await kernel.reconcile("one", [], signal);
      await hears(1);
      shell("nft flush ruleset");
      await isBack();
      // The table changes, and its copy with it.
      await kernel.reconcile("two", objects("2", "filter"), signal);
      shell("nft flush ruleset");
      await hears(1);
      assert.equal(heard.get(2), undefined);
      await kernel.reconcile("two", [], signal);
      await hears(2);
      assert.doesNotMatch(shell("nft list tables"), /weft-test/);
    } finally {
      child.kill("SIGKILL");
      receiver.close();
    }
  });
});
