// Tests macvlan networks: containers with hardware addresses of their own on the wire of one of the host's links.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { type TestContext, test } from "node:test";
import { startHost } from "../../../../../../src/clients/lab/mod.ts";
import { formSwarm } from "../../../../../support/app-image.ts";
import { capture } from "../../../../../support/capture.ts";
import { found, reported } from "../../../../../support/doctor.ts";
import { inNamespace, lan, taskNamespace, untilPage, webService } from "../../../../../support/edge.ts";
import { getsThrough } from "../../../../../support/gets-through.ts";
import { eventually, restart, type TestLab, withLab } from "../../../../../support/lab.ts";

async function ipOn(lab: TestLab, host: number, container: string, network: string): Promise<string> {
  return lab.ok(host, "inspect", "-f", `{{(index .NetworkSettings.Networks "${network}").IPAddress}}`, container);
}

function run(lab: TestLab, host: number, name: string, network: string, ...more: readonly string[]): Promise<string> {
  return lab.ok(host, "run", "-d", "--name", name, "--network", network, ...more, "toolbox", "sleep", "1000");
}

function reaches(lab: TestLab, host: number, from: string, to: string): Promise<boolean> {
  return getsThrough("ping", lab.docker(host, "exec", from, "ping", "-c1", "-W1", to));
}

async function inHost(lab: TestLab, host: number, ...words: readonly string[]): Promise<string> {
  const { code, output } = await lab.inHost(host, ...words);
  assert.equal(code, 0, `${words.join(" ")}: ${output}`);
  return output;
}

