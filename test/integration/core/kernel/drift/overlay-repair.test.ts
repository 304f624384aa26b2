// Tests that an overlay, docker_gwbridge and an IPv6 network are restored when somebody destroys parts of them, even
// while weftd is dead. Containers that were talking all the time go on.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { startHost } from "../../../../../src/clients/lab/mod.ts";
import { weftGroup } from "../../../../../src/core/kernel/netlink/link.ts";
import { command, eventually, type TestLab, withLab } from "../../../../support/lab.ts";
import { Pings } from "../../../../support/pings.ts";

/** The limit for a repair. A busy machine may take long to look, let alone to repair; normally it takes far less. */
const limitMs = 5000;

interface Place {
  /** Runs a shell command there and returns its output, even if it fails. */
  sh(script: string): Promise<string>;
}

function namespaceAt(path: string): Place {
  return { sh: async (script) => (await command(["nsenter", `--net=${path}`, "sh", "-c", script])).output };
}

async function allGoOn(act: string, talks: Readonly<Record<string, Pings>>): Promise<void> {
  const goOn = ([name, talk]: readonly [string, Pings]) =>
    talk.goesOn().catch((cause) => assert.fail(`${act}: ${name}: ${String(cause)}`));
  await Promise.all(Object.entries(talks).map(goOn));
}

/** Shows what exists, without numbers and names that the kernel chooses anew. */
async function picture(place: Place): Promise<readonly string[]> {
  const tunnels = "ip -o link show type vxlan | cut -d: -f2 | cut -d@ -f1";
  const peers = `for d in $(${tunnels}); do bridge fdb show dev $d | grep ' dst '; done`;
  const look = `ip -br link; ip -br addr; ip route; ip -6 route; ip neigh show nud permanent; ${peers}; true`;
  // ip complains of any namespace of this machine that another test is just making or removing.
  return (await place.sh(look))
    .replaceAll("Error: Peer netns reference is invalid.", "")
    .replaceAll(/@if\d+|fe80::\S*|,?(LOWER_UP|M-DOWN)/g, "")
    .replaceAll(/\b(UNKNOWN|UP) +/g, "")
    .replaceAll(/^(veth\S+|vxlan\S+|docker\S+|br-\S+) +([0-9a-f]{2}:){5}[0-9a-f]{2}/gm, "$1")
    .split("\n")
    .map((line) => line.trim().replaceAll(/ +/g, " "))
    .filter((line) => !/linkdown|proto kernel metric 256|^$/.test(line))
    .toSorted();
}

async function isBack(act: string, places: readonly Place[], before: readonly (readonly string[])[]): Promise<void> {
  const end = performance.now() + limitMs;
  for (const [index, place] of places.entries()) {
    for (;;) {
      const now = await picture(place);
      if (JSON.stringify(now) === JSON.stringify(before[index])) break;
      if (performance.now() > end) assert.deepEqual(now, before[index], act);
      await sleep(20);
    }
  }
}

async function kill(lab: TestLab): Promise<void> {
  const pid = Number(await readFile(lab.host(1).pidFile, "utf8"));
  process.kill(pid, "SIGKILL");
  await eventually("weftd has ended", async () => !existsSync(`/proc/${pid}`));
}

