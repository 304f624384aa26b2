// Tests that allowed traffic is not refused while the kernel commits a change. That takes a millisecond or less, so
// other processes send packets all the time. test/full-kernel repeats the tests that only an older kernel can fail.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import type { Socket } from "node:net";
import { test } from "node:test";
import { policyTableName } from "../../../../../src/core/network/policy/filter-table.ts";
import { eventually } from "../../../../support/lab.ts";
import { hostIp, inOwnMachine, shell } from "../../../../support/network-world.ts";
import { connect, echoes, type Member, openPolicyWorld, outside, serve } from "../../../../support/policy-world.ts";

const rounds = 10;

/** Runs a script in a container's network. It has started when it prints, and it must exit when its input ends. */
async function startSender(from: Member, script: string) {
  const program = `process.stdin.resume().on("end", () => process.exit(0)); ${script}`;
  const child = spawn("nsenter", [`--net=${from.path}`, process.execPath, "-e", program]);
  const errors = child.stderr.toArray();
  const closed = once(child, "close");
  await Promise.race([once(child.stdout, "data"), closed]);
  return {
    /** Returns the script's error output. */
    async stop() {
      child.stdin.end();
      await closed;
      return (await errors).join("");
    },
    [Symbol.dispose]: () => void child.kill("SIGKILL"),
  };
}

const streamTo = (address: string) => `
  const socket = net.connect({ host: "${address}", port: 80, noDelay: true });
  const send = () => socket.write("x", () => setImmediate(send));
  socket.once("data", () => { console.log("connected"); send(); });`;

const newFlowsTo = (address: string) => `
  const socket = dgram.createSocket("udp4");
  const send = (count) => socket.send("x", 1 + (count % 65535), "${address}", () => setImmediate(send, count + 1));
  console.log("sending");
  send(0);`;

/** Exchanges enough packets for the table to cache its verdict. */
async function keepBusy(socket: Socket | undefined): Promise<void> {
  for (let count = 0; count < 200; count++) assert.equal(await echoes(socket), true);
}

async function flushRules(): Promise<void> {
  const tables = () => shell("nft list tables").split("\n").sort().join();
  const before = tables();
  shell("nft flush ruleset");
  await eventually("the tables are back", () => tables() === before);
}

