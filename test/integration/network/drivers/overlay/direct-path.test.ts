// The direct path, judged by what the lab's switch sees and drops.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { test } from "node:test";
import { weftdIn } from "../../../../../src/base/weftd-process.ts";
import { formSwarm } from "../../../../support/app-image.ts";
import { capture } from "../../../../support/capture.ts";
import { between, doctor, must, onTheWire } from "../../../../support/doctor.ts";
import { assertRefused, inNamespace, lan, pageAt, untilPage, weftOk } from "../../../../support/edge.ts";
import { eventually, restart, type TestLab, withLab } from "../../../../support/lab.ts";
import { assertCarries, type Box, inBox, runBox, untilPath } from "../../../../support/underlay.ts";

const subnet = "10.8.0.0/24";
const containerAddresses = `ip saddr ${subnet}`;

async function openNetwork(lab: TestLab, name: string, ...options: readonly string[]): Promise<readonly [Box, Box]> {
  await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", ...options, name);
  return await Promise.all([runBox(lab, 1, name), runBox(lab, 2, name)]);
}

/** Sends numbered lines there and back on one connection, and checks each. */
async function openTransfer(from: Box, to: Box) {
  const stack = new DisposableStack();
  const start = ({ namespace }: Box, ...words: readonly string[]) =>
    stack.adopt(spawn("nsenter", [`--net=${namespace}`, "busybox", "nc", ...words]), (one) => one.kill("SIGKILL"));
  start(to, "-l", "-p", "7000", "-e", "cat");
  await eventually("the server listens", async () => (await inBox(to, "ss", "-ltnH", "sport = :7000")).stdout !== "");
  const client = start(from, to.address, "7000");
  let [sent, received] = ["", ""];
  client.stdout.setEncoding("utf8").on("data", (text: string) => (received += text));
  const send = () => {
    const line = `${`${sent.length} `.repeat(1000)}\n`;
    sent += line;
    client.stdin.write(line);
  };
  stack.use(setInterval(send, 50));
  return {
    async goesOn() {
      const { length } = sent;
      await eventually("the transfer goes on", () => received.length > length);
      assert.ok(sent.startsWith(received));
    },
    [Symbol.dispose]: () => stack.dispose(),
  };
}

