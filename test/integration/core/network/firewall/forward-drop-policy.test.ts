import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { test } from "node:test";
import { removeForwardRules } from "../../../../../src/core/network/mod.ts";
import { testSpec } from "../../../../../src/core/network/testing/records.ts";
import { parseCidr, parseIp } from "../../../../../src/lib/base/ip.ts";
import { silentLog } from "../../../../../src/lib/base/log.ts";
import { hasGotThrough } from "../../../../support/gets-through.ts";
import { eventually } from "../../../../support/lab.ts";
import {
  hostIp,
  inOwnMachine,
  openWorld,
  outsideIp,
  shell,
  tcpCall,
  tcpServer,
} from "../../../../support/network-world.ts";

const signal = new AbortController().signal;

/** Ways in which a host's FORWARD policy may be set to DROP, with the commands that show and undo each. */
const firewalls = [
  { name: "none", close: "true", rules: "true", open: "true", reload: undefined, expected: 0 },
  {
    name: "iptables-legacy",
    close: "iptables-legacy -P FORWARD DROP; iptables-legacy -A FORWARD -s 203.0.113.1 -j ACCEPT",
    rules: "iptables-legacy -S FORWARD",
    reload: "iptables-legacy -F FORWARD; iptables-legacy -A FORWARD -s 203.0.113.1 -j ACCEPT",
    open: "iptables-legacy -P FORWARD ACCEPT; iptables-legacy -F FORWARD",
    expected: 1,
  },
  {
    name: "iptables-nft",
    close: "iptables-nft -P FORWARD DROP; iptables-nft -A FORWARD -s 203.0.113.1 -j ACCEPT",
    rules: "iptables-nft -S FORWARD",
    reload: "iptables-nft -F FORWARD; iptables-nft -A FORWARD -s 203.0.113.1 -j ACCEPT",
    open: "nft delete table ip filter",
    expected: 1,
  },
  {
    name: "firewalld's table",
    close:
      "nft 'add table inet firewalld; add chain inet firewalld filter_FORWARD { type filter hook forward priority filter + 10; }; add rule inet firewalld filter_FORWARD reject'",
    rules: "nft list chain inet firewalld filter_FORWARD",
    reload:
      "nft 'delete table inet firewalld; add table inet firewalld; add chain inet firewalld filter_FORWARD { type filter hook forward priority filter + 10; }; add rule inet firewalld filter_FORWARD reject'",
    open: "nft delete table inet firewalld",
    expected: 1,
  },
  {
    name: "iptables-nft, in place only after weftd",
    close: "true",
    rules: "iptables-nft -S FORWARD",
    reload: "iptables-nft -F FORWARD; iptables-nft -P FORWARD DROP; iptables-nft -A FORWARD -s 203.0.113.1 -j ACCEPT",
    open: "nft delete table ip filter",
    expected: 1,
  },
] as const;

inOwnMachine(import.meta.filename, () => {
  for (const firewall of firewalls) {
    test(`a FORWARD policy of DROP by ${firewall.name} does not stop containers, and still stops the rest`, async () => {
      shell(firewall.close);
      await using world = await openWorld();
      const { room, kernel } = world;
      const publish = {
        protocol: "tcp" as const,
        containerPort: 80,
        hostAddress: undefined,
        hostPortFirst: 18080,
        hostPortLast: 18080,
      };
      const web = await room.containers.openSandbox(world.request("web", "bridge", { publish: [publish] }), signal);
      using _web = closing(await tcpServer(kernel, { path: web.netnsPath }, 80));
      using _outside = closing(await tcpServer(kernel, world.outside, 90));
      const check = async () => {
        assert.equal(await tcpCall(kernel, { path: web.netnsPath }, { ip: outsideIp, port: 90 }), hostIp, "out");
        assert.equal(await tcpCall(kernel, world.outside, { ip: hostIp, port: 18080 }), outsideIp, "in");
      };
      const count = () => shell(`${firewall.rules}`).match(/weft -j ACCEPT|accept comment "weft"/g)?.length ?? 0;
      await check();
      assert.equal(count(), firewall.expected);
      await world.restart();
      await world.room.containers.openSandbox(world.request("web", "bridge", { publish: [publish] }), signal);
      assert.equal(count(), firewall.expected, "once, however often weftd starts");
      if (firewall.reload !== undefined) {
        shell(firewall.reload);
        assert.equal(count(), 0, "reloading took it away");
        await eventually("the rule is put back", () => count() === 1);
        await check();
        assert.equal(count(), 1);
      }
      await world.room[Symbol.asyncDispose]();
      await removeForwardRules({ chains: world.kernel.foreignChains, log: silentLog }, signal);
      assert.equal(count(), 0);
      if (firewall.expected > 0) {
        const out = await tcpCall(world.kernel, { path: web.netnsPath }, { ip: outsideIp, port: 90 });
        assert.equal(out, undefined, "it was the rule that let us through");
      }
      shell(firewall.open);
    });
  }
  forwardingTests();
});