test("macvlan networks", async (t) => {
  await withLab("wmvmac", 2, async (lab) => {
    const subnet = ["--subnet", "10.30.10.0/24", "--gateway", "10.30.10.1", "-o", "parent=eth0"];
    const create = (host: number, range: string, ...more: readonly string[]) =>
      lab.ok(host, "network", "create", "-d", "macvlan", ...subnet, "--ip-range", range, ...more, "wire");

    await t.test("options, inspect, addresses from the range past the auxiliary ones, default route", async () => {
      await create(1, "10.30.10.192/28", "--aux-address", "router=10.30.10.192");
      await create(2, "10.30.10.208/28");
      await run(lab, 1, "one", "wire");
      assert.equal(await ipOn(lab, 1, "one", "wire"), "10.30.10.193");
      const inspected = JSON.parse(await lab.ok(1, "network", "inspect", "wire"))[0];
      assert.equal(inspected.Driver, "macvlan");
      assert.deepEqual(inspected.Options, { parent: "eth0" });
      assert.equal(Object.values<{ Name: string }>(inspected.Containers)[0]?.Name, "one");
      assert.match(await lab.ok(1, "exec", "one", "ip", "route"), /default via 10\.30\.10\.1 dev eth0/);
      assert.match(await lab.ok(1, "exec", "one", "cat", "/etc/resolv.conf"), /127\.0\.0\.11/);
    });

    await t.test(
      "containers of two hosts share the wire; frames carry the container's own address; names resolve",
      async () => {
        const mac = "02:42:0a:1e:0a:d9";
        const seen = await capture(
          { namespace: lab.host(1).namespace, device: "eth0", filter: `arp and ether src ${mac}` },
          () => run(lab, 2, "two", "wire", "--ip", "10.30.10.217", "--mac-address", mac),
        );
        assert.match(seen, /ff:ff:ff:ff:ff:ff.*10\.30\.10\.217/, "announced on attach");
        assert.ok(await reaches(lab, 1, "one", "10.30.10.217"));
        const frames = await capture(
          { namespace: lab.host(1).namespace, device: "eth0", filter: `icmp[icmptype] == 8 and ether src ${mac}` },
          () => reaches(lab, 2, "two", lab.host(1).address),
        );
        assert.match(frames, /10\.30\.10\.217 > 10\.30\.10\.111: ICMP echo request/);
        assert.ok(await reaches(lab, 1, "one", "10.30.10.1"), "the gateway");
        await run(lab, 1, "three", "wire", "--network-alias", "other");
        assert.ok(await reaches(lab, 1, "one", "three"));
        assert.ok(await reaches(lab, 1, "one", "other"));
        // The kernel keeps a macvlan and its own parent apart.
        assert.equal(await reaches(lab, 1, "one", lab.host(1).address), false);
      },
    );

    await t.test("ports are not published, which docker port shows; exposed ones are no harm", async () => {
      await run(lab, 1, "ported", "wire", "-p", "18080:80", "--expose", "81");
      assert.equal(await lab.ok(1, "port", "ported"), "");
      assert.doesNotMatch(await inHost(lab, 1, "ss", "-ltnH"), /:18080/);
      await lab.ok(1, "rm", "-f", "ported");
      // This also holds for a container that gets its default route here later.
      await run(lab, 1, "ported", "bridge", "-p", "18080:80");
      await lab.ok(1, "network", "connect", "--gw-priority", "1", "wire", "ported");
      assert.equal(await lab.ok(1, "port", "ported"), "");
      await run(lab, 1, "next", "bridge", "-p", "18080:80");
      await lab.ok(1, "rm", "-f", "ported", "next");
    });

    await t.test("a running container is connected and disconnected", async () => {
      await lab.ok(1, "network", "create", "front");
      await run(lab, 1, "moves", "front", "--sysctl", "net.ipv4.conf.eth0.forwarding=0");
      await lab.ok(1, "network", "connect", "--ip", "10.30.10.222", "wire", "moves");
      assert.match(await lab.ok(1, "exec", "moves", "ip", "addr", "show", "eth1"), /10\.30\.10\.222\/24/);
      assert.ok(await reaches(lab, 2, "two", "10.30.10.222"));
      await lab.ok(1, "network", "disconnect", "wire", "moves");
      assert.equal((await lab.docker(1, "exec", "moves", "ip", "addr", "show", "eth1")).code, 1);
      await lab.ok(1, "network", "connect", "wire", "moves");
      await lab.ok(1, "network", "disconnect", "front", "moves");
      assert.match(await lab.ok(1, "exec", "moves", "ip", "route"), /default via 10\.30\.10\.1 dev eth1/);
      await lab.ok(1, "rm", "-f", "moves");
    });

    await t.test("modes private, vepa and bridge of several networks on one parent", async () => {
      await inHost(lab, 2, "ip", "addr", "add", "10.31.0.2/24", "dev", "eth0");
      const modes = { private: "10.31.0.16/28", vepa: "10.31.0.32/28", bridge: "10.31.0.48/28" };
      for (const [mode, range] of Object.entries(modes)) {
        const options = [
          "-o",
          "parent=eth0",
          "-o",
          `macvlan_mode=${mode}`,
          "--subnet",
          "10.31.0.0/24",
          "--ip-range",
          range,
        ];
        await lab.ok(1, "network", "create", "-d", "macvlan", ...options, `m${mode}`);
        await Promise.all(["1", "2"].map((n) => run(lab, 1, `${mode}${n}`, `m${mode}`)));
        assert.ok(await reaches(lab, 1, `${mode}1`, "10.31.0.2"), `${mode} reaches the wire`);
        const router = range.replace("/28", " ");
        assert.match(await lab.ok(1, "exec", `${mode}1`, "ip", "route"), new RegExp(`default via ${router}`));
      }
      const among = async (mode: string) => reaches(lab, 1, `${mode}1`, await ipOn(lab, 1, `${mode}2`, `m${mode}`));
      const reflect = (state: string) =>
        lab.inHost(
          1,
          "nsenter",
          `--net=/run/netns/${lab.lab.switchNamespace}`,
          "bridge",
          "link",
          "set",
          "dev",
          "p1",
          "hairpin",
          state,
        );
      assert.ok(await among("bridge"));
      assert.equal(await among("private"), false);
      assert.equal(await among("vepa"), false);
      assert.equal((await reflect("on")).code, 0);
      assert.ok(await among("vepa"), "by way of a switch that reflects");
      assert.equal(await among("private"), false);
      await reflect("off");
      await lab.ok(1, "rm", "-f", ...Object.keys(modes).flatMap((mode) => [`${mode}1`, `${mode}2`]));
      await lab.ok(1, "network", "rm", ...Object.keys(modes).map((mode) => `m${mode}`));
    });

    await t.test(
      "mode passthru: one network a parent, one container a network, with the parent's hardware address",
      async () => {
        await inHost(lab, 1, "ip", "link", "add", "up0", "type", "veth", "peer", "name", "up1");
        await inHost(lab, 1, "ip", "link", "set", "up0", "up");
        await inHost(lab, 1, "ip", "link", "set", "up1", "up");
        await inHost(lab, 1, "ip", "addr", "add", "10.32.0.1/24", "dev", "up1");
        const options = ["-d", "macvlan", "-o", "parent=up0", "--subnet", "10.32.0.0/24"];
        await lab.ok(1, "network", "create", ...options, "-o", "macvlan_mode=passthru", "through");
        const id = await lab.ok(1, "network", "inspect", "-f", "{{.Id}}", "through");
        const second = await lab.docker(1, "network", "create", "-d", "macvlan", "-o", "parent=up0", "second");
        assert.match(
          second.output,
          new RegExp(`macvlan network ${id} is already using parent interface up0 in mode passthru`),
        );
        await run(lab, 1, "alone", "through", "--ip", "10.32.0.9");
        assert.ok(await reaches(lab, 1, "alone", "10.32.0.1"));
        const parentMac = /link\/ether (\S+)/.exec(await inHost(lab, 1, "ip", "link", "show", "up0"))?.[1];
        assert.match(await lab.ok(1, "exec", "alone", "ip", "link", "show", "eth0"), new RegExp(String(parentMac)));
        const crowd = await lab.docker(1, "run", "--rm", "--network", "through", "toolbox", "true");
        assert.match(
          crowd.output,
          /failed to create the macvlan port: invalid argument: .* only one container can use up0/,
        );
        await lab.ok(1, "rm", "-f", "alone");
        await lab.ok(1, "network", "rm", "through");
      },
    );

    await t.test("IPv6, --internal, and a network's settings from a configuration-only one", async () => {
      await inHost(lab, 1, "ip", "addr", "add", "fd32::1/64", "dev", "up1", "nodad");
      const settings = ["-o", "parent=up0", "--subnet", "10.33.0.0/24", "--gateway", "10.33.0.1", "--ipv6"];
      await lab.ok(1, "network", "create", "--config-only", ...settings, "--subnet", "fd32::/64", "settings");
      await lab.ok(1, "network", "create", "-d", "macvlan", "--config-from", "settings", "both");
      await run(lab, 1, "six", "both", "--ip6", "fd32::66");
      assert.match(await lab.ok(1, "exec", "six", "ip", "-6", "addr", "show", "eth0"), /fd32::66\/64/);
      assert.ok(await reaches(lab, 1, "six", "fd32::1"));
      const inUse = await lab.docker(1, "network", "rm", "settings");
      assert.match(inUse.output, /configuration network "settings" is in use/);
      const inner = ["--internal", "-o", "parent=up0", "--subnet", "10.32.0.0/24", "--gateway", "10.32.0.1"];
      await lab.ok(1, "network", "create", "-d", "macvlan", ...inner, "inner");
      await run(lab, 1, "kept-in", "inner");
      assert.ok(await reaches(lab, 1, "kept-in", "10.32.0.1"));
      assert.doesNotMatch(await lab.ok(1, "exec", "kept-in", "ip", "route"), /default/);
      await lab.ok(1, "rm", "-f", "kept-in", "six");
      await lab.ok(1, "network", "rm", "inner", "both", "settings");
    });

    await t.test("what cannot be is refused, and changes nothing", async () => {
      const before = await lab.ok(1, "network", "ls", "-q");
      const refused = async (options: readonly string[], message: RegExp, driver = "macvlan") => {
        const result = await lab.docker(1, "network", "create", "-d", driver, ...options, "bad");
        assert.notEqual(result.code, 0);
        assert.match(result.output, message);
      };
      await refused(
        ["-o", "macvlan_mode=l2"],
        /requested macvlan mode 'l2' is not valid, 'bridge' mode is the macvlan driver default/,
      );
      await refused(["-o", "parent=eth0", "-o", "ipvlan_mode=l2"], /use -d ipvlan -o ipvlan_mode=l2/);
      await refused(["-o", "parent=lo"], /loopback interface is not a valid macvlan parent link/);
      await refused(["-o", "parent=eth9"], /invalid subinterface vlan name eth9, example formatting is eth0\.10/);
      await refused(["-o", "parent=eth0.5000"], /vlan id must be between 1-4094, received: 5000/);
      await refused(["-o", "parent=eth9.5"], /failed to find master interface eth9 on the Docker host/);
      await refused(
        ["-o", "parent=eth0", "-o", "macvlan_mode=passthru"],
        /cannot use mode passthru, macvlan network .* is already using parent interface eth0/,
      );
      await refused(
        ["-o", "ipvlan_mode=l4"],
        /requested ipvlan mode 'l4' is not valid, 'l2' mode is the ipvlan driver default/,
        "ipvlan",
      );
      assert.equal(await lab.ok(1, "network", "ls", "-q"), before);
    });

    await t.test(
      "weftd is killed and started again: the interface stays as it is, nothing is doubled or left",
      async () => {
        const show = () => lab.ok(1, "exec", "one", "ip", "-o", "addr", "show", "eth0");
        const before = await show();
        const pid = Number(await readFile(lab.host(1).pidFile, "utf8"));
        process.kill(pid, "SIGKILL");
        await eventually("weftd has ended", async () => !existsSync(`/proc/${pid}`));
        assert.equal((await lab.inHost(2, "busybox", "ping", "-c1", "-W2", "10.30.10.193")).code, 0, "without weftd");
        await startHost(lab.host(1), () => {});
        assert.equal(await show(), before);
        assert.ok(await reaches(lab, 1, "one", "10.30.10.217"));
        assert.ok(await reaches(lab, 1, "one", "three"));
      },
    );

    await t.test("a parent that goes is named; when it comes back, so does the container's interface", async () => {
      await lab.ok(
        1,
        "network",
        "create",
        "-d",
        "macvlan",
        "-o",
        "parent=up0",
        "--subnet",
        "10.32.0.0/24",
        "--gateway",
        "10.32.0.1",
        "lost",
      );
      await run(lab, 1, "waits", "lost", "--ip", "10.32.0.9");
      await inHost(lab, 1, "ip", "link", "del", "up0");
      const refused = await lab.docker(1, "run", "--rm", "--network", "lost", "toolbox", "true");
      assert.match(refused.output, /the requested parent interface up0 was not found on the Docker host/);
      await inHost(lab, 1, "ip", "link", "add", "up0", "type", "veth", "peer", "name", "up1");
      await inHost(lab, 1, "ip", "link", "set", "up0", "up");
      await inHost(lab, 1, "ip", "link", "set", "up1", "up");
      await inHost(lab, 1, "ip", "addr", "add", "10.32.0.1/24", "dev", "up1");
      await eventually("the interface is back", () => reaches(lab, 1, "waits", "10.32.0.1"));
      await eventually("and its default route", async () =>
        /default via 10\.32\.0\.1/.test(await lab.ok(1, "exec", "waits", "ip", "route")),
      );
      await lab.ok(1, "rm", "-f", "waits");
      await lab.ok(1, "network", "rm", "lost");
    });

    await t.test("networks go", async () => {
      await lab.ok(1, "rm", "-f", "one", "three");
      await lab.ok(1, "network", "rm", "wire");
      assert.doesNotMatch(await inHost(lab, 1, "ip", "-o", "link"), /macvlan|dm-|eth0\./);
    });

    await t.test(
      "services use a swarm's macvlan and bridge networks, each node with its own configuration",
      async () => {
        await lab.ok(2, "rm", "-f", "two");
        await lab.ok(2, "network", "rm", "wire");
        await lab.ok(1, "swarm", "init", "--advertise-addr", lab.host(1).address);
        const token = await lab.ok(1, "swarm", "join-token", "-q", "worker");
        await lab.ok(2, "swarm", "join", "--token", token, `${lab.host(1).address}:2377`);
        const ranges = ["10.30.10.192/28", "10.30.10.208/28"];
        for (const [at, range] of ranges.entries())
          await lab.ok(at + 1, "network", "create", "--config-only", ...subnet, "--ip-range", range, "lan-config");
        await lab.ok(1, "network", "create", "-d", "macvlan", "--scope", "swarm", "--config-from", "lan-config", "lan");
        await lab.ok(1, "network", "create", "-d", "bridge", "--scope", "swarm", "--attachable", "inner");
        assert.match(await lab.ok(1, "network", "ls"), / lan +macvlan +swarm\n/);
        const service = ["--no-resolve-image", "--mode", "global", "--network", "lan", "--network", "inner"];
        await lab.ok(1, "service", "create", "-q", "--name", "both", ...service, "toolbox", "sleep", "1000");
        const addresses = await Promise.all(
          [1, 2].map(async (host) => {
            const task = await lab.ok(host, "ps", "-q", "--filter", "label=com.docker.swarm.service.name=both");
            assert.match(await ipOn(lab, host, task, "inner"), /^172\./);
            return { task, address: await ipOn(lab, host, task, "lan") };
          }),
        );
        assert.match(String(addresses[0]?.address), /^10\.30\.10\.19[2-9]|^10\.30\.10\.20[0-7]/);
        assert.match(String(addresses[1]?.address), /^10\.30\.10\.2(0[89]|1\d|2[0-3])/);
        assert.ok(await reaches(lab, 1, String(addresses[0]?.task), String(addresses[1]?.address)));
        await lab.ok(1, "service", "rm", "both");
        await eventually(
          "the networks can be removed",
          async () => (await lab.docker(1, "network", "rm", "lan", "inner")).code === 0,
        );
        for (const host of [1, 2])
          await eventually(
            "its part on each node goes as well",
            async () => !/ lan | inner /.test(await lab.ok(host, "network", "ls")),
          );
      },
    );
  });
});

