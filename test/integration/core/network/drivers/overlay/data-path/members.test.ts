// Only members' VXLAN devices may send to a host's overlays. Host 3 is another machine on the same LAN.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startHost } from "../../../../../../../src/clients/lab/mod.ts";
import { missingStore, withStore } from "../../../../../../support/cluster-store.ts";
import { plugIn, withDockerd } from "../../../../../../support/dockerd.ts";
import { udpFrame } from "../../../../../../support/frames.ts";
import { command, eventually, stopWeftd, succeeds, type TestLab, withLab } from "../../../../../../support/lab.ts";
import { sendTwice } from "./senders.ts";

type Docker = (...args: readonly string[]) => Promise<string>;
type Sender = Parameters<typeof sendTwice>[0];
type Case = Sender & { readonly to: string };

const sh = (namespace: string, script: string) =>
  succeeds(script, () => command(["nsenter", `--net=/run/netns/${namespace}`, "sh", "-ec", script]));

const runOnNetwork = (docker: Docker, name: string) =>
  docker("run", "-d", "--stop-signal", "KILL", "--name", name, "--network", "inner", "toolbox", "sleep", "9999");

const reaches = (docker: Docker, from: string, address: string) =>
  eventually(`${from} reaches ${address}`, () =>
    docker("exec", from, "ping", "-c1", "-W1", address).then(
      () => true,
      () => false,
    ),
  );

const namespaceOf = (lab: TestLab, host: number, container: string) =>
  lab.ok(host, "inspect", "-f", "{{.NetworkSettings.SandboxKey}}", container);

/** Starts the container `victim` on host 1, to which frames can be sent, and `friend` on host 2. */
async function openVictim(lab: TestLab, addressOf: (host: number) => string, port = 4789) {
  await runOnNetwork((...args) => lab.ok(1, ...args), "victim");
  const format = "{{with .NetworkSettings.Networks.inner}}{{.IPAddress}} {{.MacAddress}} {{.NetworkID}}{{end}}";
  const [ip = "", mac = "", id = ""] = (await lab.ok(1, "inspect", "-f", format, "victim")).split(" ");
  const overlay = `--net=${lab.host(1).execRoot}/netns/1-${id.slice(0, 10)}`;
  const vni = /vxlan id (\d+)/.exec((await command(["nsenter", overlay, "ip", "-d", "link"])).stdout)?.[1];
  const header = Buffer.of(8, 0, 0, 0, 0, 0, 0, 0);
  header.writeUIntBE(Number(vni), 4, 3);
  const frame = udpFrame({ mac: "02:00:00:00:00:99", ip: ip.replace(/\d+$/, "200") }, { mac, ip, port: 9 }, "forged");
  const datagram = { address: addressOf(1), port, data: Buffer.concat([header, frame]) };

  const pid = await lab.ok(1, "inspect", "-f", "{{.State.Pid}}", "victim");
  const received = async () => {
    const { stdout } = await command(["cat", `/proc/${pid}/net/snmp`]);
    return Number(/^Udp: \d+ (\d+)/m.exec(stdout)?.[1]);
  };
  const isReachedBy = async (sender: Sender, address = datagram.address) => {
    const before = await received();
    await sendTwice(sender, { ...datagram, address });
    // The datagram of a container on host 2 comes last, and shows that the others have been handled.
    await succeeds("sending", () => command(["nsenter", `--net=${friend}`, "bash", "-c", `echo >/dev/udp/${ip}/9`]));
    await eventually("a member's frame arrives", async () => ((await received()) - before) % 2 === 1);
    return (await received()) - before > 1;
  };

  await runOnNetwork((...args) => lab.ok(2, ...args), "friend");
  await reaches((...args) => lab.ok(2, ...args), "friend", ip);
  const friend = await namespaceOf(lab, 2, "friend");

  const outside = `/run/netns/${lab.lab.switchNamespace}`;
  return {
    ip,
    isReachedBy,
    /** The switch sends with the host's address, which only VXLAN devices may use on the host itself. */
    getsFramesOf: (host: number) =>
      isReachedBy({ namespace: outside, way: "a socket with another source", source: addressOf(host) }),
  };
}

