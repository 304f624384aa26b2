// Outages of nginx and Redis that have no healthy past, all at once. Each view must show them, with their true causes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { outsideAddress, World } from "../../../failing-calls/world.ts";
import { appImage } from "../../../support/app-image.ts";
import { doctor, must, swarmReport, weft as weftCommand } from "../../../support/doctor.ts";
import { labels, untilProxiesRun, weft } from "../../../support/http-routing.ts";
import { command, eventually, stopWeftd, withLab } from "../../../support/lab.ts";

const patiently = { timeoutMs: 120_000 };
const repeat = (line: string) => `while :; do ${line} >/dev/null 2>&1; sleep 0.5; done`;
const get = (url: string) => repeat(`curl -m 2 ${url}`);

function nginx(location: string): string {
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((kind) => `${kind}_temp_path /tmp/${kind};`);
  const server = `server { listen 80; location = / { return 200; } location /page { ${location} } }`;
  const config = `daemon off; user root root; pid /tmp/pid; events {} http { ${paths.join(" ")} access_log off; ${server} }`;
  return `echo '${config}' >/tmp/nginx.conf; exec nginx -e stderr -c /tmp/nginx.conf`;
}

test("outages are shown in all views, with their causes", { timeout: 900_000 }, async (t) => {
  await withLab("woutages", 2, async (lab) => {
    await using world = await World.open(lab);
    await lab.ok(1, "network", "create", "--driver", "overlay", "shop");
    const create = (name: string, script: string, ...flags: readonly string[]) => {
      const common = ["--name", name, "--network", "shop", "--dns", outsideAddress, "--stop-signal", "KILL"];
      return lab.ok(1, "service", "create", "--detach", ...common, ...flags, appImage, "sh", "-c", script);
    };
    const on = (host: number) => ["--constraint", `node.hostname==host${host}`];
    const containersOn = async (host: number, service: string) => {
      const ids = await lab.ok(host, "ps", "--quiet", "--filter", `label=com.docker.swarm.service.name=${service}`);
      return ids.split("\n").filter(Boolean);
    };
    const untilRuns = (host: number, service: string, count = 1) =>
      eventually(`${service} runs`, async () => (await containersOn(host, service)).length === count, patiently);
    const shows = async (words: readonly string[], wanted: RegExp) => {
      let last = { code: 0 as number | null, output: "" };
      const isShown = async () => {
        last = await doctor(lab, 1, ...words);
        return wanted.test(last.output);
      };
      await eventually(`${wanted}`, isShown, patiently).catch(() => assert.match(last.output, wanted));
      return last;
    };

    await weft(lab, 1, "http", "enable");
    world.order({ kind: "pay", port: 9001, resetShare: 0, alwaysResets: false });
    world.order({ kind: "fail-names", name: "flaky.example", share: 0.33 });
    world.order({ kind: "fail-names", name: "cache", share: 1 });
    const redis = "exec redis-server --save '' --protected-mode no";
    await create("redis", redis, ...on(2));
    await create("cache", redis, ...on(2));
    await create("full", `${redis} --maxclients 1`, ...on(2));
    await create("api", nginx("return 200;"), "--replicas", "2", ...on(2));
    await create("backend", nginx("return 200;"), "--endpoint-mode", "dnsrr", ...on(1));
    await create("stuck", "exec nc -ll -p 80 -e sleep 5", ...on(1));
    await create("local", `${redis} --bind 127.0.0.1`, ...on(2));
    await create("frozen", redis, ...on(2));
    await create("busy", `(while :; do :; done) & exec nc -ll -p 80 -e sleep 5`, "--limit-cpu", "0.02", ...on(1));
    await create("files", nginx("return 200;"), "--ulimit", "nofile=16", ...on(1));
    await create("nowhere", "sleep 600", "--mode", "global", "--constraint", "node.labels.gpu==true");
    for (const [host, service] of [
      [1, "backend"],
      [1, "stuck"],
      [1, "files"],
      [2, "full"],
      [2, "frozen"],
    ] as const)
      await untilRuns(host, service);
    await untilRuns(2, "api", 2);

    await create("wrong", get("http://redis:6380"));
    await create("blocking", repeat("redis-cli -h redis -p 6380 ping"));
    await create("reader", repeat("redis-cli -h cache ping"));
    await create("crowd", `redis-cli -h full blpop jobs 0 & ${repeat("echo PING | nc -w 1 full 6379")}`);
    const idle = `for i in $(seq 16); do (${repeat("sleep 50 | nc files 80")}) & done`;
    const calls = [
      get("http://files"),
      get("http://busy"),
      get("http://frozen:6379"),
      repeat("redis-cli -h local ping"),
    ];
    await create("client", `${idle}; ${calls.map((call) => `(${call}) &`).join(" ")} wait`);
    await create("web", get("http://api/page"), ...on(1));
    await create("front", `(${get("http://127.0.0.1/page")}) & ${nginx("proxy_pass http://backend;")}`, ...on(1));
    await create("payer", get(`http://${outsideAddress}:9001/`), "--label", "weft.allow.to=api");
    await create("asker", repeat("nslookup -type=a flaky.example"));
    await create("site", nginx("proxy_pass http://stuck;"), ...labels("hosts=site.example", "port=80"));
    const visit = repeat(`curl -m 2 -H 'Host: site.example' http://${lab.host(1).address}/page`);
    await lab.ok(1, "run", "--detach", "--network", "host", appImage, "sh", "-c", visit);
    await untilProxiesRun(lab);
    await untilRuns(1, "front");

    await lab.ok(1, "service", "scale", "--detach", "cache=0");
    // A task that starts beside its predecessor cannot have its slot's address.
    const move = ["--constraint-rm", on(1)[1] ?? "", "--constraint-add", on(2)[1] ?? "", "--update-order=start-first"];
    await lab.ok(1, "service", "update", "--detach", ...move, "backend");
    const [refuser = ""] = await containersOn(2, "api");
    const [pid, name = ""] = (await lab.ok(2, "inspect", "--format", "{{.State.Pid}} {{.Name}}", refuser)).split(" ");
    const rule = "tcp dport 80 tcp flags & (syn | ack) == syn numgen random mod 100 < 40 reject with tcp reset";
    const table = `table ip fault {\n chain input {\n type filter hook input priority 0\n ${rule}\n }\n}\n`;
    await must(command(["nsenter", `--net=/proc/${pid}/ns/net`, "nft", "-f", "-"], { input: table }));

    await t.test("Redis is called on the wrong port", async () => {
      const wanted =
        /ERROR: calls from wrong to redis:6380 are refused: nothing listens on port 6380 in redis\.1.*listening in redis\.1: \S+:6379/s;
      for (const words of [[], ["wrong"], ["redis"], ["wrong", "redis"], ["shop"]]) {
        assert.equal((await shows(words, wanted)).code, 1);
      }
      await shows(["blocking"], /ERROR: calls from blocking to redis.* are refused.*listening in redis\.1: \S+:6379/s);
      const ps = await command(["env", `DOCKER_HOST=unix://${lab.host(1).socket}`, ...weftCommand, "ps", "redis"]);
      assert.match(ps.output, /calls from wrong to redis:6380 are refused/);
    });

    await t.test("Redis is scaled to 0", async () => {
      await shows(["reader"], /ERROR: .*cache has no running task, because it is scaled to 0.*service scale cache=1/s);
    });

    await t.test("Redis is at maxclients", async () => {
      await shows(["full"], /calls from crowd to full:6379 are reset/);
    });

    await t.test("Redis listens only for itself, and its client's kernel forgets the port", async () => {
      await shows(["local"], /ERROR: calls from client to local.* local\.1 listens on port 6379 only for itself/);
    });

    await t.test("a task is at its limit of files or CPU, or is paused", async () => {
      await shows(["files"], /ERROR: calls from client to files:80 .*files\.1 is at its limit of 16 open files/);
      await shows(["busy"], /calls from client to busy:80 .*busy\.1 is at its limit of CPU/);
      const frozen = await containersOn(2, "frozen");
      await lab.ok(2, "pause", ...frozen);
      await shows(["client"], /ERROR: calls from client to frozen:6379 .*frozen\.1 is paused/);
      await lab.ok(2, "unpause", ...frozen);
      await lab.ok(1, "service", "rm", "client", "busy");
    });

    await t.test("one replica refuses 40 %", async () => {
      const replica = name.slice(1).replace(/\.\w+$/, "");
      await shows(["api"], new RegExp(`ERROR: calls from web to api:80 are refused at ${replica} on host2`));
    });

    await t.test("nginx keeps the address of an ended task", async () => {
      const belonged = /calls from front to ([\d.]+):80 .*: that address belonged to backend\.1 until \d\d:\d\d/;
      const [, address] = belonged.exec((await shows(["front"], belonged)).output) ?? [];
      const { output } = await shows(["front", `${address}:80`], /ERROR: nothing answers at .* belonged to backend\.1/);
      assert.doesNotMatch(output, /WEFT305/);
    });

    await t.test("network policy denies a call", async () => {
      await shows(["payer"], /calls from payer to [\d.]+:9001 .*: network policy denies them/);
    });

    await t.test("a third of the lookups fail", async () => {
      await shows(["asker"], /warning: asker got no address for "flaky.example" in \d+ of \d+ lookups/);
    });

    await t.test("each visit of a route times out, while its front page works", async () => {
      assert.equal((await shows(["site"], /(ERROR|warning): .*HTTP route site\.example\/? of site fail/)).code, 1);
      await shows(["stuck"], /calls from site to stuck:80 (wait for a response|are reset)/);
      assert.doesNotMatch(await weft(lab, 1, "http", "status"), / served$/m);
    });

    await t.test("a global service matches no node", async () => {
      await shows([], /note: the global service nowhere runs on no node/);
      t.diagnostic((await doctor(lab, 1)).output);
    });

    await t.test("a task has moved off the manager", async () => {
      const { output } = await doctor(lab, 1, "web", "backend");
      assert.match(output, /^web\.1 \(host1\) -> backend\.1 \(host2\): no problem found/);
    });

    await t.test("a node's ingress sandbox is disconnected", async () => {
      assert.ok(!(await swarmReport(lab, 1)).findings.some(({ code }) => code === "WEFT343"));
      await lab.ok(2, "network", "disconnect", "--force", "docker_gwbridge", "gateway_ingress-sbox");
      await shows([], /ERROR: .*host2.*the routing mesh is closed.*WEFT343/);
    });

    await t.test("a worker's weftd is stopped", async () => {
      await stopWeftd(lab, 2);
      const isDown = async () => {
        const { output } = await doctor(lab, 1);
        assert.doesNotMatch(output, /7946|is up/);
        return /node host2 \S+ is down/.test(output);
      };
      await eventually("the node is down", isDown, patiently);
    });
  });
});
