// Tests that published ports answer wherever the host's own programs do, on a host that routes by source address.
import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../../../support/lab.ts";
import { inOwnMachine, shell } from "../../../../support/network-world.ts";
import { openUdp, query, serveUdp } from "./datagram-clients.ts";
import { bigBytes, dial, runBoth, serve, web } from "./mesh-clients.ts";
import { MeshWorld } from "./mesh-world.ts";

const families = [
  { family: 4, ip: "198.51.100.1", router: "198.51.100.2", length: "24", source: "203.0.113.7" },
  { family: 6, ip: "2001:db8:1::1", router: "2001:db8:1::2", length: "64 nodad", source: "2001:db8:2::7" },
] as const;

/** The rules of Podman and of Kubernetes, and an operator's rule with the mask that the manual advises. */
const neighbours = `table inet neighbours {
  chain forward {
    type filter hook forward priority filter;
    meta mark & 0x8000 == 0x8000 drop
    meta mark & 0x7f == 1 drop
  }
  chain postrouting {
    type nat hook postrouting priority srcnat;
    meta mark & 0x2000 == 0x2000 masquerade
    meta mark & 0x4000 == 0x4000 masquerade
  }
}`;

/** Rules that send containers' packets to table 2022, which leads nowhere, and spare the replies of the host's servers. */
const divertingRules: Readonly<Record<string, readonly string[]>> = {
  "all that is forwarded": ["priority 9003 not iif lo lookup 2022"],
  "mihomo's": [
    "priority 9000 iif tun0 goto 9010",
    "priority 9001 lookup 2022 suppress_prefixlength 0",
    "priority 9002 not dport 53 lookup main suppress_prefixlength 0",
    "priority 9003 not iif lo lookup 2022",
    "priority 9010 nop",
  ],
  "by containers' addresses": ["priority 1 from 172.16.0.0/12 lookup 2022", "priority 1 from fc00::/7 lookup 2022"],
  "behind a jump": ["priority 100 iif lo goto 32766", "priority 200 prohibit"],
};