const lanOptions = ["--subnet", "10.30.10.0/24", "--gateway", "10.30.10.1", "-o", "parent=eth0"];
const serving = ["toolbox", "sh", "-c", "cd /tmp; echo here >index.html; head -c 300000 /dev/zero >big; httpd -f"];

test("the host as a member of the LAN, and settings without effect", async (t) => {
  await withLab("wmvhost", 2, async (lab) => {
    await withConnectedHost(t, lab);
    await formSwarm(lab);
    await withSwarmScope(t, lab);
  });
});

async function withConnectedHost(t: TestContext, lab: TestLab): Promise<void> {
  const own: string = lab.host(1).address;
  const server = "10.30.10.193";
  const shell = (script: string) => inHost(lab, 1, "sh", "-ec", script);
  const state = () => shell("ip -br link | cut -d' ' -f1; ip -4 -br address; ip route; nft list tables");
  const hostReaches = async (address: string) =>
    (await lab.inHost(1, "curl", "-sf", "--noproxy", "*", "-m", "3", "-o", "/dev/null", `http://${address}/big`))
      .code === 0;
  const assertBothWays = async (hostAddress = own) => {
    await eventually("the host reaches the container", () => hostReaches(server));
    await inNamespace(
      await lab.ok(1, "inspect", "-f", "{{.NetworkSettings.SandboxKey}}", "dns"),
      "ip",
      "neigh",
      "flush",
      "all",
    );
    assert.ok(await reaches(lab, 1, "dns", hostAddress), "the container reaches the host");
  };
  const create = (value: string) => {
    const options = ["--ip-range", "10.30.10.192/28", "-o", `weft.connect-host=${value}`];
    const smallMtu = ["-o", "com.docker.network.driver.mtu=1300"];
    return lab.ok(1, "network", "create", "-d", "macvlan", ...lanOptions, ...options, ...smallMtu, "lan");
  };
  const runServer = () =>
    lab.ok(1, "run", "-d", "--name", "dns", "--restart", "always", "--network", "lan", "--ip", server, ...serving);
  const removeAll = async () => {
    await lab.ok(1, "rm", "-f", "dns");
    await lab.ok(1, "network", "rm", "lan");
  };

  await t.test("weft.connect-host=true: both ways under strict filtering, and the LAN notices nothing", async () => {
    // A link that has no address borrows that of the first interface.
    await shell("ip address add 192.0.2.1/32 dev lo; sysctl -w net.ipv4.conf.all.rp_filter=1");
    const addresses = await shell("ip -o address | grep -v fe80");
    const knownToNeighbour = () => inHost(lab, 2, "sh", "-c", `ip neigh show ${own} | grep -o 'lladdr [0-9a-f:]*'`);
    await inHost(lab, 2, "busybox", "ping", "-c1", "-W3", own);
    await inHost(lab, 2, "sysctl", "-w", "net.ipv4.neigh.eth0.locktime=0");
    const macOfParent = await knownToNeighbour();
    await create("true");
    await runServer();
    await assertBothWays();
    assert.equal(await knownToNeighbour(), macOfParent);
    assert.equal(await shell("ip -o address | grep -v fe80"), addresses);
    assert.doesNotMatch(await shell("ip -o address"), /wh-/);

    await inNamespace(lan(lab), "ping", "-b", "-c3", "-i0.2", "-W0.2", "10.30.10.255");
    assert.match(await shell("nstat -asz TcpExtIPReversePathFilter"), /Filter +0 /);
    assert.deepEqual(await found(lab, 1), []);

    await shell("sysctl -w net.ipv4.conf.all.rp_filter=0");
    const { stdout } = await lab.inHost(2, "busybox", "arping", "-b", "-c2", "-w3", "-I", "eth0", own);
    assert.equal(new Set(stdout.match(/\[[\da-f:]+\]/g)).size, 1, `one interface answers for the host: ${stdout}`);
  });

  await t.test("containers on a bridge take part, as far as their policy allows", async () => {
    await lab.ok(1, "network", "create", "front");
    const fetch = ["toolbox", "curl", "-sf", "-m", "3", "-o", "/dev/null", `http://${server}/big`];
    const withRule = (rule: string) =>
      getsThrough(
        "curl",
        lab.docker(1, "run", "--rm", "--network", "front", "--label", `weft.allow.to=${rule}`, ...fetch),
      );
    assert.equal(await withRule(`${server}:80`), true);
    assert.equal(await withRule("none"), false);

    await lab.ok(1, "run", "-d", "--name", "site", "--network", "front", "-p", "8080:80", ...serving);
    await eventually("a published port answers the container", async () => {
      return (await lab.docker(1, "exec", "dns", "curl", "-sf", "-m", "3", `http://${own}:8080/big`)).code === 0;
    });
    await lab.ok(1, "rm", "-f", "site");
    await lab.ok(1, "network", "rm", "front");
  });

  await t.test("it follows the host's address, and returns after damage, a restart and a reboot", async () => {
    const change = (from: string, to: string) =>
      shell(`ip address del ${from}/24 dev eth0; ip address add ${to}/24 dev eth0`);
    await change(own, "10.30.10.150");
    await assertBothWays("10.30.10.150");
    await change("10.30.10.150", own);
    await change(own, own);
    await assertBothWays();

    await shell("ip link del $(ip -br link | grep -o '^wh-[0-9a-f]*')");
    await assertBothWays();

    const link = () => shell("ip -o link | grep wh-");
    const before = await link();
    await restart(lab, 1);
    assert.ok(await hostReaches(server));
    assert.equal(await link(), before);

    await lab.powerOff(1);
    await lab.powerOn(1);
    await assertBothWays();
    await removeAll();
  });

  await t.test("the operator's own interface and route stay, and nothing else is left", async () => {
    await shell(`ip link add shim link eth0 up type macvlan mode bridge; ip route add ${server} dev shim`);
    const before = await state();
    await create("true");
    await runServer();
    assert.match(await shell(`ip route get ${server}`), /dev shim/);
    await removeAll();
    assert.equal(await state(), before);

    await create("true");
    await runServer();
    await shell("ip link del shim");
    await assertBothWays();
    await removeAll();
  });

  await t.test("a host without an address in the subnet is told to give one, which no container gets", async () => {
    const elsewhere = ["-d", "macvlan", "-o", "parent=eth0", "--subnet", "10.34.0.0/24", "iot"];
    await lab.ok(1, "network", "create", "-o", "weft.connect-host=true", ...elsewhere);
    const { stderr } = await lab.docker(1, "run", "--rm", "--network", "iot", "-p", "80:80", "toolbox", "true");
    assert.match(stderr, /network iot: weft\.connect-host has no effect now: eth0 has no address in 10\.34\.0\.0\/24/);
    assert.match(stderr, /published ports have no effect: the macvlan network "iot" has the default route/);
    assert.match(await reported(lab, 1, "WEFT335"), /weft\.connect-host=ADDRESS/);

    await lab.ok(1, "network", "rm", "iot");
    await lab.ok(1, "network", "create", "-o", "weft.connect-host=10.34.0.2", ...elsewhere);
    await lab.ok(1, "run", "-d", "--name", "hub", "--network", "iot", ...serving);
    assert.equal(await ipOn(lab, 1, "hub", "iot"), "10.34.0.3");
    assert.ok(await reaches(lab, 1, "hub", "10.34.0.2"));
    await eventually("the host reaches the container", () => hostReaches("10.34.0.3"));
    assert.deepEqual(await found(lab, 1), []);
    await lab.ok(1, "rm", "-f", "hub");
    await lab.ok(1, "network", "rm", "iot");
  });
}