type Victim = Awaited<ReturnType<typeof openVictim>>;

/** A sender reaches the victim while the hosts lack the rules, and not with them. */
async function assertStopped(lab: TestLab, victim: Victim, cases: readonly Case[]): Promise<void> {
  const outcomes = async () => {
    const reaching = [];
    for (const { to, ...sender } of cases) {
      if (await victim.isReachedBy(sender, to)) reaching.push(`${sender.namespace}, ${sender.way}, to ${to}`);
    }
    return reaching;
  };
  assert.deepEqual(await outcomes(), []);

  for (const host of [1, 2]) {
    await stopWeftd(lab, host);
    await sh(lab.host(host).namespace, removeGuards);
  }
  const unguarded = await outcomes();
  for (const host of [1, 2]) await startHost(lab.host(host), () => {});
  assert.equal(unguarded.length, cases.length, `only these are well formed:\n${unguarded.join("\n")}`);
}

const removeGuards = `for ip in ip ip6; do nft delete table $ip weft-members || true; nft flush set $ip weft tunnels; done`;

function usersCases(lab: TestLab, host: number, addresses: readonly string[]): readonly Case[] {
  const namespace = `/run/netns/${lab.host(host).namespace}`;
  const ways = ["a user's socket", "segments behind one of another VNI"] as const;
  return addresses.flatMap((to) => ways.map((way) => ({ namespace, way, to })));
}

/** Gives the VXLAN packets of host 2 an address that it has not announced. */
function changeSource(lab: TestLab, address: string, port = 4789): Promise<string> {
  const ip = address.includes(":") ? "ip6" : "ip";
  const rule = `udp dport ${port} ${ip} saddr set ${address}`;
  return sh(
    lab.host(2).namespace,
    `nft 'table ${ip} other { chain out { type filter hook postrouting priority 500; ${rule}; }; }'`,
  );
}

async function formSwarm(lab: TestLab, addressOf: (host: number) => string, port = 4789) {
  const dataPath = ["--data-path-addr", addressOf(1), "--data-path-port", `${port}`];
  await lab.ok(1, "swarm", "init", "--advertise-addr", lab.host(1).address, ...dataPath);
  const token = await lab.ok(1, "swarm", "join-token", "-q", "worker");
  const join = (docker: Docker, address: string) =>
    docker("swarm", "join", "--token", token, "--data-path-addr", address, lab.host(1).address);
  await join((...args) => lab.ok(2, ...args), addressOf(2));
  await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "--internal", "inner");
  return { join, victim: await openVictim(lab, addressOf, port) };
}

