// The nodes' hosts, and then an office, join an overlay. The hosts filter sources strictly and drop what they forward.
import assert from "node:assert/strict";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { test } from "node:test";
import { startHost } from "../../../../../src/clients/lab/lab.ts";
import { namespacePath } from "../../../../../src/clients/lab/model.ts";
import { home } from "../../../../../src/lib/base/installation.ts";
import { formSwarm } from "../../../../support/app-image.ts";
import { between, must, reported } from "../../../../support/doctor.ts";
import {
  assertRefused,
  inNamespace,
  pageAt,
  taskNamespace,
  untilHeld,
  untilPage,
  untilStandingBy,
  webService,
  weftOk,
  weftOn,
} from "../../../../support/edge.ts";
import { command, eventually, stopWeftd, type TestLab, withLab } from "../../../../support/lab.ts";
import {
  askOverUdp,
  type Machine,
  mirrorPort,
  openMachine,
  openMirrors,
  openServer,
  probeMirrors,
} from "../../../../support/machines.ts";
import { postgresArchive } from "../../../../support/postgres-image.ts";

const subnet = "10.8.0.0/24";
/** It has the nodes, the floating address and the office. */
const lan = "10.30.10.0/25";
const floating = "10.30.10.50";
const virtualIp = "10.8.0.50";
const tools = `${home}/.weft/tools`;

const closed = { tcp: undefined, udp: undefined, ping: false };
const seenAs = (address: string) => ({ tcp: address, udp: address, ping: true });

