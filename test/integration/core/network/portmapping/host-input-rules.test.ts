// Tests published ports that obey the host's own input rules: the host drops what it does not know, and has a container
// behind one port.
import assert from "node:assert/strict";
import { test } from "node:test";
import { testSpec } from "../../../../../src/core/network/testing/records.ts";
import { eventually } from "../../../../../src/lib/base/testing-eventually.ts";
import {
  hostIp,
  inOwnMachine,
  openWorld,
  outsideIp,
  shell,
  tcpCall,
  tcpServer,
  udpCall,
  udpServer,
} from "../../../../support/network-world.ts";

const signal = new AbortController().signal;
const host6 = "2001:db8:2::1";
const friend = "192.0.2.3";

const firewalls = [
  {
    name: "nftables",
    rules: `nft -f - <<X
table inet mine { chain input { type filter hook input priority filter; policy drop
    iif lo accept; ct state established,related accept; meta l4proto ipv6-icmp accept
    ip saddr ${friend} tcp dport 18080 counter accept; ip saddr ${friend} udp dport 18053 accept
    ip saddr 172.16.0.0/12 tcp dport 18081 accept; tcp dport 18082 accept
  }
}
X`,
    open: "nft delete table inet mine",
  },
  {
    name: "iptables-legacy",
    rules: `iptables-legacy -A INPUT -i lo -j ACCEPT; iptables-legacy -A INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT
    iptables-legacy -A INPUT -s ${friend} -p tcp --dport 18080 -j ACCEPT; iptables-legacy -A INPUT -s ${friend} -p udp --dport 18053 -j ACCEPT
    iptables-legacy -A INPUT -s 172.16.0.0/12 -p tcp --dport 18081 -j ACCEPT; iptables-legacy -A INPUT -p tcp --dport 18082 -j ACCEPT
    iptables-legacy -P INPUT DROP`,
    open: "iptables-legacy -P INPUT ACCEPT; iptables-legacy -F INPUT",
  },
] as const;