test("only members of a swarm may send VXLAN", async (t) => {
  await withLab("wmembers", 3, async (lab) => {
    const [first, third] = [lab.host(1), lab.host(3)];
    const { join, victim } = await formSwarm(lab, (host) => lab.host(host).address);
    const isShutOut = () => eventually("host 3 is shut out", async () => !(await victim.getsFramesOf(3)));

    await t.test("another machine does not reach an internal network", async () => {
      assert.equal(await victim.getsFramesOf(2), true);
      assert.equal(await victim.getsFramesOf(3), false);
    });

    await t.test("the operator's VXLAN on the same port works, with members and others, and to a group", async () => {
      const second = lab.host(2);
      const group = "group 239.1.1.1 dev eth0";
      for (const [vni, other, there, back] of [
        [42, third, `remote ${third.address}`, `remote ${first.address}`],
        [43, second, `remote ${second.address}`, `remote ${first.address}`],
        [44, second, group, group],
      ] as const) {
        const add = (to: string, end: number) =>
          `ip link add own${vni} up type vxlan id ${vni} ${to} dstport 4789; ip address add 10.${vni}.0.${end}/24 dev own${vni}`;
        await sh(first.namespace, add(there, 1));
        await sh(other.namespace, `${add(back, 2)}; ping -c1 -w20 10.${vni}.0.1`);
      }
    });

    await t.test("a container's own VXLAN reaches a host that is no member only on another port", async () => {
      await lab.ok(2, "run", "-d", "--stop-signal", "KILL", "--name", "bridged", "toolbox", "sleep", "9999");
      const inside = ["nsenter", `--net=${await namespaceOf(lab, 2, "bridged")}`, "sh", "-ec"];
      for (const [subnet, port] of [
        [45, 4789],
        [46, 4790],
      ]) {
        const device = `ip link add own${port} up type vxlan id 4096 remote ${third.address} dstport ${port}`;
        const address = `ip address add 10.${subnet}.0.1/24 dev own${port}`;
        await succeeds(device, () => command([...inside, `${device}; ${address}`]));
        await sh(third.namespace, `ip link add nested${port} up type vxlan id 4096 dstport ${port}`);
      }
      const counters = () => sh(third.namespace, "cat /proc/net/dev");
      await eventually("its frames arrive", async () => {
        await command([...inside, "ping -c1 -W0.1 10.45.0.2 || ping -c1 -W0.1 10.46.0.2"]);
        return !/nested4790: +0 /.test(await counters());
      });
      assert.match(await counters(), /nested4789: +0 /);
      await sh(third.namespace, "ip link delete nested4789; ip link delete nested4790");
    });

    await t.test("a machine may send when it has joined", async () => {
      await join((...args) => lab.ok(3, ...args), third.address);
      await eventually("host 3 is a member", () => victim.getsFramesOf(3));
    });

    await t.test("no process or container of a member reaches a network through the port", async () => {
      const [other, all] = ["10.30.10.201", "10.30.10.255"];
      await sh(first.namespace, `ip address add ${other}/24 dev eth0`);
      await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "outer");
      // The source guard would stop a forged source before the rules for VXLAN see it.
      const routed = ["-o", "com.docker.network.bridge.enable_ip_masquerade=false", "-o", "weft.source-guard=false"];
      await lab.ok(2, "network", "create", ...routed, "routed");
      for (const network of ["outer", "routed"]) {
        await lab.ok(
          2,
          "run",
          "-d",
          "--stop-signal",
          "KILL",
          "--name",
          network,
          "--network",
          network,
          "toolbox",
          "sleep",
          "9999",
        );
      }

      const member = { namespace: `/run/netns/${lab.host(2).namespace}`, source: lab.host(2).address };
      const to = first.address;
      const inContainer = async (name: string) => ({ namespace: await namespaceOf(lab, 2, name), to });
      await assertStopped(lab, victim, [
        ...usersCases(lab, 2, [to, all, "224.0.0.1"]),
        ...usersCases(lab, 1, [to, other, "127.0.0.1", all, "224.0.0.1"]),
        { ...member, way: "a user's socket", to: other },
        { ...member, way: "a raw socket", to },
        { ...member, way: "fragments that end before the VNI", to },
        { ...member, way: "a socket with another source", source: third.address, to },
        { ...(await inContainer("bridged")), way: "segments behind one of another VNI" },
        { ...(await inContainer("bridged")), way: "a user's socket", to: other },
        { ...(await inContainer("outer")), way: "a user's socket" },
        { ...(await inContainer("routed")), way: "a raw socket", source: third.address },
      ]);
      await lab.ok(2, "rm", "-f", "bridged", "outer", "routed");
      await sh(first.namespace, `ip address delete ${other}/24 dev eth0`);
    });

    await t.test("a machine may send no more when it has left", async () => {
      await lab.ok(3, "swarm", "leave");
      await isShutOut();
    });

    await t.test("a member whose packets get another source, as behind NAT", async () => {
      await changeSource(lab, "10.30.10.202");
      await reaches((...args) => lab.ok(2, ...args), "friend", victim.ip);
      assert.equal(await victim.getsFramesOf(3), false);
    });

    await withDockerd({ name: "wmembers28", version: "28" }, async (dockerd) => {
      await t.test("a dockerd that sends from another address than it announces", async () => {
        await plugIn(lab, dockerd);
        await sh(dockerd.namespace, "ip address add 10.30.10.203/24 dev eth0");
        await join(dockerd.ok, "10.30.10.203");
        await runOnNetwork(dockerd.ok, "friend");
        await reaches(dockerd.ok, "friend", victim.ip);
      });

      for (const [what, whileStopped] of [
        ["a restart", "true"],
        ["an upgrade from a release without the table", "nft delete table ip weft-members"],
      ] as const) {
        await t.test(`${what} drops no packet of a member`, async () => {
          // Pings may be lost on dockerd's host, which deletes a peer's entries when it returns under a new gossip name.
          // So the counters lie on both sides of Weft's chains. Only the container's pings have this length.
          const count = (name: string, priority: number) =>
            `counter ${name} { }; chain ${name} { type filter hook input priority ${priority}; udp dport 4789 ip length 134 counter name ${name}; };`;
          await sh(first.namespace, `nft 'table ip around { ${count("before", -100)} ${count("after", 100)} }'`);
          const ping = `ping -i 0.02 ${victim.ip} >/dev/null & echo $! >/tmp/pid; wait`;
          await dockerd.ok("exec", "-d", "friend", "sh", "-c", ping);
          await stopWeftd(lab, 1);
          assert.equal(await victim.getsFramesOf(3), false, "the rules stay while weftd is stopped");
          await sh(first.namespace, whileStopped);
          await startHost(first, () => {});
          await isShutOut();
          const isSettled = async () =>
            !(await sh(first.namespace, "nft list set ip weft-members sources")).includes(".203");
          await eventually("the earlier process's addresses are gone", isSettled);
          await reaches(dockerd.ok, "friend", victim.ip);

          await dockerd.ok("exec", "friend", "sh", "-c", "kill $(cat /tmp/pid)");
          await reaches((...args) => lab.ok(2, ...args), "friend", victim.ip);
          const listing = await sh(first.namespace, "nft list table ip around; nft delete table ip around");
          const [before = "0", after] = listing.match(/(?<=packets )\d+/g) ?? [];
          assert.ok(Number(before) > 10, listing);
          assert.equal(after, before);
        });
      }
    });
  });
});

