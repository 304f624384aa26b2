// Tests one swarm of hosts at providers and behind real NAT routers, which move while their containers run.
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { capture } from "../../../support/capture.ts";
import { between, found, reported } from "../../../support/doctor.ts";
import { getsThrough } from "../../../support/gets-through.ts";
import { Internet, publicAddress, publicAddress6 } from "../../../support/internet.ts";
import { eventually, restart, type TestLab, withLab } from "../../../support/lab.ts";
import {
  assertCarries,
  type Box,
  fetchUnderlay,
  inBox,
  lossesDuring,
  runBox,
  tunnelsOf,
  underlay,
  untilAnswers,
  untilPath,
} from "../../../support/underlay.ts";

interface World {
  readonly lab: TestLab;
  readonly internet: Internet;
  box(host: number): Box;
  /** Lets a host join, and starts its container. Resolves when that reaches the manager's. */
  join(host: number, manager?: string): Promise<string>;
  /** Takes a host out of the swarm. */
  remove(host: number): Promise<void>;
}

const homes = [3, 4] as const;

async function atProviders(t: TestContext, { lab, internet, box, join }: World): Promise<void> {
  await t.test(
    "two providers with MTU 1500 and 1460: direct, and nothing but WireGuard and TLS between them",
    async (t) => {
      await internet.connect(2, { line: 2, mtuBytes: 1460 });
      const others = await internet.count(
        "meta l4proto { tcp, udp } th sport != { 51820, 2377 } th dport != { 51820, 2377, 53 }",
        async () => {
          t.diagnostic(await join(2));
          await untilPath(lab, [1, 2], /^direct 203\.0\./, 1342);
          await assertCarries(box(1), box(2));
        },
      );
      assert.equal(others, 0);
      assert.equal(await lab.ok(2, "info", "-f", "{{.Swarm.NodeAddr}}"), publicAddress(2));
    },
  );

  await t.test("a path that shrinks to 1280 bytes and drops fragments and ICMP carries both families", async () => {
    await internet.drop("meta length > 1280", "ip frag-off & 0x3fff != 0", "meta l4proto icmp");
    await untilPath(lab, [1, 2], /^direct/, 1166);
    await assertCarries(box(1), box(2));
    const six = await lab.ok(2, "inspect", "-f", "{{.NetworkSettings.Networks.cloth.GlobalIPv6Address}}", "cloth2");
    await untilAnswers(box(1), six, "-s", "1400");
    await internet.drop();
  });
}