test("an overlay with weft.direct", async (t) => {
  await withLab("direct", 2, async (lab) => {
    await formSwarm(lab);
    const [one, two] = await openNetwork(lab, "fast", "-o", "weft.direct=true", "--subnet", subnet);
    await assertCarries(one, two);
    using transfer = await openTransfer(one, two);
    const withoutVxlan = (act: () => Promise<void>) => onTheWire(lab, ["udp dport 4789"], act);
    const untilDirect = () => withoutVxlan(transfer.goesOn);
    const pathOfTcp = async (network: string) =>
      (await between(lab, `${network}1`, `${network}2`)).checks.find(({ name }) => name === "path of TCP")?.detail ??
      "";
    const hasTable = async (host: number) =>
      (await lab.inHost(host, "nft", "list", "tables")).stdout.includes("weft-direct");

    await t.test("carries TCP without VXLAN", async () => {
      await untilDirect();
      assert.match(
        (await doctor(lab, 1, "fast1", "fast2", "--all")).stdout,
        /path of TCP.*direct: probes on eth0 get replies/,
      );
    });

    await t.test("keeps a connection while the switch begins and ends dropping containers' addresses", async () => {
      await onTheWire(lab, [containerAddresses], async () => {
        await transfer.goesOn();
        assert.match(await pathOfTcp("fast"), /^VXLAN: probes get no reply/);
      });
      await untilDirect();
    });

    await t.test("falls back if only large packets are lost, in one direction", async () => {
      await onTheWire(lab, [`iifname p2 ${containerAddresses} ip length > 1400`], transfer.goesOn);
      await untilDirect();
    });

    await t.test("falls back without weftd, and returns with it", async () => {
      process.kill(weftdIn(lab.host(2).pidFile) as number, "SIGKILL");
      await onTheWire(lab, [containerAddresses], transfer.goesOn);
      await restart(lab, 2);
      await untilDirect();
    });

    await t.test("returns after a flush, a deleted link and a new hardware address", async () => {
      const veth = `veth${(await lab.ok(1, "network", "inspect", "-f", "{{.Id}}", "fast")).slice(0, 11)}`;
      const readdress = `ip link set eth0 address 02:00:00:00:00:77; ping -c1 ${lab.host(1).address}`;
      for (const script of ["nft flush ruleset", `ip link delete ${veth}`, readdress]) {
        await must(lab.inHost(2, "sh", "-c", script));
        await untilDirect();
      }
    });

    await t.test("gives containers their peers' own hardware addresses", async () => {
      const mac = await lab.ok(1, "inspect", "-f", "{{.NetworkSettings.Networks.fast.MacAddress}}", "fast1");
      await withoutVxlan(async () => {
        const { stdout } = await inBox(two, "tcpdump", "-nevc1", "-i", "eth0", "tcp dst port 7000");
        assert.match(stdout, new RegExp(`${mac} > .*ttl 64`));
      });
    });

    await t.test("takes nothing from another machine on the link, even with a container's address", async () => {
      const count = "table ip count { chain in { type filter hook input priority 0; tcp dport 81 counter; }; }";
      await must(inBox(two, "nft", count));
      const setUp = `ip address add ${one.address} dev lo; ip route add ${two.address} via ${lab.host(2).address}`;
      await must(inNamespace(lan(lab), "sh", "-ec", setUp));
      await pageAt(lan(lab), `http://${two.address}:81/`, "--interface", one.address);
      await must(inNamespace(lan(lab), "sh", "-ec", setUp.replaceAll(" add ", " delete ")));
      await pageAt(one.namespace, `http://${two.address}:81/`);
      assert.match((await inBox(two, "nft", "list table ip count")).stdout, /counter packets 1 /);
    });

    await t.test("refuses at once what network policy denies", async () => {
      const options = ["--name=closed", "--network=fast", "--ip=10.8.0.99", "--label=weft.allow.from=fast1:80"];
      await lab.ok(
        2,
        "run",
        "-d",
        ...options,
        "toolbox",
        "sh",
        "-c",
        "cd /tmp; echo ok >index.html; httpd -p 81; httpd -f",
      );
      await withoutVxlan(async () => {
        await untilPage(one.namespace, "http://10.8.0.99/", /^ok$/);
        assert.equal((await inBox(one, "curl", "--noproxy", "*", "http://10.8.0.99:81/")).code, 7);
      });
      await lab.ok(2, "rm", "-f", "closed");
    });

    await t.test("leaves a network without the option in VXLAN, and suggests the option", async () => {
      const [from, to] = await openNetwork(lab, "plain", "--subnet", "10.9.0.0/24");
      const wire = { namespace: lab.lab.switchNamespace, device: "p1", filter: "net 10.9.0.0/24", timeoutMs: 0 };
      assert.equal((await capture(wire, () => assertCarries(from, to))).trim(), "");
      assert.match(await pathOfTcp("plain"), /^VXLAN.*-o weft.direct=true/);
      assert.equal(await pageAt(from.namespace, `http://${two.address}/`), undefined);
    });

    await t.test("ends while the host has an address in the subnet", async () => {
      await must(lab.inHost(1, "ip", "address", "add", "10.8.0.200/24", "dev", "eth0"));
      await transfer.goesOn();
      assert.match(await pathOfTcp("fast"), /^VXLAN: the subnet overlaps 10.8.0.200/);
      await must(lab.inHost(1, "ip", "address", "delete", "10.8.0.200/24", "dev", "eth0"));
      await untilDirect();
    });

    await t.test("ends while the swarm has tunnels", async () => {
      await weftOk(lab, "underlay", "enable");
      await untilPath(lab, [1, 2], /^direct/);
      assert.deepEqual([await hasTable(1), await hasTable(2)], [false, false]);
      await transfer.goesOn();
      await restart(lab, 2);
      assert.equal(await hasTable(2), false);
      await weftOk(lab, "underlay", "disable");
      await eventually("both tables are back", async () => (await hasTable(1)) && (await hasTable(2)));
      await untilDirect();
    });

    await t.test("is refused with a wrong value or driver", async () => {
      const create = (...options: readonly string[]) => lab.docker(1, "network", "create", ...options, "bad");
      await assertRefused(create("-d", "overlay", "-o", "weft.direct=maybe"), /expected true or false/);
      await assertRefused(create("-o", "weft.direct=true"), /is for overlay networks/);
    });

    await t.test("leaves nothing on a host without containers on the network", async () => {
      await lab.ok(2, "rm", "-f", "fast2");
      await eventually("the table is gone", async () => !(await hasTable(2)));
      const links = async () => (await lab.inHost(2, "ip", "link")).stdout;
      await eventually("the link is gone", async () => !(await links()).includes("02:77:65:66:74:01"));
    });
  });
});
