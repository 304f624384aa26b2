// Tests a service's ports: published ones change under load, and while tasks of both versions run, the ports of both
// answer. DNS tells the ports by name.
import assert from "node:assert/strict";
import { test } from "node:test";
import { appImage, formSwarm, loadAppImage } from "../../../../support/app-image.ts";
import { command, eventually, type TestLab, withLab } from "../../../../support/lab.ts";
import { type RequestReport, underLoad } from "../../../../support/requests.ts";

/** nginx finishes open requests when it is told to quit. */
const config = `daemon off; user root; pid /tmp/pid; error_log stderr; events {}
http { access_log off; client_body_temp_path /tmp/b; proxy_temp_path /tmp/p; fastcgi_temp_path /tmp/f; uwsgi_temp_path /tmp/u;
scgi_temp_path /tmp/s; server { listen 80; location / { return 200 $hostname; } } }`;

test("a service's ports", { skip: process.getuid?.() === 0 ? false : "needs root" }, async (t) => {
  await withLab("wmeshports", 2, async (lab) => {
    await loadAppImage(lab);
    await formSwarm(lab);
    await t.test("one answers as long as a task has it, whatever others of the service have", () => changePorts(lab));
    await lab.ok(1, "service", "rm", "web");
    await t.test("SRV queries tell where tasks listen, by a port's name and number", () => askForPorts(lab));
  });
});

async function changePorts(lab: TestLab): Promise<void> {
  const outside = `/run/netns/${lab.lab.switchNamespace}`;
  const urls = (port: number) => lab.hosts.map(({ address }) => `http://${address}:${port}/`);
  const ask = (url: string) => command(["nsenter", `--net=${outside}`, "curl", "-s", "-m", "3", url]);
  const answering = async (port: number) => {
    for (const url of urls(port)) await eventually(`${url} answers`, async () => (await ask(url)).code === 0);
  };
  const assertNoneFailed = ({ answered, failed, failures, bodies }: RequestReport, tasks: number) => {
    assert.equal(failed, 0, failures.join("\n"));
    assert.ok(answered > 20, "there was load");
    assert.equal(Object.keys(bodies).length, tasks, "who answered");
  };

  // The update stops half-way for as long as the test checks it.
  const update = ["--update-parallelism", "2", "--update-delay", "1h", "--update-monitor", "100ms"];
  // Without a health check, a task gets requests as soon as it runs, a moment before nginx listens.
  const health = [
    "--health-cmd",
    "curl -sf http://127.0.0.1/",
    "--health-start-period",
    "1h",
    "--health-start-interval",
    "500ms",
  ];
  const options = ["--replicas", "4", "-p", "8080:80", "--stop-signal", "SIGQUIT", ...update, ...health];
  const run = ["sh", "-c", `echo '${config}' >/tmp/c && exec nginx -c /tmp/c`];
  await lab.ok(1, "service", "create", "-d", "--name", "web", ...options, appImage, ...run);
  await eventually("four replicas", async () => {
    return (await lab.ok(1, "service", "ls", "--format", "{{.Replicas}}")) === "4/4";
  });
  await answering(8080);

  let added: RequestReport | undefined;
  const kept = await underLoad(outside, urls(8080), async () => {
    await lab.ok(1, "service", "update", "-d", "--publish-rm", "8080:80", "--publish-add", "9090:80", "web");
    await eventually("both new tasks answer", async () => {
      const seen = new Set<string>();
      for (const url of [...urls(9090), ...urls(9090)]) seen.add((await ask(url)).stdout);
      return seen.size === 2 && !seen.has("");
    });
    await answering(9090);
    added = await underLoad(outside, urls(9090), (more) => more(200), 4);
  });
  assert.ok(added !== undefined);
  assertNoneFailed(kept, 4);
  assertNoneFailed(added, 2);

  const finished = await underLoad(outside, urls(9090), async () => {
    await lab.ok(1, "service", "update", "-d", "--update-delay", "0s", "web");
    for (const url of urls(8080)) await eventually(`${url} refuses`, async () => (await ask(url)).code === 7);
    await eventually("all are new", async () => {
      const state = await lab.ok(1, "service", "inspect", "-f", "{{.UpdateStatus.State}}", "web");
      return state === "completed";
    });
  });
  assertNoneFailed(finished, 4);
}

/** Requests ports with dig, from a container on another host than the tasks. */
async function askForPorts(lab: TestLab): Promise<void> {
  await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "front");
  const create = (...options: readonly string[]) =>
    lab.ok(1, "service", "create", "-d", "--network", "front", "--constraint", "node.hostname==host2", ...options);
  const run = ["toolbox", "sleep", "1000"];
  await create("--name", "web", "--replicas", "2", "-p", "8080:80", "--label", "weft.port.http=80", ...run);
  await create("--name", "db", "--endpoint-mode", "dnsrr", "--label", "weft.port.sql=5432", ...run);
  await lab.ok(1, "run", "-d", "--name", "client", "--network", "front", "toolbox", "sleep", "1000");
  const pid = await lab.ok(1, "inspect", "-f", "{{.State.Pid}}", "client");
  const dig = async (...question: readonly string[]) => {
    const words = ["nsenter", `--net=/proc/${pid}/ns/net`, "dig", "@127.0.0.11", "+noall", ...question];
    const { stdout } = await command(words);
    return stdout.split("\n").filter((line) => line !== "");
  };
  /** The port and address of each task. The address is from the answer's additional section. */
  const listening = async (name: string) => {
    const lines = (await dig("+answer", "+additional", "SRV", name)).map((line) => line.split(/\s+/));
    const addresses = new Map(lines.filter(([, , , type]) => type === "A").map(([of, , , , ip]) => [of, ip]));
    const targets = lines.filter(([, , , type]) => type === "SRV");
    return targets.map(([, , , , , , port, target = ""]) => ({ port, target, address: addresses.get(target) }));
  };

  const tasks = await eventually("both tasks are told of", async () => {
    const found = await listening("_http._tcp.web");
    return found.length === 2 && found;
  });
  for (const { port, target, address } of tasks) {
    assert.equal(port, "80");
    assert.match(target, /^web\.[12]\.[a-z0-9]+\.front\.$/);
    assert.match((await dig("+answer", "A", target)).join(), new RegExp(`\\sA\\s+${address}$`), "the target resolves");
  }
  const ports = async (name: string) => (await listening(name)).map(({ port }) => port);
  assert.deepEqual(await ports("_8080._tcp.web"), ["80", "80"], "by the published port");
  await eventually("the other service is told of", async () => (await ports("_sql._tcp.db"))[0] === "5432");
  assert.deepEqual(await ports("_6379._tcp.db.front"), ["6379"]);
  assert.deepEqual(await ports("_http._tcp.db"), []);
}