async function behindNat(t: TestContext, { lab, internet, box, join }: World): Promise<void> {
  await t.test("two homes with the same private address: direct to the public hosts and to each other", async (t) => {
    for (const [host, router] of [[3, "a"] as const, [4, "b"] as const]) {
      await internet.setRouter(router, host);
      await internet.putBehind(host, router, 10);
      t.diagnostic(await join(host));
    }
    await untilPath(lab, homes, /^direct 203\.0\.[34]\.2:51820$/, 1390);
    await untilPath(lab, [2, 3], /^direct/, 1342);
    await assertCarries(box(3), box(4));
    const { stdout } = await underlay(lab, 1, "status");
    assert.match(stdout, /^host2 +198\.19\.0\.2 +yes +\S+\nhost3 +198\.19\.0\.3 +no /m);
    assert.match(stdout, /^host3 +host4 +direct 203\.0\.4\.2:51820 +[\d.]+ ms +1390 +\d+ s ago$/m);
    for (const host of [1, 3])
      await eventually("the doctor finds nothing", async () => (await found(lab, host)).length === 0);
  });

  await t.test("a task behind NAT answers by name, and through the routing mesh of a public host", async () => {
    const serve = "dd if=/dev/zero of=/tmp/big bs=1M count=0 seek=1; exec httpd -f -p 80 -h /tmp";
    const options = [
      "--no-resolve-image",
      "--network",
      "cloth",
      "-p",
      "8080:80",
      "--constraint",
      "node.hostname==host4",
    ];
    await lab.ok(1, "service", "create", "-d", "--name", "web", ...options, "toolbox", "sh", "-c", serve);
    const curl = ["curl", "-s", "-m", "10", "-o", "/dev/null", "-w", "%{size_download}"];
    await eventually("the whole page arrives", async () => {
      const byName = await lab.docker(3, "exec", "cloth3", ...curl, "http://web/big");
      const byMesh = await lab.inHost(3, ...curl, `http://${publicAddress(1)}:8080/big`);
      return [byName, byMesh].every(({ stdout }) => stdout === String(2 ** 20));
    });
    await lab.ok(1, "service", "rm", "web");
  });

  await t.test("a home's public address changes, and both routers accept unknown UDP: direct again", async (t) => {
    await internet.setNat("b", { acceptsUnknown: true });
    const { seconds } = await lossesDuring(box(4), box(3), () => internet.setRouter("a", 13, { acceptsUnknown: true }));
    t.diagnostic(`no answer for ${seconds} s after the address changed`);
    await untilPath(lab, homes, /^direct 203\.0\.(13|4)\.2:/);
  });

  await t.test(
    "symmetric NAT at one end: relayed; direct when a port is forwarded, and no packet is lost",
    async (t) => {
      await internet.setRouter("a", 23);
      await internet.setRouter("b", 14, { isSymmetric: true });
      await untilPath(lab, homes, /^relayed host[12]$/);
      await untilAnswers(box(3), box(4).address);
      const { lost, sent } = await lossesDuring(box(3), box(4), async () => {
        await internet.setNat("a", { forwardsTo: "192.168.1.10" });
        await untilPath(lab, homes, /^direct/);
      });
      t.diagnostic(`${lost} of ${sent} packets lost from relayed to direct`);
      assert.equal(lost, 0);
    },
  );

  await t.test(
    "symmetric NAT at both ends: relayed, also while weftd is replaced on the relay and at one end",
    async () => {
      await internet.setRouter("a", 33, { isSymmetric: true });
      await lab.ok(1, "node", "update", "--label-add", "weft.relay=false", "host2");
      await untilPath(lab, homes, /^relayed host1$/, 1326);
      await assertCarries(box(3), box(4));
      const { lost } = await lossesDuring(box(3), box(4), async () => {
        await restart(lab, 1);
        await restart(lab, 3);
        await untilPath(lab, homes, /^relayed host1$/);
      });
      assert.equal(lost, 0);
    },
  );

  await t.test("the relay cannot read the packets that it forwards", async () => {
    const text = "private-message.";
    const ping = () => untilAnswers(box(3), box(4).address, "-s", "600", "-p", Buffer.from(text).toString("hex"));
    const large = { device: "any", filter: "greater 600 and less 900", count: 1000, timeoutMs: 1000, hasPayload: true };
    const seenOn = (host: number) => capture({ ...large, namespace: lab.host(host).namespace }, ping);
    assert.ok((await seenOn(4)).includes(text));
    const relayed = await seenOn(1);
    assert.match(relayed, /weft-wg +In .*weft-wg +Out /s);
    assert.ok(!relayed.includes(text), relayed);
  });

  await t.test("the doctor explains a pair that has no path", async () => {
    const rule = 'table ip cut { chain passing { type filter hook forward priority 0; iifname "weft-wg" drop; }; }';
    await lab.inHost(1, "nft", rule);
    await untilPath(lab, homes, /^none/);
    assert.match(await reported(lab, 3, "WEFT702"), /no path to host4.*no answer through host1.*forwarded/s);
    const { findings } = await between(lab, "cloth3", "cloth4");
    assert.equal(findings[0]?.code, "WEFT702", JSON.stringify(findings));
    await lab.inHost(1, "nft", "delete table ip cut");
    await untilPath(lab, homes, /^relayed host1$/);
  });

  await t.test("the only manager, which is the relay, dies: another relay takes over", async (t) => {
    await lab.ok(1, "node", "update", "--label-rm", "weft.relay", "host2");
    await eventually("both know the second relay", async () => {
      const all = await Promise.all(homes.map((host) => tunnelsOf(lab, host)));
      return all.every((tunnels) => tunnels?.peers.some(({ relays }) => relays.length === 2));
    });
    const { seconds } = await lossesDuring(box(3), box(4), () => internet.unplug(1));
    t.diagnostic(`no answer for ${seconds} s after the relay died`);
    await untilPath(lab, homes, /^relayed host2$/);
    await untilPath(lab, [2, 3], /^direct/);
    await internet.connect(1, { line: 1, families: [4, 6] });
    await untilPath(lab, [1, 3], /^direct/);
  });

  await t.test("a laptop sleeps until it is down, and wakes in the other home: by local addresses", async (t) => {
    await internet.unplug(4);
    await eventually("host4 is down", async () =>
      /host4 Down/.test(await lab.ok(1, "node", "ls", "--format", "{{.Hostname}} {{.Status}}")),
    );
    const start = performance.now();
    await internet.putBehind(4, "a", 11);
    await untilAnswers(box(4), box(3).address);
    t.diagnostic(`back ${((performance.now() - start) / 1000).toFixed(1)} s after it woke`);
    await untilPath(lab, homes, /^direct 192\.168\.1\.1[01]:51820$/);
  });
}