inOwnMachine(import.meta.filename, () => {
  test("rules that divert containers' packets do not divert the replies of published ports", async (t) => {
    await using world = await MeshWorld.open(1);
    const host = world.host(1);
    // The clients are behind a router, because mihomo's rules spare the host's own subnets.
    const [{ source }, { source: source6 }] = families;
    shell(`set -e; ip -n outside${world.serial} addr add ${source} dev eth0
      ip -n outside${world.serial} addr add ${source6} dev eth0 nodad`);
    host.sh(`set -e; sysctl -w net.ipv4.conf.all.rp_filter=1
      ip route add default via ${world.outsideAddress}; ip route add default via ${world.outsideIpv6}
      ip link add tun0 type veth peer name tun1; ip link set tun0 up; ip link set tun1 up
      ip route add default dev tun0 table 2022; ip -6 route add default dev tun0 table 2022`);
    await world.setIngress();
    await runBoth(world, host, { ...web, directIpv6: true });
    await serve(world, await world.container(host, 8081));
    const targets = [
      { ip: host.address, port: 8080, source },
      { ip: host.address, port: 8081, source },
      { ip: host.ipv6, port: 8080, source: source6 },
    ];
    const othersLeaveDirectly = () =>
      /dev eth0/.test(host.sh(`ip route get ${source} from 172.17.0.9 iif docker0 2>&1 || :`));

    for (const [name, rules] of Object.entries(divertingRules)) {
      const change = (verb: string) => {
        for (const rule of rules) {
          if (!rule.includes("::")) host.sh(`ip -4 rule ${verb} ${rule}`);
          if (!rule.includes(".")) host.sh(`ip -6 rule ${verb} ${rule}`);
        }
      };
      await t.test(name, async (t) => {
        assert.ok(othersLeaveDirectly());
        change("add");
        t.after(async () => {
          change("del");
          await eventually("the copies are gone", () => !/fwmark/.test(host.sh("ip -4 rule; ip -6 rule")));
        });
        await eventually(
          "weftd has seen the rules",
          () => host.sh("nft list tables").match(/weft-replies/g)?.length === 2,
        );

        for (const target of targets) {
          using line = await dial(world, world.outside, { ...target, timeoutMs: 20_000 }).catch((cause: unknown) => {
            throw new Error(`no reply from ${JSON.stringify(target)}:\n${host.sh("ip -4 rule; ip -6 rule")}`, {
              cause,
            });
          });
          assert.equal(line.client, target.source);
          assert.equal(await line.drain("big"), bigBytes);
        }
        assert.equal(othersLeaveDirectly(), false, "the rules still divert other packets of containers");
      });
    }
  });

  for (const obeysInput of [false, true]) {
    test(`a second interface with its own routing table, ${obeysInput ? "with ports that obey input rules" : "with ports that bypass them"}`, async () => {
      await using world = await MeshWorld.open(1, [{ publishedPortsObeyInput: obeysInput }]);
      const host = world.host(1);
      const name = `far${world.serial}`;
      const far = { path: `/run/netns/${name}` };
      shell(`set -e; ip netns add ${name}; ip -n ${host.name} link add eth1.5 type veth peer name eth0 netns ${name}
        ip -n ${name} link set eth0 up; ip -n ${name} link set lo up; ip -n ${host.name} link set eth1.5 up`);
      host.sh(`sysctl -w net.ipv4.conf.all.rp_filter=1
        ip route add default via ${world.outsideAddress}; ip route add default via ${world.outsideIpv6}`);
      await world.setIngress();
      const task = await runBoth(world, host, { ...web, directIpv6: true });
      const plain = await world.container(host, 8081);
      await serve(world, plain);
      const copies = () => host.sh("ip -4 rule; ip -6 rule").match(/fwmark/g)?.length ?? 0;
      assert.equal(copies(), 0);
      host.sh(`nft -f - <<END\n${neighbours}\nEND`);

      for (const { family, ip, router, length, source } of families) {
        shell(`set -e; ip -n ${name} addr add ${router}/${length} dev eth0; ip -n ${name} addr add ${source}/${length} dev eth0
          ip -n ${name} route add ${ip} dev eth0 src ${source}`);
        host.sh(`set -e; ip addr add ${ip}/${length} dev eth1.5; ip route add default via ${router} table 64
          ip -${family} rule add from ${ip} table 64`);
        await serve(world, { ...task, ns: host.ns }, 22, ip);
        for (const port of family === 4 ? [22, 8080, 8081] : [22, 8080]) {
          await eventually("weftd has seen the rule", () => host.sh("nft list ruleset").includes(ip));
          using line = await dial(world, far, { ip, port, timeoutMs: 20_000 });
          assert.equal(line.client, source);
          assert.equal(await line.drain("big"), bigBytes);
        }
        await using _server = await serveUdp(world, task.ns, family);
        await using socket = await openUdp(world, far, { family });
        assert.equal((await query(socket, ip)).client, source);
      }

      const { ip } = families[0];
      using _fromContainer = await dial(world, plain.ns, { ip, port: 8080 });
      using _fromHost = await dial(world, host.ns, { ip, port: 8081 });
      using _byFirstInterface = await dial(world, world.outside, { ip: host.address, port: 8080 });

      using line = await dial(world, far, { ip, port: 8080 });
      await host.stop();
      host.sh(`ip -6 rule del from ${families[1].ip} table 64`);
      // The connection was made while the rules had the mark of 0.7.0.
      for (const [, priority, rule = ""] of host.sh("ip -4 rule").matchAll(/^(\d+):\s+(.*fwmark.*)$/gm)) {
        host.sh(`set -e; ip rule del priority ${priority} ${rule}
          ip rule add priority ${priority} ${rule.replace("0x1001", "0x1003")}`);
      }
      assert.match(host.sh("ip -4 rule"), /fwmark 0x1003001/);
      await world.restart(host, { tasks: [task, plain] });
      assert.doesNotMatch(host.sh("ip -4 rule"), /fwmark 0x1003/);
      assert.equal(await line.say("still there"), "still there");
      assert.doesNotMatch(host.sh("ip -6 rule"), /fwmark/);
      host.sh(`ip rule del from ${ip} table 64`);
      await eventually("the copies are gone", () => copies() === 0);
      assert.doesNotMatch(host.sh("nft list tables"), /weft-replies/);
    });
  }
});
