// Tests links, hosts files, networks of running containers and the network commands, by the docker command.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import { startHost } from "../../../../src/clients/lab/mod.ts";
import { eventually, type TestLab, withLab } from "../../../support/lab.ts";

function inside(lab: TestLab, container: string, script: string): Promise<string> {
  return lab.ok(1, "exec", container, "sh", "-c", script);
}

async function run(lab: TestLab, name: string, ...options: readonly string[]): Promise<void> {
  await lab.ok(1, "run", "-d", "--name", name, ...options, "toolbox", "sleep", "1000");
}

async function restartWeftd(lab: TestLab, signal: NodeJS.Signals): Promise<void> {
  const pid = Number(await readFile(lab.host(1).pidFile, "utf8"));
  process.kill(pid, signal);
  await eventually("weftd has ended", async () => !existsSync(`/proc/${pid}`));
  await startHost(lab.host(1), () => {});
}

const address = (lab: TestLab, name: string, network = "bridge") =>
  lab.ok(1, "inspect", "-f", `{{(index .NetworkSettings.Networks "${network}").IPAddress}}`, name);

async function refused(lab: TestLab, ...args: readonly string[]): Promise<string> {
  const result = await lab.docker(1, ...args);
  assert.notEqual(result.code, 0, `docker ${args.join(" ")} should have been refused`);
  return result.output;
}

