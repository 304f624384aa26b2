// Tests that the default bridge follows daemon.json and the flags: at the start, after a reload, and after a restart.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { startHost } from "../../../../../../src/clients/lab/mod.ts";
import { getsThrough } from "../../../../../support/gets-through.ts";
import { command, eventually, type TestLab, withLab } from "../../../../../support/lab.ts";

async function pidOf(lab: TestLab): Promise<number> {
  return Number(await readFile(lab.host(1).pidFile, "utf8"));
}

async function end(lab: TestLab): Promise<void> {
  const pid = await pidOf(lab);
  process.kill(pid, "SIGTERM");
  await eventually("weftd has ended", async () => !existsSync(`/proc/${pid}`));
}

function inside(lab: TestLab, options: readonly string[], script: string): Promise<string> {
  return lab.ok(1, "run", "--rm", ...options, "toolbox", "sh", "-c", script);
}

test("the default bridge", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "wdef-"));
  const file = join(directory, "daemon.json");
  try {
    await withLab("wdef", 1, async (lab) => {
      const log = () => readFile(lab.host(1).logFile, "utf8");
      const write = (settings: object) => writeFile(file, JSON.stringify(settings));
      const start = (...more: readonly string[]) =>
        startHost(lab.host(1), () => {}, { arguments: ["--config-file", file, ...more] });
      const restartWith = async (settings: object, ...more: readonly string[]) => {
        await end(lab);
        await write(settings);
        await start(...more);
      };
      const onHost = async (...words: readonly string[]) => (await lab.inHost(1, ...words)).output;

      await t.test("bip, fixed-cidr, mtu, gateways, IPv6, DNS, host-gateway from daemon.json", async () => {
        await restartWith({
          bip: "10.61.0.1/16",
          "fixed-cidr": "10.61.7.0/24",
          "default-gateway": "10.61.0.9",
          mtu: 1380,
          ipv6: true,
          bip6: "fd61::1/64",
          "fixed-cidr-v6": "fd61::7:0/112",
          "default-gateway-v6": "fd61::9",
          dns: ["10.0.0.53"],
          "dns-opts": ["ndots:2"],
          "dns-search": ["corp.test"],
          "host-gateway-ips": ["10.61.0.77"],
          "default-address-pools": [
            { base: "10.62.0.0/16", size: 24 },
            { base: "fd62::/48", size: 64 },
          ],
          "default-network-opts": { bridge: { "com.docker.network.driver.mtu": "1360" } },
        });
        const seen = await inside(
          lab,
          ["--add-host", "gw:host-gateway"],
          "ip addr show eth0; ip route; ip -6 route; cat /etc/resolv.conf /etc/hosts",
        );
        assert.match(seen, /mtu 1380/);
        assert.match(seen, /inet 10\.61\.7\.\d+\/16/);
        assert.match(seen, /inet6 fd61::7:[0-9a-f]+\/64/);
        assert.match(seen, /default via 10\.61\.0\.9 /);
        assert.match(seen, /default via fd61::9 /);
        assert.match(seen, /nameserver 10\.0\.0\.53\n(.*\n)*search corp\.test\noptions ndots:2/);
        assert.match(seen, /10\.61\.0\.77\tgw\nfd61::1\tgw\n/);
        const addresses = await onHost("ip", "-o", "addr", "show", "dev", "docker0");
        assert.match(addresses, /10\.61\.0\.1\/16/);
        assert.match(addresses, /fd61::1\/64/);
        const shown = JSON.parse(await lab.ok(1, "network", "inspect", "bridge"))[0];
        assert.deepEqual(shown.IPAM.Config, [
          {
            Subnet: "10.61.0.0/16",
            IPRange: "10.61.7.0/24",
            Gateway: "10.61.0.1",
            AuxiliaryAddresses: { DefaultGatewayIPv4: "10.61.0.9" },
          },
          {
            Subnet: "fd61::/64",
            IPRange: "fd61::7:0/112",
            Gateway: "fd61::1",
            AuxiliaryAddresses: { DefaultGatewayIPv6: "fd61::9" },
          },
        ]);
        assert.equal(shown.EnableIPv6, true);
        await lab.ok(1, "network", "create", "--ipv6", "pooled");
        const pooled = JSON.parse(await lab.ok(1, "network", "inspect", "pooled"))[0];
        assert.deepEqual(
          pooled.IPAM.Config.map(({ Subnet }: { Subnet: string }) => Subnet),
          ["10.62.0.0/24", "fd62::/64"],
        );
        assert.deepEqual(pooled.Options, { "com.docker.network.driver.mtu": "1360" });
        assert.match(await inside(lab, ["--network", "pooled"], "ip addr show eth0"), /mtu 1360/);
        await lab.ok(1, "network", "rm", "pooled");
      });

      await t.test("containers of it meet over IPv6, and call out from the host's address", async () => {
        await onHost("ip", "-6", "addr", "add", "2001:db8:9::1/64", "dev", "lo");
        await lab.ok(1, "run", "-d", "--name", "six", "toolbox", "httpd", "-f", "-p", "[::]:80");
        const address = await lab.ok(1, "inspect", "-f", "{{.NetworkSettings.GlobalIPv6Address}}", "six");
        assert.match(address, /^fd61::7:/);
        assert.match(await inside(lab, [], `ping -6 -c3 -W1 ${address}`), /ttl=/);
        const script = `for i in 1 2 3; do curl -s -o /dev/null -w '%{http_code}' -m 1 'http://[${address}]/x' && break; done`;
        assert.match(await inside(lab, [], script), /404/);
        await lab.ok(1, "rm", "-f", "six");
      });

      await t.test(
        "SIGHUP names what waits for a restart; the restart takes it over when nobody is on it",
        async () => {
          await write({ bip: "10.63.0.1/24", mtu: 1400, labels: ["a=b"], ipv6: false });
          process.kill(await pidOf(lab), "SIGHUP");
          await eventually("the reload is told", async () => (await log()).includes("need a restart"));
          const warning = (await log()).split("\n").find((line) => line.includes("need a restart")) ?? "";
          for (const key of ["bip", "mtu", "ipv6", "fixed-cidr", "dns"])
            assert.ok(warning.includes(`"${key}"`), warning);
          assert.doesNotMatch(warning, /"labels"/);
          assert.match(await lab.ok(1, "network", "inspect", "-f", "{{json .IPAM.Config}}", "bridge"), /10\.61\.0\.1/);
          await end(lab);
          await start();
          assert.match(await lab.ok(1, "network", "inspect", "-f", "{{json .IPAM.Config}}", "bridge"), /10\.63\.0\.1/);
          const addresses = await onHost("ip", "-o", "addr", "show", "dev", "docker0", "scope", "global");
          assert.match(addresses, /10\.63\.0\.1\/24/);
          assert.doesNotMatch(addresses, /10\.61|fd61/);
          assert.match(await inside(lab, [], "ip addr show eth0"), /mtu 1400[\s\S]*10\.63\.0\./);
        },
      );

      await t.test("in use it stays as it is, with a warning, until the next start without", async () => {
        await restartWith({ bip: "10.63.0.1/24", "live-restore": true });
        await lab.ok(1, "run", "-d", "--name", "stays", "toolbox", "sleep", "1000");
        await restartWith({ bip: "10.64.0.1/24", "live-restore": true });
        assert.match(
          await log(),
          /--bip, --fixed-cidr or --default-gateway has no effect yet: containers use the default/,
        );
        assert.match(await lab.ok(1, "exec", "stays", "ip", "addr"), /10\.63\.0\./);
        await lab.ok(1, "rm", "-f", "stays");
        await restartWith({ bip: "10.64.0.1/24" });
        assert.match(await inside(lab, [], "ip addr show eth0"), /10\.64\.0\./);
      });

      await t.test(
        "ip is where the default bridge and new networks publish, unless they have host_binding_ipv4",
        async () => {
          const [daemons, networks] = ["10.30.10.202", "10.30.10.203"];
          for (const address of [daemons, networks]) await onHost("ip", "addr", "add", `${address}/24`, "dev", "eth0");
          await lab.ok(1, "network", "create", "open");
          await restartWith({ ip: daemons });
          await lab.ok(1, "network", "create", "newer");
          await lab.ok(
            1,
            "network",
            "create",
            "-o",
            `com.docker.network.bridge.host_binding_ipv4=${networks}`,
            "bound",
          );
          for (const [i, network] of ["bridge", "open", "bound", "newer"].entries()) {
            const options = ["--network", network, "-p", `808${i}:80`];
            await lab.ok(1, "run", "-d", "--name", `on-${network}`, ...options, "toolbox", "httpd", "-f", "-p", "80");
          }
          const outside = ["nsenter", `--net=/run/netns/${lab.lab.switchNamespace}`];
          const answers = (address: string, port: number) =>
            getsThrough("curl", command([...outside, "curl", "-s", "-m", "3", `http://${address}:${port}/`]));
          for (const [address, port] of [
            [daemons, 8080],
            [daemons, 8081],
            [networks, 8081],
            [networks, 8082],
            [daemons, 8083],
          ] as const)
            await eventually(`${address}:${port} answers`, () => answers(address, port));
          assert.equal(await answers(networks, 8080), false);
          assert.equal(await answers(daemons, 8082), false);
          assert.equal(await answers(networks, 8083), false);
          await lab.ok(1, "rm", "-f", "on-bridge", "on-open", "on-bound", "on-newer");
          await lab.ok(1, "network", "rm", "open", "bound", "newer");
        },
      );

      await t.test("a bridge of the user's own is used as it is, and stays", async () => {
        await onHost("ip", "link", "add", "own0", "type", "bridge");
        await onHost("ip", "addr", "add", "10.65.3.7/24", "dev", "own0");
        await onHost("ip", "link", "set", "own0", "up");
        await restartWith({ bridge: "own0", "fixed-cidr": "10.65.3.128/25" });
        assert.match(
          await inside(lab, [], "ip addr show eth0; ip route"),
          /10\.65\.3\.1[2-9]\d\/24[\s\S]*via 10\.65\.3\.7/,
        );
        assert.doesNotMatch(await onHost("ip", "-o", "link"), /docker0/);
        await lab.ok(1, "network", "create", "-o", "com.docker.network.bridge.name=own1", "made");
        await restartWith({});
        assert.match(await onHost("ip", "-o", "addr", "show", "dev", "own0"), /10\.65\.3\.7\/24/);
        assert.match(await onHost("ip", "-o", "link"), /docker0/);
        await lab.ok(1, "network", "rm", "made");
        assert.doesNotMatch(await onHost("ip", "-o", "link"), /own1/);
      });

      await t.test("bridge none: no default bridge, and loopback alone for who names no network", async () => {
        await restartWith({ bridge: "none" });
        assert.equal(await lab.ok(1, "network", "ls", "--format", "{{.Name}}"), "host\nnone");
        assert.doesNotMatch(await onHost("ip", "-o", "link"), /docker0/);
        assert.doesNotMatch(await inside(lab, [], "ip -o link"), /eth0/);
        await lab.ok(1, "network", "create", "front");
        assert.match(await inside(lab, ["--network", "front"], "ip -o link"), /eth0/);
        await lab.ok(1, "network", "rm", "front");
        await restartWith({});
      });

      await t.test("what cannot be is refused at start in dockerd's words", async () => {
        const refusal = async (settings: object) => {
          await write(settings);
          return (await command(["./weftd", "--config-file", file, "--validate"])).output;
        };
        assert.match(
          await refusal({ bridge: "b0", bip: "10.1.0.1/16" }),
          /You specified -b & --bip, mutually exclusive options\. Please specify only one/,
        );
        assert.match(await refusal({ bip: "fd00::1/64" }), /--bip: it must be an IPv4 address with its prefix/);
        assert.match(
          await refusal({ bip: "10.1.0.1/16", "fixed-cidr": "10.2.0.0/24" }),
          /--fixed-cidr: it must be a part of 10\.1\.0\.0\/16/,
        );
        await end(lab);
        await write({ bridge: "ghost0" });
        await assert.rejects(start(), /bridge device with non default name ghost0 must be created manually/);
        await write({ bip: "10.66.0.1/24", "default-gateway": "10.67.0.1" });
        await assert.rejects(
          start(),
          /auxiliary address: \(DefaultGatewayIPv4:10\.67\.0\.1\) must belong to the master pool: 10\.66\.0\.0\/24/,
        );
        await write({});
        await start();
      });
    });
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
});