inOwnMachine(import.meta.filename, () => {
  for (const firewall of firewalls) {
    test(`a published port is open to whom ${firewall.name}'s input chain lets in, and to nobody else`, async () => {
      await using world = await openWorld({ config: { publishedPortsObeyInput: true } });
      const { kernel, room, outside } = world;
      shell(`ip -n wn-out addr add ${friend}/24 dev eth0; ip -6 addr add ${host6}/64 dev eth0 nodad
        ip -n wn-out -6 addr add 2001:db8:2::2/64 dev eth0 nodad`);
      const one = (protocol: "tcp" | "udp", containerPort: number, hostPort: number) =>
        ({ protocol, containerPort, hostAddress: undefined, hostPortFirst: hostPort, hostPortLast: hostPort }) as const;
      const publish = [one("tcp", 80, 18080), one("udp", 53, 18053), one("tcp", 81, 18081), one("tcp", 82, 18082)];
      const web = await room.containers.openSandbox(world.request("web", "bridge", { publish }), signal);
      const peer = await room.containers.openSandbox(world.request("peer", "bridge"), signal);
      const ns = { path: web.netnsPath };
      const servers = await Promise.all([80, 81, 82].map((port) => tcpServer(kernel, ns, port)));
      using _udp = udpServer(kernel, ns, 53);
      /** Makes the client outside use this source address. */
      const as = (from: string) => shell(`ip -n wn-out route replace ${hostIp} dev eth0 src ${from}`);
      const call = (port: number, timeoutMs = 700) => tcpCall(kernel, outside, { ip: hostIp, port, timeoutMs });
      try {
        assert.equal(await call(18080), outsideIp, "no input rules: open, and the client's address is seen");
        shell(firewall.rules);
        assert.equal(await call(18080, 300), undefined, "dropped for an unknown source");
        assert.equal(await udpCall(kernel, outside, { ip: hostIp, port: 18053 }), undefined, "UDP as well");
        assert.equal(await call(18081, 300), undefined);
        assert.equal(await call(18082), outsideIp, "open to all");
        as(friend);
        const resent = () => shell("ip netns exec wn-out nstat -asz TcpRetransSegs");
        const before = resent();
        assert.equal(await call(18080, 20_000), friend, "let in, with its own address");
        assert.equal(resent(), before, "and its first packet is not lost");
        assert.equal(await udpCall(kernel, outside, { ip: hostIp, port: 18053 }), friend);
        as(outsideIp);
        assert.equal(await call(18080, 300), undefined, "one that was let in lets nobody else in");
        assert.ok(
          await tcpCall(kernel, { path: peer.netnsPath }, { ip: hostIp, port: 18081 }),
          "a container, by hairpin",
        );
        assert.equal(
          await tcpCall(kernel, { path: peer.netnsPath }, { ip: hostIp, port: 18080, timeoutMs: 300 }),
          undefined,
        );
        assert.ok(await tcpCall(kernel, "host", { ip: "127.0.0.1", port: 18080 }), "the host itself");
        assert.equal(
          (await tcpCall(kernel, outside, { ip: host6, port: 18080, timeoutMs: 300 })) === undefined,
          firewall.name === "nftables",
          "the relay of [::] is a local port anyway",
        );
        shell(firewall.open);
        assert.equal(await call(18080), outsideIp);
      } finally {
        for (const server of servers) server.close();
      }
    });
  }

  test("a first datagram of any size passes a strict check of the reverse path, on each interface", async () => {
    await using world = await openWorld({ config: { publishedPortsObeyInput: true } });
    const { kernel, room, outside } = world;
    await room.networks.create(testSpec("both", { enableIpv6: true }), signal);
    const port = { protocol: "udp", containerPort: 53, hostAddress: undefined } as const;
    const publish = [{ ...port, hostPortFirst: 18053, hostPortLast: 18053 }];
    const web = await room.containers.openSandbox(world.request("web", "both", { publish }), signal);
    using _server4 = udpServer(kernel, { path: web.netnsPath }, 53, 4);
    using _server6 = udpServer(kernel, { path: web.netnsPath }, 53, 6);

    // firewalld has this rule for IPv6.
    shell(`nft 'table inet strict { chain prerouting { type filter hook prerouting priority filter + 10;
        meta l4proto udp fib saddr . mark . iif oif missing drop; }; }'
      ip link add later up type veth peer later netns wn-out; ip -n wn-out link set later up
      ip address add 2001:db8:3::1/64 dev eth0 nodad; ip -n wn-out address add 2001:db8:3::2/64 dev eth0 nodad
      ip address add 2001:db8:4::1/64 dev later nodad; ip -n wn-out address add 2001:db8:4::2/64 dev later nodad`);
    using _added = { [Symbol.dispose]: () => shell("nft delete table inet strict; ip link delete later") };
    await eventually("the new interface is known", async () => shell("nft list ruleset ip6").includes('"later"'));

    const clients = { [hostIp]: outsideIp, "2001:db8:3::1": "2001:db8:3::2", "2001:db8:4::1": "2001:db8:4::2" };
    for (const [ip, client] of Object.entries(clients)) {
      for (const bytes of [1, 1232, 1233, 1452, 1453, 4000, 60_000]) {
        const seen = await udpCall(kernel, outside, { ip, port: 18053, payload: "x".repeat(bytes) });
        assert.equal(seen, client, `${bytes} bytes to ${ip}`);
      }
    }
  });

  test("the ruleset can be saved and loaded at the next boot, and a VPN gets no packet of a published port", async () => {
    await using world = await openWorld({ config: { publishedPortsObeyInput: true } });
    shell("nft -s list ruleset | unshare --net nft -f -");
    const port = { protocol: "tcp", containerPort: 80, hostAddress: undefined } as const;
    const publish = [{ ...port, hostPortFirst: 18080, hostPortLast: 18080 }];
    const web = await world.room.containers.openSandbox(world.request("web", "bridge", { publish }), signal);
    const server = await tcpServer(world.kernel, { path: web.netnsPath }, 80);
    try {
      // These are the table and the priority of Tailscale.
      shell(`ip link add vpn0 up type veth; ip route add 169.254.0.0/16 dev vpn0 table 52
        ip rule add priority 5270 lookup 52`);
      assert.equal(await tcpCall(world.kernel, world.outside, { ip: hostIp, port: 18080 }), outsideIp);

      // With VRFs the local table comes late. wg-quick looks at the main table first.
      shell(`ip rule add priority 32765 lookup local; ip rule delete priority 0
        ip rule add priority 5260 lookup main suppress_prefixlength 0; ip rule add priority 5200 to ${hostIp} lookup local`);
      using _rules = {
        [Symbol.dispose]: () =>
          shell(
            "ip rule add priority 0 lookup local; for one in 5200 5260 32765; do ip rule delete priority $one; done",
          ),
      };
      assert.equal(await tcpCall(world.kernel, world.outside, { ip: hostIp, port: 18080 }), outsideIp);
    } finally {
      server.close();
      shell("ip rule delete priority 5270; ip link delete vpn0");
    }
  });
});