async function onNarrowWays(t: TestContext, { lab, internet, box, join, remove }: World): Promise<void> {
  await t.test("docker node rm ends a node's tunnels", async () => {
    const address = (await tunnelsOf(lab, 3))?.address ?? "";
    const reaches = () => getsThrough("ping", lab.inHost(4, "ping", "-c2", "-i0.2", "-W1", address));
    await eventually("host4 reaches host3", reaches);
    await lab.ok(1, "node", "rm", "--force", "host4");
    await eventually("host3 forgets host4", async () => (await tunnelsOf(lab, 3))?.peers.length === 2);
    await eventually("host4 does not reach host3", async () => !(await reaches()));
    await remove(4);
  });

  await t.test("an IPv6-only host joins, and reaches an IPv4-only one through a relay that has both", async (t) => {
    await internet.connect(4, { line: 44, families: [6] });
    t.diagnostic(await join(4, `[${publicAddress6(1)}]:2377`));
    await untilPath(lab, [1, 4], /^direct \[2001:db8:/, 1358);
    await untilPath(lab, homes, /^relayed host1$/, 1294);
    await assertCarries(box(3), box(4));
    await remove(4);
    await lab.ok(1, "node", "rm", "--force", "host4");
  });

  await t.test("a host that may only use 443/tcp joins, and changes to 443/udp when that opens", async (t) => {
    await fetchUnderlay(lab, 1, "/enable", { fallbackPort: 443 });
    await eventually("host1 has opened the port", async () =>
      (await lab.inHost(1, "nft", "list", "ruleset")).stdout.includes("tcp dport 443"),
    );
    await internet.setRouter("b", 24, { only: "tcp dport 443" });
    await internet.putBehind(4, "b", 10);
    t.diagnostic(await join(4, `${publicAddress(1)}:443`));
    await untilPath(lab, [1, 4], /^tcp/);
    await untilPath(lab, homes, /^relayed host1$/);
    await assertCarries(box(3), box(4));
    assert.match(await reported(lab, 4, "WEFT703"), /over TCP/);
    await internet.setNat("b", { only: "udp dport 443" });
    await untilPath(lab, [1, 4], /^direct 203\.0\.(1\.2:443|24\.2:\d+)$/);
    await assertCarries(box(1), box(4));
  });

  await t.test("a public host gets another address, and its containers go on", async (t) => {
    const { seconds } = await lossesDuring(box(1), box(2), async () => {
      await internet.connect(2, { line: 12 });
      await eventually(
        "host2 has moved",
        async () => (await lab.ok(2, "info", "-f", "{{.Swarm.NodeAddr}}")) === "198.19.0.2",
      );
      await untilPath(lab, [1, 2], /^direct/, 1390);
    });
    t.diagnostic(`no answer for ${seconds} s`);
    await untilAnswers(box(3), box(2).address);
    assert.equal((await inBox(box(2), "curl", "-s", `http://${box(3).address}/`)).stdout, "host3\n");
  });
}

test("hosts anywhere", { timeout: 1_500_000 }, async (t) => {
  await withLab("wanywhere", 4, async (lab) => {
    await using internet = await Internet.open(lab);
    await internet.connect(1, { line: 1, families: [4, 6] });
    await lab.ok(1, "swarm", "init", "--advertise-addr", publicAddress(1));
    await fetchUnderlay(lab, 1, "/enable", { port: 51820 });
    await lab.ok(
      1,
      "network",
      "create",
      "-d",
      "overlay",
      "--attachable",
      "--ipv6",
      "--subnet",
      "fd00:570::/64",
      "cloth",
    );
    const token = await lab.ok(1, "swarm", "join-token", "-q", "worker");
    const boxes = new Map([[1, await runBox(lab, 1, "cloth")]]);
    const box = (host: number) => boxes.get(host) ?? assert.fail(`host${host} has no container`);
    const join = async (host: number, manager = `${publicAddress(1)}:2377`) => {
      const start = performance.now();
      await lab.ok(host, "swarm", "join", "--token", token, manager);
      boxes.set(host, await runBox(lab, host, "cloth"));
      await untilAnswers(box(host), box(1).address);
      return `host${host}: ${((performance.now() - start) / 1000).toFixed(1)} s from the join to a container's first answer`;
    };
    const remove = async (host: number) => {
      await lab.ok(host, "rm", "-f", `cloth${host}`);
      await lab.ok(host, "swarm", "leave");
    };
    const world = { lab, internet, box, join, remove };
    await atProviders(t, world);
    await behindNat(t, world);
    await onNarrowWays(t, world);
  });
});
