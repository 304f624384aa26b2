// Tests networks that need parts which other machines' kernels may lack: ipvlan in its modes, 802.1Q sub-interfaces,
// dummies for networks without a parent.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import { startHost } from "../../../../../src/clients/lab/mod.ts";
import { capture } from "../../../../support/capture.ts";
import { getsThrough } from "../../../../support/gets-through.ts";
import { eventually, scaledTimeout, type TestLab, withLab } from "../../../support.ts";

function run(lab: TestLab, name: string, network: string, ...more: readonly string[]): Promise<string> {
  return lab.ok(1, "run", "-d", "--name", name, "--network", network, ...more, "toolbox", "sleep", "10000");
}

async function reaches(lab: TestLab, from: string, to: string): Promise<boolean> {
  return (await lab.docker(1, "exec", from, "ping", "-c1", "-W5", to)).code === 0;
}

/** Whether a container cannot reach another one. A response would take no time, so this does not wait long for one. */
async function isApart(lab: TestLab, from: string, to: string): Promise<boolean> {
  return !(await getsThrough("ping", lab.docker(1, "exec", from, "ping", "-c1", "-W2", to)));
}

async function inHost(lab: TestLab, script: string): Promise<string> {
  const { code, output } = await lab.inHost(1, "sh", "-c", script);
  assert.equal(code, 0, `${script}: ${output}`);
  return output;
}

const linkNames = async (lab: TestLab) =>
  [...(await inHost(lab, "ip -o link")).matchAll(/^\d+: ([^:@]+)/gm)]
    .map(([, name]) => String(name))
    .filter((name) => /\.|^d[im]-/.test(name));

/** Runs a script on a machine at the other end of `eth0`'s wire: the lab's switch, in its own namespace. */
function outside(lab: TestLab, script: string): Promise<string> {
  return inHost(lab, `nsenter --net=/run/netns/${lab.lab.switchNamespace} sh -c '${script}'`);
}

