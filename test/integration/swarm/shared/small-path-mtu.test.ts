// Tests a swarm whose hosts have links with an MTU of 1500, on a path that drops packets above 1400 without ICMP.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import "../../../support/etcd.ts";
import { command, eventually, succeeds, withLab } from "../../../support/lab.ts";
import { votersOf } from "../../../support/managers.ts";

const blackHole = `table ip path {
  counter lostTcp {}
  counter fullGossip {}
  chain in {
    type filter hook prerouting priority -500
    iifname != "eth0" accept
    ip length > 1400 ip protocol tcp counter name lostTcp
    ip length > 1400 drop
    ip length > 1200 tcp sport 7946 counter name fullGossip
    ip length > 1200 tcp dport 7946 counter name fullGossip
  }
}`;

test("managers join, share their records and exchange names", { skip: process.getuid?.() !== 0 }, async () => {
  await withLab("wsmallmtu", 3, async (lab) => {
    const inHost = (number: number, ...words: readonly string[]) =>
      succeeds(words.join(" "), () => lab.inHost(number, ...words));
    const counted = async (number: number, name: string) =>
      Number(/packets (\d+)/.exec(await inHost(number, "nft", `list counter ip path ${name}`))?.[1]);
    for (const { number } of lab.hosts) {
      // Without offloading, packets between namespaces have the size that they would have on a wire.
      await inHost(number, "ip", "link", "set", "eth0", "gso_max_segs", "1");
      await inHost(number, "nft", blackHole);
    }
    const { address } = lab.host(1);
    await inHost(2, "ping", "-c1", "-W10", "-s1300", address);
    assert.match((await lab.inHost(2, "ping", "-c1", "-W1", "-s1400", address)).stdout, /100% packet loss/);

    await lab.ok(1, "swarm", "init", "--advertise-addr", address);
    const token = await lab.ok(1, "swarm", "join-token", "-q", "manager");
    for (const number of [2, 3]) await lab.ok(number, "swarm", "join", "--token", token, `${address}:2377`);
    await eventually("three managers vote", async () => (await votersOf(lab.host(3))) === 3);
    const input = randomBytes(50_000).toString("hex");
    const create = ["docker", "-H", `unix://${lab.host(2).socket}`, "config", "create", "large", "-"];
    await succeeds("config create", () => command(create, { input }));
    await eventually("another manager has the record", async () =>
      (await lab.docker(3, "config", "inspect", "--pretty", "large")).stdout.includes(input),
    );

    await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "cloth");
    const aliases = Array.from({ length: 30 }, () => randomBytes(25).toString("hex"));
    for (const some of [0, 10, 20].map((first) => aliases.slice(first, first + 10))) {
      const names = some.map((alias) => `--network-alias=${alias}`);
      await lab.ok(1, "run", "-d", "--network", "cloth", ...names, "toolbox", "sleep", "600");
    }
    await lab.ok(3, "run", "-d", "--name", "client", "--network", "cloth", "toolbox", "sleep", "600");
    await eventually("a name of another host answers", async () => {
      return (await lab.docker(3, "exec", "client", "ping", "-c1", "-W1", aliases[0] ?? "")).code === 0;
    });
    assert.ok((await counted(3, "fullGossip")) > 0, "gossip has sent full segments");
    for (const { number } of lab.hosts) assert.equal(await counted(number, "lostTcp"), 0);
    assert.equal(await lab.ok(1, "node", "ls", "--format", "{{.Status}}"), "Ready\nReady\nReady");
  });
});