/** Another network behind the host, which machines outside can reach. */
const beside = `ip netns add wn-lan; ip link add eth1 type veth peer name eth0 netns wn-lan; ip link set eth1 up
  ip addr add 198.51.100.1/24 dev eth1; ip addr add 2001:db8:51::1/64 dev eth1 nodad
  ip -n wn-lan addr add 198.51.100.2/24 dev eth0; ip -n wn-lan addr add 2001:db8:51::2/64 dev eth0 nodad; ip -n wn-lan link set eth0 up
  ip -n wn-lan route add default via 198.51.100.1; ip -n wn-lan route add default via 2001:db8:51::1`;
const routed = `ip addr add 2001:db8:2::1/64 dev eth0 nodad; ip -n wn-out addr add 2001:db8:2::2/64 dev eth0 nodad
  ip -n wn-out route add 198.51.100.0/24 via ${hostIp}; ip -n wn-out route add 203.0.113.0/24 via ${hostIp}
  ip -n wn-out route add 2001:db8:51::/64 via 2001:db8:2::1`;
/** A bridge that comes up after weftd has started, like those of libvirt and Podman. */
const guests = `ip netns add wn-vm; ip link add virbr0 type bridge; ip addr add 203.0.113.1/24 dev virbr0; ip link set virbr0 up
  ip link add tap0 type veth peer name eth0 netns wn-vm; ip link set tap0 master virbr0 up
  ip -n wn-vm addr add 203.0.113.2/24 dev eth0; ip -n wn-vm link set eth0 up; ip -n wn-vm route add default via 203.0.113.1`;
/** Two guests on a bridge whose frames pass the IP hooks, as on a KVM or LXC host with br_netfilter. */
const bridged = `ip link add br0 type bridge nf_call_iptables 1 nf_call_ip6tables 1
  ip addr add 203.0.113.254/24 dev br0; ip link set br0 up
  for n in 1 2; do
    ip netns add wn-vm$n; ip link add vnet$n type veth peer name eth0 netns wn-vm$n; ip link set vnet$n master br0 up
    ip -n wn-vm$n addr add 203.0.113.$n/24 dev eth0; ip -n wn-vm$n addr add 2001:db8:113::$n/64 dev eth0 nodad
    ip -n wn-vm$n link set eth0 up; ip -n wn-vm$n route add default via 203.0.113.254
  done`;
const unbridged = "ip link del br0; for n in 1 2; do ip link del vnet$n; ip netns del wn-vm$n; done";
const gone =
  "ip link del eth1; ip link del virbr0 2>/dev/null; ip netns del wn-lan; ip netns del wn-vm 2>/dev/null; true";
/**
 * Whether a ping is answered. One response is enough; neighbours that have just come up take a moment to find each
 * other.
 */
function answers(inside: readonly string[], to: string, tries: number): boolean {
  for (let i = 0; i < tries; i++) {
    const { status, stdout, stderr } = spawnSync("env", [...inside, "ping", "-c1", "-W1", to], { encoding: "utf8" });
    if (hasGotThrough("ping", { code: status ?? -1, output: stdout + stderr })) return true;
  }
  return false;
}
const passes = (from: string, to: string, tries = 8) => answers(["ip", "netns", "exec", from], to, tries);