test("ipvlan, 802.1Q and dummy parents", async (t) => {
  await withLab("wmvpar", 1, async (lab) => {
    const create = (driver: string, name: string, ...options: readonly string[]) =>
      lab.ok(1, "network", "create", "-d", driver, ...options, name);
    const wire = (filter: string) => ({
      namespace: lab.lab.switchNamespace,
      device: "p1",
      filter,
      timeoutMs: scaledTimeout(3000),
    });

    await t.test(
      "eth0.50: made with the network, tagged frames to a peer on VLAN 50, gone with the last network",
      async () => {
        await outside(
          lab,
          "ip link add p1.50 link p1 type vlan id 50; ip addr add 10.50.0.1/24 dev p1.50; ip link set p1.50 up",
        );
        await create("macvlan", "tagged", "-o", "parent=eth0.50", "--subnet", "10.50.0.0/24", "--gateway", "10.50.0.1");
        await create("macvlan", "beside", "-o", "parent=eth0.50", "--subnet", "10.51.0.0/24");
        assert.deepEqual(await linkNames(lab), ["eth0.50"]);
        assert.match(await inHost(lab, "ip -d link show eth0.50"), /vlan protocol 802\.1Q id 50/);
        await run(lab, "on50", "tagged", "--ip", "10.50.0.9");
        const frames = await capture(wire("vlan 50 and icmp"), () => reaches(lab, "on50", "10.50.0.1"));
        assert.match(frames, /vlan 50, .*10\.50\.0\.9 > 10\.50\.0\.1: ICMP echo request/);
        assert.ok(await reaches(lab, "on50", "10.50.0.1"));
        const inUse = await lab.docker(1, "network", "rm", "tagged");
        assert.match(inUse.output, /active endpoints/);
      },
    );

    await t.test(
      "weftd is killed and started again: sub-interface and containers stay, nothing is doubled",
      async () => {
        await create("macvlan", "closed");
        // Two networks use the sub-interface, and its mark may name either.
        const subInterface = async () => (await inHost(lab, "ip -o link show eth0.50")).replace(/alias .*/, "");
        const before = await subInterface();
        const pid = Number(await readFile(lab.host(1).pidFile, "utf8"));
        process.kill(pid, "SIGKILL");
        await eventually("weftd has ended", async () => !existsSync(`/proc/${pid}`));
        await startHost(lab.host(1), () => {});
        assert.equal(await subInterface(), before);
        assert.equal((await linkNames(lab)).length, 2);
        assert.ok(await reaches(lab, "on50", "10.50.0.1"));
        await lab.ok(1, "rm", "-f", "on50");
        await lab.ok(1, "network", "rm", "tagged");
        assert.ok((await linkNames(lab)).includes("eth0.50"), "the other network has it still");
        await lab.ok(1, "network", "rm", "beside");
        assert.equal((await linkNames(lab)).includes("eth0.50"), false);
      },
    );

    await t.test(
      "a network without a parent has a dummy: its containers reach each other and nobody else",
      async () => {
        const id = await lab.ok(1, "network", "inspect", "-f", "{{.Id}}", "closed");
        assert.deepEqual(await linkNames(lab), [`dm-${id.slice(0, 12)}`]);
        await Promise.all([run(lab, "in1", "closed"), run(lab, "in2", "closed")]);
        assert.ok(await reaches(lab, "in1", "in2"));
        assert.doesNotMatch(await lab.ok(1, "exec", "in1", "ip", "route"), /default/);
        await lab.ok(1, "rm", "-f", "in1", "in2");
        await lab.ok(1, "network", "rm", "closed");
        assert.deepEqual(await linkNames(lab), []);
      },
    );

    await t.test("a sub-interface that was there before is used and stays", async () => {
      await inHost(lab, "ip link add eth0.60 link eth0 type vlan id 60; ip link set eth0.60 up");
      await create("ipvlan", "own", "-o", "parent=eth0.60");
      await lab.ok(1, "network", "rm", "own");
      assert.deepEqual(await linkNames(lab), ["eth0.60"]);
      await inHost(lab, "ip link del eth0.60");
    });

    await t.test(
      "ipvlan l2: the parent's hardware address, announced; IPv6; one network a parent; no address of one's own",
      async () => {
        await outside(lab, "ip addr add fd30::1/64 dev br0 nodad");
        const pools = [
          "--subnet",
          "10.30.10.0/24",
          "--gateway",
          "10.30.10.1",
          "--ip-range",
          "10.30.10.192/27",
          "--ipv6",
          "--subnet",
          "fd30::/64",
        ];
        await create("ipvlan", "flat", "-o", "parent=eth0", "-o", "ipvlan_mode=l2", ...pools);
        const parentMac = /link\/ether (\S+)/.exec(await inHost(lab, "ip link show eth0"))?.[1];
        const announced = await capture(wire(`arp and ether src ${parentMac} and arp src host 10.30.10.200`), () =>
          run(lab, "flat1", "flat", "--ip", "10.30.10.200"),
        );
        assert.match(announced, /ff:ff:ff:ff:ff:ff/);
        await run(lab, "flat2", "flat", "--network-alias", "second");
        assert.match(await lab.ok(1, "exec", "flat1", "ip", "link", "show", "eth0"), new RegExp(String(parentMac)));
        for (const to of ["10.30.10.1", "fd30::1", "flat2", "second"]) assert.ok(await reaches(lab, "flat1", to), to);
        assert.match(await lab.ok(1, "exec", "flat1", "ip", "route"), /default via 10\.30\.10\.1/);
        const id = await lab.ok(1, "network", "inspect", "-f", "{{.Id}}", "flat");
        const second = await lab.docker(1, "network", "create", "-d", "ipvlan", "-o", "parent=eth0", "again");
        assert.match(second.output, new RegExp(`network di-${id.slice(0, 12)} is already using parent interface eth0`));
        const own = await lab.docker(
          1,
          "run",
          "--rm",
          "--network",
          "flat",
          "--mac-address",
          "02:00:00:00:00:09",
          "toolbox",
          "true",
        );
        assert.match(own.output, /ipvlan interfaces do not support custom mac address assignment/);
        const mixed = await lab.docker(1, "network", "create", "-d", "macvlan", "-o", "parent=eth0", "mixed");
        assert.equal(mixed.code, 0, mixed.output);
        const busy = await lab.docker(1, "run", "--rm", "--network", "mixed", "toolbox", "true");
        assert.match(busy.output, /failed to create the macvlan port: device or resource busy/);
        await lab.ok(1, "rm", "-f", "flat1", "flat2");
        await lab.ok(1, "network", "rm", "flat", "mixed");
      },
    );

    await t.test(
      "ipvlan l3: two subnets routed by the device, no ARP; a running container is moved; flags keep apart",
      async () => {
        const subnets = ["--subnet", "10.70.1.0/24", "--subnet", "10.70.2.0/24"];
        await create("ipvlan", "routed", "-o", "parent=eth0", "-o", "ipvlan_mode=l3", ...subnets);
        await Promise.all([
          run(lab, "r1", "routed", "--ip", "10.70.1.9"),
          run(lab, "r2", "routed", "--ip", "10.70.2.9"),
        ]);
        assert.match(await lab.ok(1, "exec", "r1", "ip", "route"), /^default dev eth0/m);
        assert.ok(await reaches(lab, "r1", "10.70.2.9"), "from subnet to subnet");
        await outside(lab, "ip route add 10.70.0.0/16 via 10.30.10.111");
        const frames = await capture(wire("icmp or (arp and arp src net 10.70.0.0/16)"), () =>
          reaches(lab, "r1", "10.30.10.1"),
        );
        assert.match(frames, /10\.70\.1\.9 > 10\.30\.10\.1: ICMP echo request/);
        await lab.ok(1, "network", "create", "bridged");
        await run(lab, "moves", "bridged");
        await lab.ok(1, "network", "connect", "--ip", "10.70.1.50", "routed", "moves");
        assert.ok(await reaches(lab, "r1", "10.70.1.50"));
        await lab.ok(1, "network", "disconnect", "routed", "moves");
        assert.ok(await isApart(lab, "r1", "10.70.1.50"));
        await lab.ok(1, "rm", "-f", "r1", "r2", "moves");
        await lab.ok(1, "network", "rm", "routed", "bridged");
        await create(
          "ipvlan",
          "private",
          "-o",
          "parent=eth0",
          "-o",
          "ipvlan_mode=l3s",
          "-o",
          "ipvlan_flag=private",
          "--subnet",
          "10.71.0.0/24",
        );
        await Promise.all([run(lab, "s1", "private"), run(lab, "s2", "private", "--ip", "10.71.0.9")]);
        assert.ok(await isApart(lab, "s1", "10.71.0.9"));
        await lab.ok(1, "rm", "-f", "s1", "s2");
        await lab.ok(1, "network", "rm", "private");
      },
    );

    await t.test("weft.connect-host: the host and its ipvlan containers reach each other, in each mode", async () => {
      for (const mode of ["l2", "l3", "l3s"]) {
        const options = ["-o", "parent=eth0", "-o", `ipvlan_mode=${mode}`, "-o", "weft.connect-host=10.72.0.250"];
        await create("ipvlan", "near", ...options, "--subnet", "10.72.0.0/24");
        await run(lab, "member", "near", "--ip", "10.72.0.9");
        assert.ok(await reaches(lab, "member", "10.72.0.250"), mode);
        await inHost(lab, "busybox ping -c1 -W5 10.72.0.9");
        await lab.ok(1, "rm", "-f", "member");
        await lab.ok(1, "network", "rm", "near");
        assert.doesNotMatch(await inHost(lab, "ip -o link"), /wh-/);
      }
    });

    await t.test("a sub-interface that somebody deletes comes back, with the container on it", async () => {
      await create(
        "ipvlan",
        "settings50",
        "--config-only",
        "-o",
        "parent=eth0.50",
        "--subnet",
        "10.50.0.0/24",
        "--gateway",
        "10.50.0.1",
      );
      await create("ipvlan", "from", "--config-from", "settings50");
      await run(lab, "stays", "from", "--ip", "10.50.0.77");
      assert.ok(await reaches(lab, "stays", "10.50.0.1"));
      await inHost(lab, "ip link del eth0.50");
      await eventually("it is back", () => reaches(lab, "stays", "10.50.0.1"));
      await lab.ok(1, "rm", "-f", "stays");
      await lab.ok(1, "network", "rm", "from", "settings50");
      assert.deepEqual(await linkNames(lab), []);
    });
  });
});
