// Tests more causes that `weft doctor` names, planted one at a time on real hosts: addresses, ports, gossip, and the
// way between two containers.
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { weftdIn } from "../../../../src/lib/base/weftd-process.ts";
import { plugIn, withDockerd } from "../../../support/dockerd.ts";
import { between, blames, found, must, onTheWire, reported, weft } from "../../../support/doctor.ts";
import { assertRefused } from "../../../support/edge.ts";
import { command, eventually, type TestLab, withLab } from "../../../support/lab.ts";

const image = "toolbox:latest";
const ethtool = fileURLToPath(new URL("../../../../.weft/tools/ethtool/sbin/ethtool", import.meta.url));
const serving = [image, "busybox", "httpd", "-f", "-p", "80"];

test("causes on a host, in gossip and between containers", async (t) => {
  await withLab("wcauses", 2, async (lab) => {
    await lab.ok(1, "swarm", "init", "--advertise-addr", lab.host(1).address);
    await lab.ok(1, "swarm", "update", "--dispatcher-heartbeat", "1s");
    const token = await lab.ok(1, "swarm", "join-token", "-q", "worker");
    await lab.ok(2, "swarm", "join", "--token", token, `${lab.host(1).address}:2377`);
    await lab.ok(1, "network", "create", "--subnet", "172.28.0.0/16", "shop");
    await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "cloth");
    await run(lab, 1, "near", "cloth");
    await run(lab, 2, "far", "cloth");
    await eventually("the name is known", async () => {
      return (await lab.docker(1, "exec", "near", "nslookup", "far.")).code === 0;
    });
    await eventually("all is well", async () => (await found(lab, 1)).length + (await found(lab, 2)).length === 0);
    await onHosts(t, lab);
    await betweenContainers(t, lab);
    await inGossip(t, lab);
  });
});

function run(lab: TestLab, number: number, name: string, network: string, ...options: readonly string[]) {
  return lab.ok(number, "run", "-d", "--name", name, "--network", network, ...options, ...serving);
}

async function onHosts(t: TestContext, lab: TestLab): Promise<void> {
  const inHost = (number: number, ...words: readonly string[]) => must(lab.inHost(number, ...words));

  await t.test("two containers with one hardware address", async () => {
    const mac = ["--mac-address", "02:42:ac:1c:00:99"];
    await run(lab, 1, "twin1", "shop", ...mac);
    await run(lab, 1, "twin2", "shop", ...mac);
    assert.deepEqual(await found(lab, 1), ["WEFT209"]);
    assert.match(await reported(lab, 1, "WEFT209"), /02:42:ac:1c:00:99: twin1, on this host\n.*twin2/);
    await lab.ok(1, "rm", "-f", "twin1", "twin2");
    await run(lab, 2, "twin3", "cloth", ...mac);
    await run(lab, 1, "twin4", "cloth", ...mac);
    await eventually("the other host's is known", async () => (await found(lab, 1)).includes("WEFT209"));
    assert.match(await reported(lab, 1, "WEFT209"), new RegExp(`a container on host ${lab.host(2).address}`));
    await lab.ok(1, "rm", "-f", "twin4");
    await lab.ok(2, "rm", "-f", "twin3");
    assert.deepEqual(await found(lab, 1), []);
  });

  await t.test("another program's tunnel with a network's number", async () => {
    await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "wool");
    const options = await lab.ok(1, "network", "inspect", "-f", "{{json .Options}}", "wool");
    const vni = /vxlanid_list":"(\d+)/.exec(options)?.[1] ?? "";
    await inHost(1, "ip", "link", "add", "other0", "type", "vxlan", "id", vni, "dstport", "4789", "dev", "eth0");
    assert.deepEqual(await found(lab, 1), ["WEFT210"]);
    await assertRefused(lab.docker(1, "run", "--rm", "--network", "wool", image, "true"), /Error response from daemon/);
    assert.match(await reported(lab, 1, "WEFT210"), /"wool" .* tunnel other0 .*\n.*\n.*ip link del other0/);
    await inHost(1, "ip", "link", "del", "other0");
    await lab.ok(1, "run", "--rm", "--network", "wool", image, "true");
    await lab.ok(1, "network", "rm", "wool");
  });

  await t.test("idle connections that are forgotten early", async () => {
    const setting = "net.netfilter.nf_conntrack_tcp_timeout_established";
    await run(lab, 1, "client", "shop");
    await inHost(1, "sysctl", "-w", `${setting}=600`);
    assert.deepEqual(await found(lab, 1), ["WEFT310"]);
    await inHost(1, "sysctl", "-w", `${setting}=432000`);
    assert.deepEqual(await found(lab, 1), []);
    await lab.ok(1, "rm", "-f", "client");
  });

  await t.test("a published port that another program has", async () => {
    await lab.ok(
      2,
      "run",
      "-d",
      "--name",
      "squatter",
      "--network",
      "host",
      image,
      "busybox",
      "httpd",
      "-f",
      "-p",
      "8591",
    );
    const service = ["--name", "web", "--publish", "8591:80", "--no-resolve-image"];
    await lab.ok(1, "service", "create", "-d", ...service, ...serving);
    await eventually("host 2 cannot open it", async () => (await found(lab, 2)).includes("WEFT311"));
    assert.match(
      await reported(lab, 2, "WEFT311"),
      /^busybox \(pid \d+\) has port \S+:8591\/tcp .* service web publishes/,
    );
    await lab.ok(2, "rm", "-f", "squatter");
    await eventually("it opens by itself", async () => (await found(lab, 2)).length === 0);
    await lab.ok(1, "service", "rm", "web");
  });
}