function forwardingTests(): void {
  for (const { name, before, config, isRouter } of [
    { name: "a host that did not forward", before: 0, config: {}, isRouter: false },
    { name: "a host that is a router on purpose", before: 1, config: {}, isRouter: true },
    { name: "--ip-forward-no-drop", before: 0, config: { ipForwardNoDrop: true }, isRouter: true },
  ] as const) {
    test(`forwarding for containers: ${name} ${isRouter ? "forwards for everybody" : "becomes no router for others"}`, async () => {
      shell(`${beside}; sysctl -qw net.ipv4.ip_forward=${before} net.ipv6.conf.all.forwarding=${before}`);
      using _ = { [Symbol.dispose]: () => void shell(gone) };
      await using world = await openWorld({ config });
      shell(routed);
      const { subnet, gateway } = { subnet: parseCidr("2001:db8:6::/64"), gateway: parseIp("2001:db8:6::1") };
      const ipam = { driver: "default", options: {}, pools: [{ subnet, gateway, auxiliary: {} }] };
      await world.room.networks.create(testSpec("six", { enableIpv6: true, ipam }), signal);
      const request = world.request("web", "six");
      const web = await world.room.containers.openSandbox(request, signal);
      const check = () => {
        assert.equal(shell("cat /proc/sys/net/ipv4/ip_forward /proc/sys/net/ipv6/conf/all/forwarding"), "1\n1\n");
        assert.equal(passes("wn-out", "198.51.100.2", isRouter ? 8 : 2), isRouter, "from one neighbour to another");
        assert.equal(passes("wn-out", "2001:db8:51::2", isRouter ? 8 : 2), isRouter, "the same in IPv6");
        const enter = ["nsenter", `--net=${web.netnsPath}`];
        assert.ok(answers(enter, "198.51.100.2", 8) && answers(enter, "2001:db8:51::2", 8), "from a container");
      };
      check();
      shell(guests);
      assert.ok(passes("wn-vm", "192.0.2.2"), "another engine's guest, made later, to the world");
      assert.ok(passes("wn-out", "203.0.113.2"), "and back: its own firewall decides");
      await world.restart();
      await world.room.containers.openSandbox(request, signal);
      await world.room.containers.recovered(new Set([request.sandboxId]), signal);
      check();
      assert.ok(passes("wn-vm", "192.0.2.2"), "after a restart, too");
      const { notes } = await world.room.networks.firewall(signal);
      assert.equal(
        notes.some((note) => note.includes("IPv4 and IPv6 forwarding")),
        !isRouter,
      );
    });
  }

  for (const variant of ["nft", "legacy"]) {
    test(`guests on an earlier bridge keep their network with br_netfilter and iptables-${variant}`, async () => {
      shell(`${bridged}; sysctl -qw net.ipv4.ip_forward=0 net.ipv6.conf.all.forwarding=0`);
      shell(`iptables-${variant} -A FORWARD -s 203.0.113.99 -j DROP`);
      using _ = { [Symbol.dispose]: () => void shell(`${unbridged}; iptables-${variant} -F FORWARD`) };
      const check = (when: string) => {
        assert.ok(passes("wn-vm1", "203.0.113.2"), `IPv4 ${when}`);
        assert.ok(passes("wn-vm2", "2001:db8:113::1"), `IPv6 ${when}`);
        shell("ip -n wn-vm1 neigh flush all; ip -n wn-vm2 neigh flush all");
      };
      check("before weftd");

      await using world = await openWorld();
      shell(routed);
      const pools = [{ subnet: parseCidr("2001:db8:6::/64"), gateway: parseIp("2001:db8:6::1"), auxiliary: {} }];
      const ipam = { driver: "default", options: {}, pools };
      await world.room.networks.create(testSpec("six", { enableIpv6: true, ipam }), signal);
      await world.room.containers.openSandbox(world.request("web", "six"), signal);
      assert.equal(shell("cat /proc/sys/net/ipv4/ip_forward /proc/sys/net/ipv6/conf/all/forwarding"), "1\n1\n");
      check("with weftd");
      assert.equal(passes("wn-out", "203.0.113.2", 2), false, "the host routes nobody onto that bridge");
    });
  }

  test("a chain whose owner refuses our rule is named once, and the others get theirs", async () => {
    const hook = "{ type filter hook forward priority filter; policy accept; }";
    shell("nft flush ruleset");
    // The table disappears with the process that owns it.
    const owner = spawn("nft", ["-i"], { stdio: ["pipe", "ignore", "inherit"] });
    using _ = { [Symbol.dispose]: () => void owner.kill() };
    owner.stdin.write(`add table ip filter { flags owner; }\nadd chain ip filter FORWARD ${hook}\n`);
    await eventually("the rule is put back", () => shell("nft list chains").includes("FORWARD"));
    const warnings: string[] = [];
    const log = { ...silentLog, warn: (message: string) => void warnings.push(message) };
    shell(`nft 'add table ip6 filter; add chain ip6 filter FORWARD ${hook}'`);
    await using world = await openWorld({ log });
    assert.match(shell("nft list chain ip6 filter FORWARD"), /weft/);
    shell("nft flush chain ip6 filter FORWARD");
    await eventually("the rule is put back", () => shell("nft list chain ip6 filter FORWARD").includes("weft"));
    assert.equal(warnings.length, 1, warnings.join("\n"));
    assert.match(
      warnings.join(),
      /^nft ip filter FORWARD may drop containers' traffic: make this chain accept .*0x02000000/,
    );
    await removeForwardRules({ chains: world.kernel.foreignChains, log: silentLog }, signal);
    shell("nft delete table ip6 filter");
  });
}

function closing(server: { close(): unknown }): Disposable {
  return { [Symbol.dispose]: () => void server.close() };
}