inOwnMachine(import.meta.filename, () => {
  for (const [driver, mode] of [
    ["bridge", "enforce"],
    ["overlay", "enforce"],
    ["overlay", "audit"],
  ] as const) {
    test(`${driver}, ${mode}: a connection stays open and allowed while its rules change`, async () => {
      await using world = await openPolicyWorld();
      await world.network(driver, "net", 1);
      await world.setServices({ api: {}, db: { "weft.allow.from": "api:80", "weft.policy": mode } });
      const [api, db] = [await world.task("api", "net"), await world.task("db", "net")];
      using _server = await serve(world.kernel, db, { ports: [80] });
      using sender = await startSender(api, streamTo(db.ip));
      for (let round = 0; round < rounds; round++) {
        for (const rule of ["10.1.0.0/24:80", "10.1.0.0/25:70-90", "api:80-81", "api:80"])
          await world.setServices({ db: { "weft.allow.from": rule, "weft.policy": mode } });
      }
      assert.equal(await sender.stop(), "");
      const verdicts = () => new Set(world.flows.flatMap((event) => ("verdict" in event ? event.verdict : [])));
      await eventually("the connection is logged", () => verdicts().has("allowed"));
      assert.deepEqual([...verdicts()], ["allowed"]);
    });
  }

  for (const driver of ["bridge", "overlay"] as const) {
    for (const [change, before, after] of [
      ["a removed rule", { "weft.allow.from": "api:80" }, { "weft.allow.from": "api:81" }],
      ["a first rule", {}, { "weft.allow.from": "none" }],
      ["the end of an audit", { "weft.allow.from": "none", "weft.policy": "audit" }, { "weft.allow.from": "none" }],
    ] as const) {
      test(`${driver}: no packet of a busy connection passes after ${change}`, async () => {
        await using world = await openPolicyWorld();
        await world.network(driver, "net", 1);
        await world.setServices({ api: { "weft.allow.to": "db" }, db: before });
        const [api, db] = [await world.task("api", "net"), await world.task("db", "net")];
        using _server = await serve(world.kernel, db, { ports: [80] });
        const socket = await connect(world.kernel, api, db.ip, 80);
        using _socket = { [Symbol.dispose]: () => void socket?.destroy() };
        await keepBusy(socket);
        await world.setServices({ db: after });
        assert.equal(await echoes(socket), false);
      });
    }

    test(`${driver}: a busy connection keeps none open to another port, from another client, or the other way`, async () => {
      await using world = await openPolicyWorld();
      await world.network(driver, "net", 1);
      await world.setServices({ api: {}, job: {}, db: { "weft.allow.from": "api,job" } });
      const [api, job, db] = [
        await world.task("api", "net"),
        await world.task("job", "net"),
        await world.task("db", "net"),
      ];
      using stack = new DisposableStack();
      for (const server of [api, db]) stack.use(await serve(world.kernel, server, { ports: [80, 81] }));
      const open = async (from: Member, to: Member, port: number) =>
        stack.adopt(await connect(world.kernel, from, to.ip, port), (socket) => socket?.destroy());
      const [busy, second] = [await open(api, db, 80), await open(api, db, 80)];
      const revoked = [await open(api, db, 81), await open(job, db, 80), await open(db, api, 80)];
      for (const socket of revoked) await keepBusy(socket);

      await world.setServices({ db: { "weft.allow.from": "api:80", "weft.allow.to": "none" } });
      for (const socket of revoked) {
        await keepBusy(busy);
        assert.equal(await echoes(socket), false);
      }
      assert.equal(await echoes(second), true);
    });
  }

  test("no verdict for a published port is cached, not even by the segments of handshakes", async () => {
    await using world = await openPolicyWorld();
    await world.network("bridge", "net", 1);
    const publish = [
      { protocol: "tcp", containerPort: 80, hostAddress: undefined, hostPortFirst: 8080, hostPortLast: 8080 } as const,
    ];
    const web = await world.run("web", "net", { "weft.allow.clients": "any" }, { publish });
    using _server = await serve(world.kernel, web, { ports: [80] });
    for (let count = 0; count < 200; count++) {
      const socket = await connect(world.kernel, world.outside, hostIp, 8080);
      assert.equal(await echoes(socket), true);
      socket?.destroy();
    }
    assert.doesNotMatch(shell(`nft list set inet ${policyTableName} passed4`), /elements/);
  });

  for (const event of ["restarts", "flushes of nftables"] as const) {
    test(`a connection that an address range allows outlives ${event}`, async () => {
      await using world = await openPolicyWorld({ keeps: true });
      await world.network("bridge", "net", 1);
      const api = await world.run("api", "net");
      const db = await world.run("db", "net", { "weft.allow.from": "10.1.0.0/24:80" });
      using _server = await serve(world.kernel, db, { ports: [80] });
      using sender = await startSender(api, streamTo(db.ip));
      for (let round = 0; round < rounds; round++) {
        if (event === "restarts") {
          await world.restart();
          for (const { request } of [api, db]) await world.open(request);
        } else await flushRules();
      }
      assert.equal(await sender.stop(), "");
    });
  }

  test("no connection leaves with its container's address during restarts", async () => {
    await using world = await openPolicyWorld({ keeps: true });
    await world.network("bridge", "net", 1);
    const api = await world.run("api", "net");
    shell(`ip netns exec wn-out nft 'table ip seen { counter total {}; counter leaked {}; chain arriving {
      type filter hook prerouting priority -300; counter name total; ip saddr ${api.ip} counter name leaked; drop; }; }'`);
    const seen = (name: string) =>
      Number(/packets (\d+)/.exec(shell(`ip netns exec wn-out nft list counter ip seen ${name}`))?.[1]);
    // Entries expire at once, so that each datagram begins a connection.
    shell("sysctl -w net.netfilter.nf_conntrack_udp_timeout=0");
    using sender = await startSender(api, newFlowsTo(outside.public));
    for (let round = 0; round < rounds; round++) {
      await world.restart();
      await world.open(api.request);
    }
    assert.equal(await sender.stop(), "");
    assert.ok(seen("total") > 0);
    assert.equal(seen("leaked"), 0);
  });
});