async function betweenContainers(t: TestContext, lab: TestLab): Promise<void> {
  const [one, two] = [lab.host(1), lab.host(2)];
  const expect = (from: string, to: string, code: string, says: RegExp) => blames(lab, [from, to], code, says);

  await t.test("a container that requests other names first", async () => {
    await run(lab, 1, "asker", "cloth", "--dns-option", "ndots:5", "--dns-search", "corp.example");
    await expect("asker", "far", "WEFT104", /ndots:5 and search corp\.example\nexample\.com is first looked up as/);
    await lab.ok(1, "rm", "-f", "asker");
  });

  await t.test("a container without source ports", async () => {
    await run(lab, 1, "busy", "cloth", "--sysctl", "net.ipv4.ip_local_port_range=40000 40063");
    const target = await lab.ok(2, "inspect", "-f", "{{.NetworkSettings.Networks.cloth.IPAddress}}", "far");
    const script = `for i in $(seq 80); do sleep 1000 | nc ${target} 80 & done; wait`;
    await lab.ok(1, "exec", "-d", "busy", "sh", "-c", script);
    // The doctor is not asked before, because its own connection would take one of the ports.
    const count = "grep -c ':0050 0[1-9] ' /proc/net/tcp || true";
    const isCrowded = async () => (await lab.ok(1, "exec", "busy", "sh", "-c", count)) === "64";
    await eventually("all ports are in use", isCrowded);
    await expect("busy", "far", "WEFT309", /no source port left .*:80\nit has 64 connections there/);
    await lab.ok(1, "rm", "-f", "busy");
  });

  await t.test("rules of the host that see what stays within a bridge", async () => {
    const set = (value: number) => must(lab.inHost(1, "sysctl", "-w", `net.bridge.bridge-nf-call-iptables=${value}`));
    const [before] = (await lab.inHost(1, "sysctl", "-n", "net.bridge.bridge-nf-call-iptables")).stdout.trim();
    await run(lab, 1, "left", "shop");
    await run(lab, 1, "right", "shop");
    await set(1);
    const chain = "add chain ip own pre { type filter hook prerouting priority 0; }";
    const rule = "add rule ip own pre ip saddr 172.28.0.0/16 ip daddr 172.28.0.2-172.28.0.9 drop";
    await must(lab.inHost(1, "nft", `add table ip own; ${chain}; ${rule}`));
    await expect("left", "right", "WEFT303", /bridge-nf-call-iptables=0/);
    await set(0);
    assert.deepEqual((await between(lab, "left", "right")).findings, []);
    await must(lab.inHost(1, "nft", "delete table ip own"));
    await set(Number(before));
    await lab.ok(1, "rm", "-f", "left", "right");
  });

  // In the other direction, packets from host 2 to the advertised address are lost.
  const unreachable = [`ip daddr ${one.address} udp dport 4789`];
  const seenAs = async (source: string, look: () => Promise<void>) => {
    const chain = "add chain ip own post { type nat hook postrouting priority 100; }";
    const rule = `add rule ip own post ip daddr ${two.address} udp dport 4789 snat to ${source}`;
    await must(lab.inHost(1, "nft", `add table ip own; ${chain}; ${rule}`));
    // Known flows would keep their addresses.
    await lab.inHost(1, "conntrack", "-D", "-p", "udp", "--dport", "4789");
    try {
      await onTheWire(lab, unreachable, look);
    } finally {
      await must(lab.inHost(1, "nft", "delete table ip own"));
      await lab.inHost(1, "conntrack", "-D", "-p", "udp", "--dport", "4789");
    }
  };

  await t.test("addresses that are translated between the hosts", () =>
    seenAs("10.30.10.77", () => expect("near", "far", "WEFT211", /host1 is seen as 10\.30\.10\.77, but advertises/)),
  );

  await t.test("tunnels that begin at another address of the host", async () => {
    await must(lab.inHost(1, "ip", "address", "add", "10.30.10.78/24", "dev", "eth0"));
    await seenAs("10.30.10.78", () => expect("near", "far", "WEFT205", /host1 sends .* from 10\.30\.10\.78/));
    await must(lab.inHost(1, "ip", "address", "del", "10.30.10.78/24", "dev", "eth0"));
  });

  await t.test("checksums that are wrong inside tunnels", async () => {
    // Without this, virtual interfaces compute no checksums.
    const pid = await lab.ok(1, "inspect", "-f", "{{.State.Pid}}", "near");
    await must(command(["nsenter", "-t", pid, "-n", ethtool, "-K", "eth0", "tx", "off"]));
    // These are the last bytes that every probe has: after 50 bytes of tunnel, 20 of IPv4 and 8 of UDP.
    const damage = `ip saddr ${one.address} udp dport 4789 meta length > 120 @th,${(8 + 8 + 14 + 20 + 8 + 40) * 8},16 set 0xbeef`;
    await onTheWire(lab, [damage], () => expect("near", "far", "WEFT206", /from host1 arrive damaged at host2/));
  });

  await t.test("a port that is blocked while others are open", () =>
    onTheWire(lab, ["udp dport 4789"], () => expect("near", "far", "WEFT204", /another UDP port gets through/)),
  );
}