test("an overlay, docker_gwbridge and an IPv6 network are put right", { timeout: 1_800_000 }, async (t) => {
  await withLab("wdrift", 2, async (lab) => {
    const { address, execRoot } = lab.host(1);
    await lab.ok(1, "swarm", "init", "--advertise-addr", address);
    const token = await lab.ok(1, "swarm", "join-token", "-q", "worker");
    await lab.ok(2, "swarm", "join", "--token", token, `${address}:2377`);
    await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "--subnet", "10.77.9.0/24", "cloth");
    await lab.ok(1, "network", "create", "--ipv6", "--subnet", "fd77:9::/64", "six");
    const run = (host: number, name: string, network: string, ip: readonly string[]) =>
      lab.ok(host, "run", "-d", "--name", name, "--network", network, ...ip, "toolbox", "sleep", "1000");
    await run(1, "aa", "cloth", ["--ip", "10.77.9.11"]);
    await run(2, "bb", "cloth", ["--ip", "10.77.9.12"]);
    await run(1, "cc", "six", ["--ip6", "fd77:9::11"]);
    await run(1, "dd", "six", ["--ip6", "fd77:9::12"]);
    const keyOf = (name: string) => lab.ok(1, "inspect", "-f", "{{.NetworkSettings.SandboxKey}}", name);
    const idOf = (name: string) => lab.ok(1, "network", "inspect", "-f", "{{.Id}}", name);
    const overlayPath = `${execRoot}/netns/1-${(await idOf("cloth")).slice(0, 10)}`;
    const six = `br-${(await idOf("six")).slice(0, 12)}`;
    const [pathA, pathC] = [await keyOf("aa"), await keyOf("cc")];
    const host: Place = { sh: async (script) => (await lab.inHost(1, "sh", "-c", script)).output };
    const [overlay, a, c] = [namespaceAt(overlayPath), namespaceAt(pathA), namespaceAt(pathC)];
    const places = [host, overlay, a, c];

    await using across = new Pings(pathA, "10.77.9.12");
    await using beside = new Pings(pathC, "fd77:9::12");
    await using out = new Pings(pathA, address);
    await using gateway = new Pings(pathC, "fd77:9::1");
    const talks = {
      "the other host's container": across,
      "the neighbour over IPv6": beside,
      "the host through docker_gwbridge": out,
      "the IPv6 gateway": gateway,
    };
    await allGoOn("before", talks);
    const before = await Promise.all(places.map(picture));
    const facts = (before[1] ?? []).join("\n");
    assert.match(facts, /dst 10\.30\./, `there is a forwarding entry: ${facts}`);
    assert.match(facts, /10\.77\.9\.12 dev \S+ lladdr/, "there is a neighbour");
    const [, tunnel] = /^(vxlan\S*)/m.exec(facts) ?? [];
    const [, bridge] = /^(br\S*)/m.exec(facts) ?? [];
    const [, port] = /^(veth[0-9a-f]+)/m.exec(facts) ?? [];
    const peer = `$(bridge fdb show dev ${tunnel} | grep ' dst ' | head -1 | cut -d' ' -f1)`;

    await t.test("an address that the bridge forgets is not reported as a repair", async () => {
      const repairs = async () => (await readFile(lab.host(1).logFile, "utf8")).match(/^.*"restored what.*$/gm) ?? [];
      assert.match(await overlay.sh(`bridge fdb del ${peer} dev ${tunnel} master && echo deleted`), /deleted/);
      // Repairs happen in order, so this one shows that the first event has been handled.
      await overlay.sh(`ip neigh del 10.77.9.12 dev ${tunnel}`);
      await eventually("the neighbour is restored", async () => /neighbour\.ensure/.test((await repairs()).join()));
      assert.doesNotMatch((await repairs()).join("\n"), /fdb\.ensure/);
    });

    const acts: readonly (readonly [name: string, place: Place, script: string])[] = [
      ["the tunnel's device", overlay, `ip link del ${tunnel}`],
      ["the tunnel is down", overlay, `ip link set ${tunnel} down`],
      ["the tunnel is off its bridge", overlay, `ip link set ${tunnel} nomaster`],
      ["a forwarding entry", overlay, `bridge fdb del ${peer} dev ${tunnel}`],
      ["a neighbour", overlay, `ip neigh del 10.77.9.12 dev ${tunnel}`],
      ["all neighbours", overlay, `ip neigh flush nud permanent`],
      ["the overlay's bridge", overlay, `ip link del ${bridge}`],
      ["the overlay's bridge is down", overlay, `ip link set ${bridge} down`],
      ["the overlay's gateway address", overlay, `ip addr flush dev ${bridge}`],
      ["the overlay's port", overlay, `ip link del ${port}`],
      ["the container's end in the overlay", a, "ip link del eth0"],
      ["the overlay's namespace file", host, `umount -l ${overlayPath}; rm ${overlayPath}`],
      ["docker_gwbridge", host, "ip link del docker_gwbridge"],
      ["docker_gwbridge is down", host, "ip link set docker_gwbridge down"],
      ["docker_gwbridge's address", host, "ip addr flush dev docker_gwbridge"],
      ["the container's end on docker_gwbridge", a, "ip link del eth1"],
      ["the way out", a, "ip route del default"],
      ["an IPv6 bridge", host, `ip link del ${six}`],
      ["an IPv6 bridge is down", host, `ip link set ${six} down`],
      ["an IPv6 bridge's address", host, `ip -6 addr del fd77:9::1/64 dev ${six}`],
      ["an IPv6 bridge has no IPv6", host, `sysctl -qw net.ipv6.conf.${six}.disable_ipv6=1`],
      ["an IPv6 route of the host", host, "ip -6 route del fd77:9::/64"],
      ["IPv6 forwarding", host, "sysctl -qw net.ipv6.conf.all.forwarding=0"],
      ["the IPv6 table", host, "nft delete table ip6 weft"],
      ["a container's IPv6 address", c, "ip -6 addr del fd77:9::11/64 dev eth0"],
      ["a container's IPv6 subnet route", c, "ip -6 route del fd77:9::/64"],
      ["a container's IPv6 default route", c, "ip -6 route del default"],
      ["a container's end has no IPv6", c, "sysctl -qw net.ipv6.conf.eth0.disable_ipv6=1"],
    ];
    for (const [name, place, script] of acts) {
      await t.test(name, async () => {
        const start = performance.now();
        await place.sh(script);
        await isBack(name, places, before);
        const took = performance.now() - start;
        await allGoOn(name, talks);
        t.diagnostic(`${name}: ${Math.round(took)} ms`);
      });
    }

    await t.test("what is taken while weftd is dead of -9 is there when it is back", async () => {
      await kill(lab);
      await overlay.sh(`ip link del ${tunnel}; ip link del ${port}; ip link del ${bridge}`);
      await host.sh(`ip link del docker_gwbridge; ip link del ${six}; nft flush ruleset`);
      await c.sh("ip link del eth0");
      await startHost(lab.host(1), () => {});
      await isBack("kill -9", places, before);
      await allGoOn("kill -9", talks);
    });

    await t.test("what is taken in the moment of a kill -9 is there when weftd is back", async () => {
      for (const [place, script] of [
        [overlay, `ip link del ${bridge}`],
        [host, "ip link del docker_gwbridge"],
        [host, `ip link del ${six}`],
      ] as const) {
        await Promise.all([place.sh(script), kill(lab)]);
        await startHost(lab.host(1), () => {});
        await isBack(script, places, before);
        await allGoOn(script, talks);
      }
    });

    await t.test("a bridge that a killed weftd has only begun is completed", async () => {
      await kill(lab);
      await host.sh(`ip link del docker_gwbridge; ip link add docker_gwbridge group ${weftGroup} type bridge`);
      await startHost(lab.host(1), () => {});
      await isBack("begun", places, before);
      await allGoOn("begun", talks);
    });

    await t.test("who joins a container's network with NET_ADMIN is not corrected, nor after a restart", async () => {
      const join = (script: string) =>
        lab.ok(1, "run", "--rm", "--network", "container:dd", "--cap-add", "NET_ADMIN", "toolbox", "sh", "-c", script);
      const d = namespaceAt(await keyOf("dd"));
      await lab.ok(1, "run", "--rm", "--network", "container:dd", "toolbox", "true");
      const routes = await d.sh("ip route");
      await d.sh("ip route del default");
      await eventually("the route is back", async () => (await d.sh("ip route")) === routes);
      await join("ip route del default");
      await sleep(300);
      assert.doesNotMatch(await d.sh("ip route"), /default/);
      await join("ip route add default dev lo");
      await kill(lab);
      await startHost(lab.host(1), () => {});
      await lab.ok(1, "exec", "dd", "true");
      assert.match(await d.sh("ip route"), /^default dev lo/m);
      // In its next run, the container has a new default route.
      await lab.ok(1, "restart", "-t", "0", "dd");
      const again = namespaceAt(await keyOf("dd"));
      await again.sh("ip route del default");
      await eventually("the route is back", async () => /default via/.test(await again.sh("ip route")));
    });
  });
});