test("hosts and a LAN join an overlay", { timeout: 900_000 }, async (t) => {
  await withLab("joins", 3, async (lab) => {
    const host = (number: number) => namespacePath(lab.host(number).namespace);
    for (const { number } of lab.hosts) {
      await must(lab.inHost(number, "sysctl", "net.ipv4.conf.all.rp_filter=1"));
      await must(lab.inHost(number, "iptables", "-P", "FORWARD", "DROP"));
    }
    await formSwarm(lab);
    // The address goes to a worker, which will die.
    await lab.ok(1, "node", "update", "--availability", "drain", "host1");
    await weftOk(lab, "address", "add", floating);
    await lab.ok(1, "node", "update", "--availability", "active", "host1");
    await lab.ok(1, "network", "create", "-d", "overlay", "--subnet", subnet, "app");
    await lab.ok(1, "network", "create", "-d", "overlay", "--subnet", "10.9.0.0/24", "other");
    const onManager = ["--constraint", "node.role==manager"];
    const ports = ["-p", `mode=host,target=${mirrorPort},published=8001,protocol=udp`, "-p", `8002:${mirrorPort}`];
    ports.push("-p", `mode=host,target=${mirrorPort},published=8001`);
    await lab.ok(1, ...webService("api", "--network", "app", "--label", `weft.ip.app=${virtualIp}`, ...onManager));
    await lab.ok(1, ...webService("public", "--network", "app", ...ports, ...onManager));
    await lab.ok(1, ...webService("secret", "--network", "other", ...onManager));
    const [apiTask, publicTask, secretTask] = [
      await taskNamespace(lab, 1, "api"),
      await taskNamespace(lab, 1, "public"),
      await taskNamespace(lab, 1, "secret"),
    ];
    const [api, secret] = [await overlayAddressOf(apiTask), await overlayAddressOf(secretTask)];

    await using stack = new AsyncDisposableStack();
    const office = stack.use(await openMachine(lab, 100));
    const stranger = stack.use(await openMachine(lab, 200));
    for (const namespace of [apiTask, publicTask, secretTask, office.namespace, host(2)]) {
      stack.use(await openMirrors(namespace));
    }
    const update = (...words: readonly string[]) => weftOk(lab, "network", "update", ...words);
    const route = (machine: Machine, to: string, via: string) =>
      must(inNamespace(machine.namespace, "ip", "route", "replace", to, "via", via));
    const addressOnHost = async (name: string) => (await hostsOf(lab, 2)).get(name);

    await t.test("nothing opens unasked, and bad input changes nothing", async () => {
      await route(office, subnet, lab.host(2).address);
      await untilPage(publicTask, `http://${virtualIp}/`, /^host1$/);
      assert.equal((await probeMirrors(publicTask, api)).ping, true);
      assert.deepEqual(await probeAll([host(1), api], [office.namespace, api]), [closed, closed]);

      const create = (...words: readonly string[]) =>
        lab.docker(1, "network", "create", "-d", "overlay", ...words, "x");
      await assertRefused(create("-o", "weft.connect-host=10.8.0.9"), /on an overlay, expected true or false/);
      await assertRefused(create("-o", "weft.connect-lan=true"), /expected IPv4 subnets/);
      await assertRefused(create("-o", "weft.connect-host=true", "--subnet", "10.30.10.0/26"), /overlaps the route/);
      const change = (...words: readonly string[]) => weftOn(lab, 1, "network", "update", ...words);
      await assertRefused(change("app", "--connect-lan", "10.0.0.0/8"), /overlaps the network's own/);
      await assertRefused(change("ingress", "--connect-host"), /nobody can join the ingress network/);
    });

    await t.test("each host reaches containers and virtual IPs, and containers see which host calls", async () => {
      assert.match(await update("app", "--connect-host"), /Done on 3 nodes\.\n.* NAME\.app\.weft/);
      await eventually("the host has the names", async () => (await addressOnHost("api.app.weft")) === virtualIp);
      assert.equal(await addressOnHost("tasks.api.app.weft"), api);
      assert.equal(await addressOnHost("secret.other.weft"), undefined);

      for (const number of [1, 2]) {
        const own = await eventually("it has a name", () => addressOnHost(`host${number}.node.app.weft`));
        await untilPage(host(number), `http://${virtualIp}/`, /^host1$/);
        assert.deepEqual(await probeAll([host(number), api], [host(number), virtualIp]), [seenAs(own), seenAs(own)]);
        const reverse = await inNamespace(apiTask, "dig", "+short", "@127.0.0.11", "-x", own);
        assert.equal(reverse.stdout.trim(), `host${number}.node.app.`);
      }
      assert.equal((await pageAt(host(2), `http://${virtualIp}/big`))?.length, 4 << 20);
      assert.deepEqual(await probeMirrors(apiTask, (await addressOnHost("host2.node.app.weft")) ?? ""), seenAs(api));
    });

    await t.test("a joined host is no router for its containers, its LAN or another overlay", async () => {
      await update("other", "--connect-host");
      await untilPage(host(1), `http://${secret}/`, /^host1$/);
      const id = await lab.ok(1, "run", "-d", "--init", "toolbox", "sleep", "900");
      const onBridge = await lab.ok(1, "inspect", "-f", "{{.NetworkSettings.SandboxKey}}", id);
      assert.deepEqual(await probeMirrors(onBridge, office.address), seenAs(lab.host(1).address));

      const gateway = (await addressOnHost("host1.node.app.weft")) ?? "";
      await must(inNamespace(apiTask, "ip", "route", "add", secret, "via", gateway));
      const probes = await probeAll([onBridge, api], [office.namespace, api], [secretTask, api], [apiTask, secret]);
      assert.deepEqual(probes, [closed, closed, closed, closed]);
      // There a published port would not know that a container calls.
      assert.equal(await pageAt(apiTask, `http://${gateway}:8002/`), undefined);
      await untilPage(apiTask, `http://${lab.host(1).address}:8002/`, /^\d/);
      await lab.ok(1, "rm", "-f", id);
    });

    await t.test("the LAN comes in by any node, and both ends see real addresses", async () => {
      const printed = await update("app", "--connect-lan", lan);
      assert.match(printed, /ip route add 10\.8\.0\.0\/24 via 10\.30\.10\.50\n/);
      assert.match(printed, /server=\/app\.weft\/10\.8\.0\.1\n?/);
      for (const { address } of lab.hosts) {
        await route(office, subnet, address);
        await untilPage(office.namespace, `http://${virtualIp}/`, /^host1$/);
        const probes = await probeAll(
          [office.namespace, api],
          [office.namespace, virtualIp],
          [apiTask, office.address],
        );
        assert.deepEqual(probes, [seenAs(office.address), seenAs(office.address), seenAs(api)], address);
      }
      assert.equal((await pageAt(office.namespace, `http://${virtualIp}/big`))?.length, 4 << 20);
      assert.match((await inNamespace(office.namespace, "ping", "-c3", "-i.2", "-s3000", api)).stdout, /3008 bytes/);
    });

    await t.test("nobody else comes in, and published ports and nodes are reached as before", async () => {
      await route(stranger, subnet, lab.host(2).address);
      await route(office, "10.9.0.0/24", lab.host(2).address);
      const probes = await probeAll([stranger.namespace, api], [office.namespace, secret], [secretTask, api]);
      assert.deepEqual(probes, [closed, closed, closed]);

      assert.equal(await askOverUdp(office.namespace, lab.host(1).address, 8001), office.address);
      assert.equal(await pageAt(office.namespace, `http://${lab.host(1).address}:8001/`), office.address);
      assert.equal(await askOverUdp(office.namespace, await overlayAddressOf(publicTask), mirrorPort), office.address);
      await untilPage(office.namespace, `http://${lab.host(2).address}:8002/`, new RegExp(`^${office.address}$`));
      assert.deepEqual(await probeMirrors(apiTask, lab.host(2).address), seenAs(lab.host(1).address));

      await update("other", "--connect-lan", lan);
      assert.deepEqual(await probeMirrors(office.namespace, secret), seenAs(office.address));
      assert.deepEqual(await probeAll([secretTask, api], [apiTask, secret]), [closed, closed]);
      await update("other", "--connect-host=false");
      assert.deepEqual(await probeMirrors(host(1), secret), closed);
    });

    await t.test("policy, the flow log and the reports know hosts and subnets", async () => {
      const allow = (list: string) => lab.ok(1, "service", "update", "--label-add", `weft.allow.from=${list}`, "api");
      const whoPasses = async () => {
        const pages = await Promise.all(
          [host(1), host(2), office.namespace].map((from) => pageAt(from, `http://${api}/`)),
        );
        return pages.map((page) => page !== undefined);
      };
      await allow("node:host2:80");
      assert.deepEqual(await whoPasses(), [false, true, false]);
      await allow("host:80");
      assert.deepEqual(await whoPasses(), [true, true, false]);
      await allow(`${office.address}:80`);
      assert.deepEqual(await whoPasses(), [false, false, true]);
      await eventually("the flow log has them", async () => {
        const log = await weftOk(lab, "flows", "api");
        return [/node:host1 +api +80\/tcp .*refused/, /10\.30\.10\.100 +api +80\/tcp .*allowed/].every((line) =>
          line.test(log),
        );
      });
      assert.match(await weftOk(lab, "policy", "check", office.address, "api:80"), /allow/);
      await assertRefused(weftOn(lab, 1, "policy", "check", "node:host2", "api:80"), /node:host2:80/);
      await allow("any");

      assert.match(await weftOk(lab, "firewall"), /The machines of 10\.30\.10\.0\/25 and network app/);
      assert.match(
        await weftOk(lab, "network", "inspect", "app"),
        /ip route add 10\.8\.0\.0\/24[\s\S]*node:host3 +host3/,
      );
      await must(inNamespace(office.namespace, "ip", "route", "replace", "blackhole", subnet));
      const { findings } = await between(lab, "api", `${office.address}:${mirrorPort}`);
      assert.match(findings.find(({ code }) => code === "WEFT809")?.what ?? "", /a route to 10\.8\.0\.0\/24/);
      await route(office, subnet, lab.host(2).address);
    });

    await t.test("the paths stay while weftd is away, and after its start", async () => {
      const assertOpen = async () => {
        const probes = await probeAll([office.namespace, virtualIp], [apiTask, office.address], [host(2), api]);
        const own = (await addressOnHost("host2.node.app.weft")) ?? "";
        assert.deepEqual(probes, [seenAs(office.address), seenAs(api), seenAs(own)]);
        const ask = (name: string) => inNamespace(office.namespace, "dig", "@10.8.0.1", name);
        assert.match((await ask("api.app.weft")).stdout, /IN\s+A\s+10\.8\.0\.50/);
        assert.match((await ask("secret.other.weft")).stdout, /status: NXDOMAIN/);
      };
      for (const number of [2, 1]) await stopWeftd(lab, number);
      await assertOpen();
      for (const number of [1, 2]) await startHost(lab.host(number), () => {});
      await assertOpen();
      await eventually(
        "the nodes have followed",
        async () => (await weftOn(lab, 1, "network", "update", "app")).code === 0,
      );
      await assertOpen();
    });

    await t.test("Prometheus and PostgreSQL on a plain machine go on when a node dies", async () => {
      const options = ["--detach", "--init", "--no-resolve-image", "--network", "app", "--mode", "global"];
      const serve = "cd /tmp; echo orders 1 >metrics; exec httpd -f -p 80";
      await lab.ok(1, "service", "create", "--name", "web", ...options, "toolbox", "sh", "-c", serve);
      await untilStandingBy(lab, [1, 2, 3]);
      const holder = await untilHeld(lab, floating, 1);
      await route(office, subnet, floating);

      await using _dnsmasq = await openDnsmasq(office);
      await using _prometheus = await openPrometheus(lab, office);
      await using postgres = await openPostgres(lab, office);
      const untilScraped = (count: number) =>
        eventually(`Prometheus scrapes ${count} replicas`, async () => {
          const page = await pageAt(office.namespace, "http://127.0.0.1:9090/api/v1/targets");
          return page?.match(/"health":"up"/g)?.length === count;
        });
      await untilScraped(3);
      assert.equal(await postgres.clientSeenFrom(apiTask), api);
      assert.match(await postgres.clientSeenFrom(host(1)), /no pg_hba\.conf entry/);

      await lab.powerOff(holder);
      await untilPage(office.namespace, `http://${virtualIp}/`, /^host1$/);
      await untilScraped(2);
      assert.equal(await postgres.clientSeenFrom(apiTask), api);
      assert.deepEqual(await probeMirrors(office.namespace, virtualIp), seenAs(office.address));
      await lab.powerOn(holder);
      await untilScraped(3);
      await lab.ok(1, "service", "rm", "web");
    });

    await t.test("a network that grows and is renumbered is followed, and an overlap is reported", async () => {
      const printed = await update("other", "--subnet-add", "10.9.1.0/24", "--connect-host");
      assert.match(printed, /ip route add 10\.9\.0\.0\/24 .*\n +ip route add 10\.9\.1\.0\/24 /);
      await lab.ok(1, "service", "rm", "secret");
      await lab.ok(1, ...webService("late", "--network", "other", "--label", "weft.ip.other=10.9.1.50", ...onManager));
      await route(office, "10.9.1.0/24", floating);
      const untilReached = () =>
        Promise.all([office.namespace, host(1)].map((from) => untilPage(from, "http://10.9.1.50/", /^host1$/)));
      await untilReached();

      await must(lab.inHost(1, "ip", "route", "add", "10.9.0.128/25", "via", "10.30.10.1"));
      const renumber = /weft network update other --subnet-add auto --subnet-rm 10\.9\.0\.0\/24/;
      assert.match(await reported(lab, 1, "WEFT808"), renumber);
      await update("other", "--subnet-rm", "10.9.0.0/24");
      await untilReached();
    });

    await t.test("a node that finds no address for its gateway is named", async () => {
      const options = ["--subnet", "10.7.0.0/30", "-o", `weft.connect-lan=${lan}`];
      await lab.ok(1, "network", "create", "-d", "overlay", ...options, "small");
      await eventually("inspect names it", async () =>
        /host\d.* it has not joined the network: .*no available/.test(
          (await weftOn(lab, 1, "network", "inspect", "small")).output,
        ),
      );
      await eventually("it is removed", async () => (await lab.docker(1, "network", "rm", "small")).code === 0);
    });

    await t.test("nothing is left after the options, the network or the node have gone", async () => {
      const leftOn = async (number: number) => {
        const { stdout } = await lab.inHost(number, "sh", "-c", "ip -o link; ip route; nft list tables");
        return [...(stdout.match(/wj-\w+|weft-join-\S+/g) ?? []), ...(await hostsOf(lab, number)).keys()];
      };
      assert.notDeepEqual(await leftOn(3), []);
      await lab.ok(3, "swarm", "leave");
      await eventually("the former node has nothing", async () => (await leftOn(3)).length === 0);
      await lab.ok(1, "node", "rm", "-f", "host3");

      await lab.ok(1, "service", "rm", "late");
      await eventually(
        "the network is removed",
        async () => (await lab.docker(1, "network", "rm", "other")).code === 0,
      );
      await update("app", "--connect-host=false", "--connect-lan", "off");
      for (const number of [1, 2]) await eventually("nothing is left", async () => (await leftOn(number)).length === 0);
      assert.equal((await inNamespace(apiTask, "ip", "rule")).stdout.trim().split("\n").length, 3);
      const probes = await probeAll([office.namespace, api], [host(1), api], [apiTask, office.address]);
      assert.deepEqual(probes, [closed, closed, seenAs(lab.host(1).address)]);
    });
  });
});

function probeAll(...pairs: readonly (readonly [from: string, address: string])[]) {
  return Promise.all(pairs.map(([from, address]) => probeMirrors(from, address)));
}

async function overlayAddressOf(task: string): Promise<string> {
  const { stdout } = await inNamespace(task, "ip", "-o", "address");
  return /inet (10\.[89]\.0\.\d+)/.exec(stdout)?.[1] ?? assert.fail(stdout);
}

/** A lab's hosts share this machine's /etc, so each has its names in a file of its own. */
async function hostsOf(lab: TestLab, number: number): Promise<ReadonlyMap<string, string>> {
  const text = await readFile(`${lab.host(number).execRoot}/hosts`, "utf8");
  return new Map(text.matchAll(/^(\S+) (\S+)/gm).map(([, address = "", name = ""]) => [name, address]));
}

function openDnsmasq({ namespace }: Machine): Promise<AsyncDisposable> {
  const usual = ["--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--listen-address=127.0.0.1"];
  const words = [`${tools}/dnsmasq/usr/sbin/dnsmasq`, ...usual, "--server=/app.weft/10.8.0.1"];
  return openServer(namespace, { words, ready: /using nameserver/ });
}

/** It finds the replicas by their name. */
async function openPrometheus(lab: TestLab, { namespace }: Machine): Promise<AsyncDisposable> {
  const directory = `${lab.lab.dataDirectory}/prometheus`;
  const discovery = { names: ["tasks.web.app.weft."], type: "A", port: 80, refresh_interval: "1s" };
  const job = { job_name: "web", scrape_interval: "1s", dns_sd_configs: [discovery] };
  await mkdir(directory, { recursive: true });
  await writeFile(`${directory}/prometheus.yml`, JSON.stringify({ scrape_configs: [job] }));
  await writeFile(`${directory}/resolv.conf`, "nameserver 127.0.0.1\n");

  const script = 'mount --bind "$0" /etc/resolv.conf && exec "$@"';
  const withResolver = ["unshare", "--mount", "sh", "-c", script, `${directory}/resolv.conf`];
  const flags = [`--config.file=${directory}/prometheus.yml`, `--storage.tsdb.path=${directory}/data`];
  const words = [...withResolver, `${tools}/prometheus/usr/bin/prometheus`, ...flags];
  return await openServer(namespace, { words, ready: /Server is ready/ });
}

/** It admits only the overlay's subnet. */
async function openPostgres(lab: TestLab, { namespace, address }: Machine) {
  const root = `${lab.lab.dataDirectory}/postgres`;
  await mkdir(root, { recursive: true });
  await must(command(["tar", "-C", root, "-xf", await postgresArchive()]));
  await must(command(["sed", "-i", `s#all all all#all all ${subnet}#`, `${root}/usr/bin/start-postgres`]));

  const script = 'mkdir -p "$0/dev" && mount --rbind /dev "$0/dev" && exec chroot "$0" start-postgres';
  const words = ["unshare", "--mount", "--ipc", "--pid", "--kill-child", "sh", "-c", script, root];
  const server = await openServer(namespace, { words, ready: /ready to accept connections/ });
  const query = ["chroot", root, "psql", "-h", address, "-U", "postgres", "-Atc", "select inet_client_addr()"];
  return { ...server, clientSeenFrom: async (from: string) => (await inNamespace(from, ...query)).output.trim() };
}