async function inGossip(t: TestContext, lab: TestLab): Promise<void> {
  const other = new RegExp(`host2 \\(${lab.host(2).address}\\)`);
  const whileCut = (rules: readonly string[], code: string) =>
    onTheWire(lab, rules, async () => {
      await eventually(`${code} is found`, async () => (await found(lab, 1)).includes(code));
      assert.match(await reported(lab, 1, code), other);
    });
  const isWell = () =>
    eventually("all is well again", async () => (await found(lab, 1)).length === 0, { timeoutMs: 180_000 });

  await t.test("UDP blocked", async () => {
    await whileCut(["udp dport 7946"], "WEFT404");
    await isWell();
  });

  await t.test("TCP blocked, so that what is missed stays missing", async () => {
    // Pings get through, but records of containers do not.
    const rules = ["tcp dport 7946", "udp dport 7946 meta length > 230"];
    await onTheWire(lab, rules, async () => {
      await run(lab, 2, "late", "cloth");
      await eventually("the tables differ", async () => {
        return (await between(lab, "near", "far")).findings.some(({ code }) => code === "WEFT410");
      });
      await eventually("WEFT405 is found", async () => (await found(lab, 1)).includes("WEFT405"), {
        timeoutMs: 240_000,
      });
      assert.match(await reported(lab, 1, "WEFT405"), other);
    });
    await isWell();
    await eventually("the tables agree", async () => {
      return (await between(lab, "near", "far")).findings.length === 0;
    });
  });

  await t.test("a node that missed new keys", async () => {
    await onTheWire(lab, ["tcp dport 2377", "tcp sport 2377"], async () => {
      await eventually("it is down", async () => (await found(lab, 1)).includes("WEFT413"));
      for (let i = 0; i < 3; i++) {
        await must(command(["env", `DOCKER_HOST=unix://${lab.host(1).socket}`, ...weft, "rotate-keys"]));
      }
      await eventually("WEFT407 is found", async () => (await found(lab, 1)).includes("WEFT407"));
      assert.match(await reported(lab, 1, "WEFT407"), other);
    });
    await isWell();
  });

  await t.test("a weftd that gets no processor time", async () => {
    const pid = weftdIn(lab.host(2).pidFile);
    assert.ok(pid !== undefined);
    for (const stallMs of [2000, 2000, 6500]) {
      process.kill(pid, "SIGSTOP");
      // weftd's timer rings at least once a second.
      await sleep(stallMs);
      process.kill(pid, "SIGCONT");
      // weftd has to notice each delay by itself, and remembers it for a minute.
      await lab.ok(2, "version");
    }
    assert.match(await reported(lab, 2, "WEFT408"), /times in the last minute/);
  });
}

test("a dockerd that cannot encrypt on the swarm's port", async () => {
  await withLab("woldenc", 1, async (lab) => {
    await lab.ok(1, "swarm", "init", "--advertise-addr", lab.host(1).address, "--data-path-port", "7789");
    await withDockerd({ name: "woldencdk", version: "20" }, async (dockerd) => {
      await plugIn(lab, dockerd);
      const token = await lab.ok(1, "swarm", "join-token", "-q", "worker");
      await dockerd.ok("swarm", "join", "--token", token, `${lab.host(1).address}:2377`);
      assert.deepEqual(await found(lab, 1), []);
      await lab.ok(1, "network", "create", "-d", "overlay", "--opt", "encrypted", "sealed");
      assert.deepEqual(await found(lab, 1), ["WEFT506"]);
      assert.match(
        await reported(lab, 1, "WEFT506"),
        /^dockerd 20\.10\.\S+ on node woldencdk cannot encrypt on UDP 7789/,
      );
      await lab.ok(1, "network", "rm", "sealed");
      await dockerd.ok("swarm", "leave");
    });
  });
});