test("networks by the docker command", async (t) => {
  await withLab("wnet", 1, async (lab) => {
    await t.test("a link follows restarts, renames and weftd's own death; rm --link takes it away", async () => {
      await run(lab, "db", "--expose", "80");
      await run(lab, "app", "--link", "db:store");
      const line = async () => `${await address(lab, "db")}\tstore`;
      assert.ok((await inside(lab, "app", "cat /etc/hosts")).includes(await line()));
      await inside(lab, "app", "echo '9.9.9.9 mine' >>/etc/hosts");
      await lab.ok(1, "stop", "-t", "0", "db");
      assert.doesNotMatch(await inside(lab, "app", "cat /etc/hosts"), /store/, "a stopped container has no line");
      await lab.ok(1, "start", "db");
      await eventually("the hosts file follows", async () =>
        (await inside(lab, "app", "cat /etc/hosts")).includes(await line()),
      );
      const hosts = await inside(lab, "app", "cat /etc/hosts");
      assert.equal(hosts.match(/store/g)?.length, 1);
      assert.match(hosts, /9\.9\.9\.9 mine/, "a person's own line stays");
      assert.match(await inside(lab, "app", "ping -c1 -W2 store"), /1 packets received/);
      assert.doesNotMatch(await inside(lab, "db", "cat /etc/hosts"), /app/, "one way");
      await lab.ok(1, "rename", "db", "base");
      assert.equal(await lab.ok(1, "inspect", "-f", "{{.HostConfig.Links}}", "app"), "[/base:/app/store]");
      await restartWeftd(lab, "SIGKILL");
      const base = await address(lab, "base");
      assert.ok((await inside(lab, "app", "cat /etc/hosts")).includes(`${base}\tstore`));
      await lab.ok(1, "restart", "-t", "0", "app");
      assert.match(await inside(lab, "app", "ping -c1 -W2 store; env"), /STORE_PORT_80_TCP=tcp/);
      await lab.ok(1, "rm", "--link", "app/store");
      assert.equal(await lab.ok(1, "inspect", "-f", "{{json .HostConfig.Links}}", "app"), "null");
      assert.doesNotMatch(await inside(lab, "app", "cat /etc/hosts"), /store/);
      assert.match(await refused(lab, "rm", "--link", "ghost/x"), /No such container: ghost\/x/);
      await lab.ok(1, "rm", "-f", "base", "app");
    });

    await t.test("an edited resolv.conf stays; hosts follow connects in both families; one's own files", async () => {
      await lab.ok(1, "network", "create", "--ipv6", "--subnet", "10.71.0.0/24", "--subnet", "fd71::/64", "six");
      await lab.ok(1, "network", "create", "--subnet", "10.72.0.0/24", "four");
      await run(lab, "web", "--network", "four", "--add-host", "gw:host-gateway", "--dns-search", ".");
      assert.doesNotMatch(await inside(lab, "web", "cat /etc/resolv.conf"), /^search/m);
      await inside(lab, "web", "echo '# mine' >>/etc/resolv.conf");
      await lab.ok(1, "network", "connect", "--ip", "10.71.0.9", "--ip6", "fd71::9", "--alias", "www", "six", "web");
      assert.match(await inside(lab, "web", "cat /etc/resolv.conf"), /# mine/);
      const hosts = await inside(lab, "web", "cat /etc/hosts");
      assert.match(hosts, /10\.71\.0\.9\t/);
      assert.match(hosts, /fd71::9\t/);
      await lab.ok(1, "network", "disconnect", "six", "web");
      assert.doesNotMatch(await inside(lab, "web", "cat /etc/hosts"), /fd71|10\.71/);
      await lab.ok(1, "network", "connect", "--ip6", "fd71::a", "--alias", "www", "six", "web");
      await run(lab, "two", "--network", "name=six,alias=www,ip6=fd71::b,mac-address=02:00:00:00:00:77");
      const lookup = "nslookup -type=aaaa www 127.0.0.11; nslookup -type=a www 127.0.0.11";
      const answers = await inside(lab, "two", lookup);
      for (const text of ["fd71::a", "fd71::b"]) assert.ok(answers.includes(text), text);
      assert.equal(answers.match(/Address: 10\.71\./g)?.length, 2, "an alias of two: both answer");
      assert.match(await inside(lab, "two", "ip link show eth0"), /02:00:00:00:00:77/);
      assert.match(await inside(lab, "two", "ping -6 -c3 -W1 web"), /ttl=/);
      await lab.ok(1, "stop", "-t", "0", "web");
      assert.doesNotMatch(await inside(lab, "two", lookup), /fd71::a\b/, "who has stopped is not answered");
      const own = await lab.ok(
        1,
        ...["run", "--rm", "-v", "/etc/hostname:/etc/hosts:ro", "--network", "six", "toolbox", "cat", "/etc/hosts"],
      );
      assert.doesNotMatch(own, /localhost/);
      await lab.ok(1, "rm", "-f", "web", "two");
    });

    await t.test("several networks at once: names, priorities, the default route", async () => {
      const route = "ip route show default; ip -6 route show default";
      await run(lab, "multi", "--network", "name=six,ip=10.71.0.50,alias=mm", "--network", "name=four,gw-priority=1");
      assert.match(await inside(lab, "multi", route), /via 10\.72\.0\.1[\s\S]*via fd71::1/);
      await lab.ok(1, "network", "disconnect", "four", "multi");
      assert.match(await inside(lab, "multi", route), /via 10\.71\.0\.1[\s\S]*via fd71::1/);
      await lab.ok(
        1,
        ...["network", "connect", "--gw-priority", "9", "--driver-opt", "com.docker.network.endpoint.ifname=wan"],
        ...["four", "multi"],
      );
      assert.match(await inside(lab, "multi", route), /via 10\.72\.0\.1 dev wan/);
      await restartWeftd(lab, "SIGKILL");
      assert.match(await inside(lab, "multi", route), /via 10\.72\.0\.1 dev wan/);
      await lab.ok(1, "restart", "-t", "0", "multi");
      assert.match(await inside(lab, "multi", `ip addr; ${route}`), /10\.71\.0\.50\/24[\s\S]*via 10\.72\.0\.1 dev wan/);
      await lab.ok(1, "rm", "-f", "multi");
    });

    await t.test("none, host and another's network: what can be joined and left, and what not", async () => {
      const nothing =
        /container cannot be connected to multiple networks with one of the networks in private \(none\) mode/;
      const shared =
        /container sharing network namespace with another container or host cannot be connected to any other network/;
      await run(lab, "nn", "--network", "none");
      assert.match(await refused(lab, "network", "connect", "four", "nn"), nothing);
      await lab.ok(1, "network", "disconnect", "none", "nn");
      await lab.ok(1, "network", "connect", "four", "nn");
      await lab.ok(1, "restart", "-t", "0", "nn");
      assert.match(await inside(lab, "nn", "ip -4 -o addr"), /10\.72\.0\./);
      await lab.ok(1, "network", "disconnect", "four", "nn");
      await lab.ok(1, "restart", "-t", "0", "nn");
      await lab.ok(1, "network", "connect", "four", "nn");
      await run(lab, "hh", "--network", "host");
      assert.match(await refused(lab, "network", "connect", "four", "hh"), shared);
      assert.match(
        await refused(lab, "network", "disconnect", "host", "hh"),
        /cannot disconnect container from host network - container was created in host network mode/,
      );
      assert.match(
        await refused(lab, "network", "connect", "host", "nn"),
        /cannot connect container to host network - container must be created in host network mode/,
      );
      await run(lab, "cc", "--network", "container:nn");
      assert.match(await refused(lab, "network", "connect", "six", "cc"), shared);
      for (const [option, why] of [
        [["-p", "80:80"], "port publishing and the container type network mode"],
        [["--hostname", "x"], "hostname and the network mode"],
        [["--dns", "1.1.1.1"], "dns and the network mode"],
        [["--add-host", "a:1.1.1.1"], "custom host-to-IP mapping and the network mode"],
        [["--expose", "80"], "port exposing and the container type network mode"],
      ] as const) {
        const output = await refused(lab, "run", "--rm", "--network", "container:nn", ...option, "toolbox", "true");
        assert.ok(output.includes(`conflicting options: ${why}`), output);
      }
      // After its restart the owner has another namespace. The other container is in it after a restart of its own.
      await lab.ok(1, "restart", "-t", "0", "nn");
      await lab.ok(1, "restart", "-t", "0", "cc");
      const [mine, theirs] = [
        await inside(lab, "cc", "ip -4 -o addr show eth0"),
        await inside(lab, "nn", "ip -4 -o addr show eth0"),
      ];
      assert.equal(mine, theirs);
      await lab.ok(1, "rm", "-f", "cc", "nn", "hh");
    });

    await t.test("creation is refused as Docker 28 does, and changes nothing", async () => {
      const before = await lab.ok(1, "network", "ls", "-q");
      const option = "com.docker.network.bridge.gateway_mode_ipv4";
      for (const [args, message] of [
        [["-o", `${option}=isolated`], "gateway mode 'isolated' can only be used for an internal network"],
        [["-o", `${option}=foo`], `failed to parse ${option} value: foo (unknown gateway mode foo)`],
        [
          ["--subnet", "10.74.0.0/24", "--gateway", "10.74.0.5", "--aux-address", "a=10.74.0.5"],
          "failed to allocate secondary ip address (a:10.74.0.5): Address already in use",
        ],
        [
          ["--subnet", "10.74.0.0/24", "--aux-address", "a=10.74.0.1"],
          "failed to allocate secondary ip address (a:10.74.0.1): Address already in use",
        ],
        [["--subnet", "10.74.0.0/24", "--subnet", "10.75.0.0/24"], "bridge driver doesn't support multiple subnets"],
        [["--subnet", "10.71.0.0/25"], "invalid pool request: Pool overlaps with other one on this address space"],
        [["--ipam-driver", "null"], "ipv4 pool is empty"],
        [
          ["--ipam-driver", "null", "--subnet", "10.76.0.0/24"],
          "null ipam driver does not handle specific address pool requests",
        ],
        [["--ipv4=false"], "IPv4 or IPv6 must be enabled"],
        [
          ["-o", "com.docker.network.enable_ipv6=maybe"],
          'driver-opt "com.docker.network.enable_ipv6" is not a valid bool',
        ],
      ] as const) {
        const output = await refused(lab, "network", "create", ...args, "refused");
        assert.ok(output.includes(`Error response from daemon: ${message}`), output);
      }
      assert.equal(await lab.ok(1, "network", "ls", "-q"), before);
      for (const name of ["bridge", "host", "none"]) {
        assert.match(await refused(lab, "network", "rm", name), /is a pre-defined network and cannot be removed/);
      }
    });

    await t.test("addresses are given one after the other, until there are none", async () => {
      await lab.ok(1, "network", "create", "--subnet", "10.77.0.0/24", "--ip-range", "10.77.0.128/30", "small");
      const inspected = JSON.parse(await lab.ok(1, "network", "inspect", "small"))[0];
      assert.deepEqual(inspected.IPAM.Config, [{ Subnet: "10.77.0.0/24", IPRange: "10.77.0.128/30" }]);
      for (const n of [1, 2, 3]) await run(lab, `s${n}`, "--network", "small");
      assert.deepEqual(await Promise.all(["s1", "s2", "s3"].map((name) => address(lab, name, "small"))), [
        "10.77.0.129",
        "10.77.0.130",
        "10.77.0.131",
      ]);
      const start = (...more: readonly string[]) =>
        refused(lab, "run", "--rm", "--network", "small", ...more, "toolbox", "true");
      assert.match(
        await start(),
        new RegExp(`no available IPv4 addresses on this network's address pools: small \\(${inspected.Id}\\)`),
      );
      assert.match(await start("--ip", "10.77.0.130"), /Address already in use/);
      assert.match(
        await start("--ip", "10.79.0.2"),
        /invalid config for network small: invalid endpoint settings:\s+no configured subnet or ip-range contain the IP address 10\.79\.0\.2/,
      );
      await run(lab, "s4", "--network", "small", "--ip", "10.77.0.9");
      await lab.ok(1, "rm", "-f", "s2");
      await run(lab, "s5", "--network", "small");
      assert.equal(await address(lab, "s5", "small"), "10.77.0.130");
      await lab.ok(1, "rm", "-f", "s1", "s3", "s4", "s5");
    });

    await t.test("ls with filters, several at once to rm, prune", async () => {
      const list = async (...filters: readonly string[]) =>
        (await lab.ok(1, "network", "ls", "--format", "{{.Name}}", ...filters.flatMap((f) => ["--filter", f]))).split(
          "\n",
        );
      await lab.ok(1, "network", "create", "--label", "tier=1", "--label", "kept", "labelled");
      await run(lab, "user", "--network", "four");
      assert.deepEqual(await list("type=builtin"), ["bridge", "host", "none"]);
      assert.deepEqual(await list("type=custom", "driver=bridge"), ["four", "labelled", "six", "small"]);
      assert.deepEqual(await list("label=tier=1"), ["labelled"]);
      assert.deepEqual(await list("driver=null"), ["none"]);
      assert.deepEqual(await list("name=mal"), ["small"]);
      assert.deepEqual(await list("dangling=true"), ["labelled", "six", "small"]);
      const id = await lab.ok(1, "network", "inspect", "-f", "{{.Id}}", "six");
      assert.deepEqual(await list(`id=${id.slice(0, 10)}`, "scope=local"), ["six"]);
      assert.match(await refused(lab, "network", "ls", "--filter", "type=foo"), /invalid filter: 'type'='foo'/);
      assert.match(await lab.ok(1, "network", "prune", "-f", "--filter", "label!=kept"), /six\s+small/);
      assert.match(
        await refused(lab, "network", "rm", "labelled", "four"),
        /network four has active endpoints \(name:"user" id:"[0-9a-f]{12}"\)/,
      );
      assert.deepEqual(await list("type=custom"), ["four"]);
    });
  });
});
