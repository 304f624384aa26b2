// HAProxy, nginx and Prometheus find a service's tasks by SRV records, with the settings of docs/recipes.md.
import assert from "node:assert/strict";
import { mkdir, realpath, writeFile } from "node:fs/promises";
import { test } from "node:test";
import { formSwarm } from "../../../../support/app-image.ts";
import { eventually, type TestLab, withLab } from "../../../../support/lab.ts";

const settings = {
  "haproxy.cfg": `resolvers weft
  parse-resolv-conf
  accepted_payload_size 8192
listen front
  mode http
  bind :80
  timeout connect 1s
  timeout client 10s
  timeout server 10s
  balance roundrobin
  server-template app 10 _8080._tcp.app resolvers weft
`,
  "nginx.conf": `daemon off;
user root;
pid /tmp/nginx.pid;
events {}
http {
  access_log off;
  upstream app { zone app 64k; resolver 127.0.0.11 valid=1s; server app service=_8080._tcp resolve; }
  server { listen 80; location / { proxy_pass http://app; } }
}
`,
  "prometheus.yml": `global: { scrape_interval: 2s }
scrape_configs:
  - job_name: app
    dns_sd_configs: [{ names: [_8080._tcp.app], refresh_interval: 1s }]
`,
};

/** Serves the task's id as its front page, and the time of its start as a metric. */
const server = `echo $TASK >/tmp/index.html; echo "started $(date +%s)" >/tmp/metrics; exec httpd -f -p 8080 -h /tmp`;

/** Debian 13's nginx cannot read SRV records yet. This one brings its own C library. */
const nginx = `mkdir -p /var/lib/nginx; libraries=$(echo /tools/nginx-sid/usr/lib/*-linux-gnu)
exec $libraries/ld-linux-* --library-path $libraries /tools/nginx-sid/usr/sbin/nginx -e stderr -c /settings/nginx.conf`;

/** Runs one of the tests' programs in a container on the network, with this machine's libraries. */
async function runProgram(lab: TestLab, name: string, ...words: readonly string[]): Promise<void> {
  const directory = `${lab.lab.runDirectory}/settings`;
  await mkdir(directory, { recursive: true });
  for (const [file, text] of Object.entries(settings)) await writeFile(`${directory}/${file}`, text);
  const tools = await realpath(new URL("../../../../../.weft/tools", import.meta.url));
  const mounts = [`${tools}:/tools`, `${directory}:/settings`, "/lib:/lib", "/lib64:/lib64"];
  const options = ["--name", name, "--network", "back", ...mounts.flatMap((mount) => ["-v", `${mount}:ro`])];
  await lab.ok(1, "run", "-d", ...options, "toolbox", ...words);
}

interface Series {
  readonly metric: { readonly instance: string };
  readonly value: readonly [number, string];
}

test("programs that read SRV records", async (t) => {
  await withLab("wsrv", 2, async (lab) => {
    await formSwarm(lab);
    await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "back");
    const names = ["--hostname", "app-{{.Task.Slot}}", "--label", "weft.reverse-name=hostname"];
    const options = ["--name", "app", "--network", "back", "--replicas", "2", "--init", "-e", "TASK={{.Task.ID}}"];
    await lab.ok(1, "service", "create", "-q", ...options, ...names, "toolbox", "sh", "-c", server);
    await lab.ok(1, "run", "-d", "--init", "--name", "client", "--network", "back", "toolbox", "sleep", "1000");
    await runProgram(lab, "haproxy", "/tools/haproxy/bin/haproxy", "-f", "/settings/haproxy.cfg");
    await runProgram(lab, "nginx", "sh", "-c", nginx);
    const flags = ["--config.file=/settings/prometheus.yml", "--storage.tsdb.path=/tmp/data"];
    await runProgram(lab, "prometheus", "/tools/prometheus/usr/bin/prometheus", ...flags);

    const get = async (url: string) => (await lab.docker(1, "exec", "client", "wget", "-qO-", url)).stdout.trim();
    const untilBalanced = async (balancer: string) => {
      const running = await lab.ok(1, "service", "ps", "-q", "--no-trunc", "-f", "desired-state=running", "app");
      await eventually(`${balancer} sends requests to both tasks, and to no other`, async () => {
        const pages = new Set<string>();
        for (let request = 0; request < 4; request++) pages.add(await get(`http://${balancer}/`));
        return pages.size === 2 && running.split("\n").every((task) => pages.has(task));
      });
    };
    const series = async (query: string): Promise<readonly Series[]> => {
      const text = await get(`http://prometheus:9090/api/v1/query?query=${encodeURIComponent(query)}`);
      return text === "" ? [] : JSON.parse(text).data.result;
    };

    await t.test("HAProxy, nginx and Prometheus find both tasks", async () => {
      await untilBalanced("haproxy");
      await untilBalanced("nginx");
      await eventually("Prometheus reads both", async () => (await series("started")).length === 2);
    });

    await t.test("they follow an update, and Prometheus continues its series", async () => {
      await lab.ok(1, "service", "update", "-q", "--force", "--update-monitor", "1s", "app");
      await untilBalanced("haproxy");
      await untilBalanced("nginx");
      await eventually("both series have changed", async () => (await series("changes(started[1h]) > 0")).length === 2);
      const instances = (await series("count_over_time(up[1h])")).map(({ metric }) => metric.instance);
      assert.deepEqual(instances.sort(), ["app-1.back:8080", "app-2.back:8080"]);
    });
  });
});