test("only members' devices may send VXLAN over IPv6 to another port, from any of their addresses", async () => {
  await withLab("wmembers2", 3, async (lab) => {
    for (const { namespace, number } of lab.hosts)
      await sh(namespace, `ip address add fd00:9::${number}/64 dev eth0 nodad`);
    await sh(lab.lab.switchNamespace, "ip address add fd00:9::99/64 dev br0 nodad");
    const { victim } = await formSwarm(lab, (host) => `fd00:9::${host}`, 7789);
    assert.equal(await victim.getsFramesOf(2), true);
    assert.equal(await victim.getsFramesOf(3), false);
    await assertStopped(lab, victim, [
      ...usersCases(lab, 2, ["fd00:9::1"]),
      ...usersCases(lab, 1, ["fd00:9::1", "::1"]),
    ]);

    await changeSource(lab, "fd00:9::22", 7789);
    await reaches((...args) => lab.ok(2, ...args), "friend", victim.ip);
    await eventually("host 3 is shut out", async () => !(await victim.getsFramesOf(3)));
  });
});

test("only hosts of a cluster store may send VXLAN", { skip: missingStore("etcd-v3") }, async () => {
  await withStore({ kind: "etcd-v3", count: 3 }, async (lab) => {
    const onSecond: Docker = (...args) => lab.ok(2, ...args);
    await lab.ok(1, "network", "create", "-d", "overlay", "inner");
    await eventually("host 2 has it", async () => (await lab.docker(2, "network", "inspect", "inner")).code === 0);
    const victim = await openVictim(lab, (host) => lab.host(host).address);
    assert.equal(await victim.getsFramesOf(2), true);
    assert.equal(await victim.getsFramesOf(3), false);
    for (const { to, ...sender } of usersCases(lab, 2, [lab.host(1).address])) {
      assert.equal(await victim.isReachedBy(sender, to), false, sender.way);
    }

    await changeSource(lab, "10.30.10.202");
    await reaches(onSecond, "friend", victim.ip);
  });
});