async function withSwarmScope(t: TestContext, lab: TestLab): Promise<void> {
  const createService = (...options: readonly string[]) =>
    lab.docker(1, ...webService("web", "--mode", "global", ...options));
  const removeAll = async (network: string) => {
    await lab.ok(1, "service", "rm", "web");
    await eventually("the network is removed", async () => (await lab.docker(1, "network", "rm", network)).code === 0);
  };

  await t.test("a misspelt option is named by the next command, and a task's kernel settings apply", async () => {
    await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "-o", "com.docker.network.mtu=1300", "back");
    const suggestion = /network back: the option "com\.docker\.network\.mtu" .* com\.docker\.network\.driver\.mtu\?/;
    const sysctl = "driver-opt=com.docker.network.endpoint.sysctls=net.ipv4.conf.IFNAME.log_martians=1";
    assert.match((await createService("--network", `name=back,${sysctl}`)).stderr, suggestion);
    const task = await taskNamespace(lab, 2, "web");
    assert.equal((await inNamespace(task, "sysctl", "-n", "net.ipv4.conf.eth0.log_martians")).stdout, "1\n");

    const onWorker = await lab.docker(
      2,
      "run",
      "--rm",
      "--network",
      "name=back,driver-opt=ifname=x",
      "toolbox",
      "true",
    );
    assert.equal(onWorker.code, 0, onWorker.output);
    assert.match(onWorker.stderr, suggestion);
    assert.match(onWorker.stderr, /did you mean com\.docker\.network\.endpoint\.ifname\?/);
    await removeAll("back");
  });

  await t.test("a swarm's macvlan says what it needs, and the doctor finds one range on two nodes", async () => {
    const swarmScope = ["network", "create", "-d", "macvlan", "--scope", "swarm"];
    await lab.ok(1, ...swarmScope, "-o", "parent=eth0", "lan");
    const { stderr } = await createService("--network", "lan");
    assert.match(stderr, /"parent=eth0" has no effect with --scope swarm/);
    assert.match(await reported(lab, 1, "WEFT335"), /--config-only/);
    await removeAll("lan");

    const configure = (host: number, range: string) => {
      const options = [...lanOptions, "--ip-range", range, "-o", "weft.connect-host=true"];
      return lab.ok(host, "network", "create", "--config-only", ...options, "lan-config");
    };
    const deploy = async () => {
      for (const host of [1, 2]) {
        await eventually("the node's part is gone", async () => !/ lan /.test(await lab.ok(host, "network", "ls")));
      }
      await lab.ok(1, ...swarmScope, "--config-from", "lan-config", "lan");
      assert.equal((await createService("--network", "lan")).stderr, "");
      for (const host of [1, 2]) await taskNamespace(lab, host, "web");
    };
    for (const host of [1, 2]) await configure(host, "10.30.10.192/28");
    await deploy();
    assert.match(
      await reported(lab, 1, "WEFT209"),
      /10\.30\.10\.192: web\.\S+ on host1, web\.\S+ on host2\n.*--ip-range/,
    );

    await removeAll("lan");
    await eventually("it is unused", async () => (await lab.docker(2, "network", "rm", "lan-config")).code === 0);
    await configure(2, "10.30.10.208/28");
    await deploy();
    for (const [address, page] of [["10.30.10.192", /^host1$/] as const, ["10.30.10.208", /^host2$/] as const]) {
      await untilPage(`/run/netns/${lab.host(2).namespace}`, `http://${address}/`, page);
    }
    await eventually("the doctor finds nothing", async () => (await found(lab, 1)).length === 0);
  });
}
