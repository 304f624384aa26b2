// The checks of a shape after the README's steps. The oracles are the host itself and `docker run`.
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { hostOf } from "../connectivity/hosts.ts";
import { testCombinations } from "../connectivity/suite.ts";
import { listNodes } from "../installed/ssh-hosts.ts";
import { importToolbox } from "../installed/weft-package.ts";
import type { BootedHost } from "../support/booted-host.ts";
import { underLoad } from "../support/requests.ts";
import { databaseName, hostAddress, hostIpv6, internetAddress, type Provider, siteName } from "./provider.ts";
import { compilers } from "./readme.ts";
import type { Shape } from "./shapes.ts";

interface Check {
  readonly name: string;
  readonly appliesTo?: (shape: Shape) => boolean;
  readonly run: (provider: Provider, t: TestContext) => Promise<void>;
}

const task = "$(docker ps -qf name=shop_web | head -n1)";
const inTask = `docker exec ${task}`;
const curl = "curl -fsS -m 20";
const page = /^[\da-f]{12}$/m;
const download = (address: string) => `${curl} -o /dev/null -w %{size_download} ${address}:5000`;

/** The last ones change the swarm. */
export const checks: readonly Check[] = [
  {
    name: "a visitor gets the site by HTTPS",
    run: ({ laptop }) => laptop.until(`${curl} --cacert root.pem https://${siteName}`, page),
  },
  {
    name: "a visitor gets it by IPv6",
    appliesTo: ({ hasIpv6 }) => hasIpv6 === true,
    async run({ laptop, a }) {
      assert.match(
        await laptop.ok(`${curl} --cacert root.pem --resolve ${siteName}:443:[${hostIpv6(0)}] https://${siteName}`),
        page,
      );
      assert.match(await a.ok("weft http addresses"), new RegExp(hostIpv6(0)));
    },
  },
  {
    name: "a server in the private network is reached",
    run: ({ b, shape }) => assertEverywhere(b, { command: download(shape.database), output: "100000" }),
  },
  {
    name: "a download from a server that hears no ICMP ends",
    run: ({ b }) => assertEverywhere(b, { command: download(internetAddress), output: "100000" }),
  },
  ...Object.keys(compilers).map((library) => ({
    name: `${library} finds the host's names`,
    async run({ b, laptop, shape }: Provider) {
      b.copyIn(laptop.path(`/root/shop/look-up-${library}`), "/usr/local/bin");
      const output = [shape.database, shape.resolver.search.length > 0 ? shape.database : "none", "none"].join("\n");
      await assertEverywhere(b, { command: `look-up-${library} ${databaseName(shape)} database missing`, output });
      assert.match(await b.ok(`${inTask} look-up-${library} named`), /^10\.84\./);
    },
  })),
  {
    name: "a task calls its own site's public name",
    async run({ a, b }) {
      for (const host of [a, b]) assert.match(await host.ok(`${inTask} ${curl} -k https://${siteName}`), page);
    },
  },
  {
    name: "a server that listens on $HOSTNAME is reached",
    run: async ({ laptop }) => assert.equal(await laptop.ok(`${curl} ${siteName}:8080`), "named"),
  },
  {
    name: "a virtual IP takes its tasks in turn",
    async run({ b }) {
      const tasks = (await b.ok(`${inTask} ${curl} ${"web ".repeat(12)}`)).split("\n");
      assert.equal(new Set(tasks).size, 3);
      assert.deepEqual(tasks.slice(3), tasks.slice(0, -3));
    },
  },
  {
    name: "setup replaces a build that does not start",
    appliesTo: ({ name }) => name === "digitalocean",
    async run({ a, laptop }) {
      await a.run("echo 'process.exit(1)' >/usr/lib/weft/lib/weftd.mjs; weft restart");
      assert.match(await laptop.ok("weft setup root@a --yes --reinstall"), /and start weftd.*The swarm is ready/s);
    },
  },
  { name: "the doctor finds no fault, and says what is open", run: checkDoctor },
  {
    name: "the doctor explains an overlay that hides the VPC",
    appliesTo: ({ name }) => name === "aws",
    async run({ a, shape }) {
      await a.ok(`docker network create -d overlay --attachable --subnet 10.0.1.0/24 old
        docker run -d --name client --network old $(docker inspect -f {{.Image}} ${task})`);
      const { stderr } = await a.run(`docker exec client ${download(shape.database)}`);
      assert.match(stderr, /^curl: \((7|28)\) /, "no connection comes about");
      assert.match((await a.run(`weft doctor client ${shape.database}`)).output, /"old".*WEFT305/);
      assert.match((await a.run("weft doctor --production")).output, /hide any servers .*old \(10\.0\.1\.0/);
      await a.ok("docker rm -f client");
    },
  },
  { name: "twelve builds share one login", appliesTo: ({ name }) => name === "hetzner", run: checkBuilds },
  {
    name: "a reboot fails no request, and a database stops early",
    appliesTo: ({ hasVpn }) => hasVpn === true,
    run: checkReboot,
  },
  { name: "its share of the connectivity sample passes", run: checkConnectivity },
];

async function assertEverywhere(
  host: BootedHost,
  { command, output }: Readonly<Record<"command" | "output", string>>,
): Promise<void> {
  const outputOf = async (prefix: string) => (await host.run(`${prefix} ${command}`)).output.trim();
  const found = {
    host: await outputOf(""),
    container: await outputOf(`docker run --rm $(docker inspect -f {{.Image}} ${task})`),
    service: await outputOf(inTask),
  };
  assert.deepEqual(found, { host: output, container: output, service: output });
}

async function checkDoctor({ a, b }: Provider): Promise<void> {
  for (const host of [a, b]) {
    // An earlier check has looked up these names in vain.
    const report = (await host.run("weft doctor")).output.replace(
      /^note: shop_web asked for "(missing|database)".*/gm,
      "",
    );
    // These codes are about this machine's load, disk and package versions.
    assert.doesNotMatch(report, /WEFT(?!31[345]|32[01]|408)/);
    const { output } = await host.run("weft doctor --production --all");
    assert.match(output, /traffic between hosts: Weft does not encrypt/);
    assert.doesNotMatch(output, /WEFT908/);
  }
}

/** `ufw limit ssh` allows five logins in 30 s, and sshd ten sessions for each. */
async function checkBuilds({ a, laptop }: Provider): Promise<void> {
  const services = Array.from({ length: 12 }, (_, index) => {
    laptop.write(`/root/many/${index}/Dockerfile`, `FROM scratch\nCOPY Dockerfile /${index}\nCMD ["none"]`);
    return `  s${index}: { build: ./${index}, deploy: { replicas: 0 } }\n`;
  });
  laptop.write("/root/many/compose.yaml", `services:\n${services.join("")}`);
  const countLogins = async () => Number(await a.ok("journalctl --sync; journalctl | grep -c 'Accepted publickey'"));
  const before = await countLogins();
  await laptop.ok("cd many; weft deploy");
  assert.equal((await countLogins()) - before, 1);
}

/** The task that moves to `a` listens only when the database on `b` has gone. So the move cannot come first. */
async function checkReboot({ a, b, router, shape }: Provider, t: TestContext): Promise<void> {
  const create = "docker service create -q --no-resolve-image --network shop_default --constraint node.hostname==b";
  const serve = "echo ok >/tmp/index.html; httpd -f -h /tmp & wait";
  const awaitDatabase = "while [ $NODE = a ] && curl -sm 10 db; do sleep 1; done";
  for (const host of [a, b]) await importToolbox(host);
  await a.ok(`${create} --name db --mount type=bind,src=/srv,dst=/data toolbox sh -c 'trap "echo saved >>/data/log; exit" TERM; ${serve}'
    ${create} --name slow -p 8081:80 -e NODE={{.Node.Hostname}} -l weft.ready-port=80 --update-order start-first \\
      toolbox sh -c 'trap "sleep 2; exit" TERM; ${awaitDatabase}; ${serve}'
    docker service update -d --no-resolve-image --constraint-rm node.hostname==b slow`);
  await b.ok("weft restart");
  const url = `http://${hostAddress(shape.eth0.network, 0)}:8081/`;
  await a.until(`${curl} ${url}`, "ok");
  const report = await underLoad(router, [url], () => b.reboot(), 1);
  t.diagnostic(`${report.failed} of ${report.answered + report.failed} requests failed`);
  await a.until(listNodes, "a Ready Reachable\nb Ready");
  assert.ok(report.failed === 0 && report.answered > 0, JSON.stringify(report));
  assert.equal(await b.ok("cat /srv/log"), "saved");
}

async function checkConnectivity({ a, b, router, shape }: Provider, t: TestContext): Promise<void> {
  await a.ok("weft http disable; docker service rm $(docker service ls -q)");
  const prepare = async (host: BootedHost, index: number) => {
    await importToolbox(host);
    const allow = "ufw allow proto $protocol to any port 80,8000:9099";
    if (shape.eth1) await host.ok(`for protocol in tcp udp; do ${allow}; done`);
    // The suite brings its own IPv6 addresses.
    await host.ok("ip -6 address flush dev eth0 scope global");
    return { ...(await hostOf(host)), address: hostAddress(shape.eth0.network, index) };
  };
  const [manager, worker] = await Promise.all([prepare(a, 0), prepare(b, 1)]);
  const hosts = {
    name: `s${shape.name.slice(0, 8)}`,
    router: { namespace: router, link: "bridge0" },
    manager,
    worker,
    others: [],
    ingressSubnet: "10.84.0.0/24",
  };
  await testCombinations(t, hosts, shape.combinations);
  // The suite leaves the tunnels on.
  if (shape.combinations.at(-1)?.tunnels === "on")
    assert.match(await b.ok("weft doctor encryption"), /^WireGuard tunnels encrypt all.*\n {2}a {2}encrypted/);
}
