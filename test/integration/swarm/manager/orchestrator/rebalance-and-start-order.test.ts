// Tests that a service's tasks are distributed anew on request, without losing a request, and that a service with the
// label for it waits at its start for others to run.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { appImage, formSwarm, loadAppImage } from "../../../../support/app-image.ts";
import { commandPath } from "../../../../support/built-command.ts";
import { command, eventually, type TestLab, withLab } from "../../../../support/lab.ts";
import { underLoad } from "../../../../support/requests.ts";

const published = 8089;

/** nginx answers with its own host name. It finishes open requests when it is told to quit. */
const config = `daemon off; user root; pid /tmp/pid; error_log stderr; events {}
http { access_log off; client_body_temp_path /tmp/b; proxy_temp_path /tmp/p; fastcgi_temp_path /tmp/f; uwsgi_temp_path /tmp/u;
scgi_temp_path /tmp/s; server { listen 80; location / { return 200 $hostname; } } }`;

function rebalance(lab: TestLab, number: number, ...words: readonly string[]) {
  const env = { ...process.env, DOCKER_HOST: `unix://${lab.host(number).socket}` };
  return spawnSync(process.execPath, [commandPath, "rebalance", ...words], { env, encoding: "utf8" });
}

test("services are balanced, and start in order", { timeout: 1_800_000 }, async (t) => {
  await withLab("wbalance", 3, async (lab) => {
    await loadAppImage(lab);
    await formSwarm(lab);
    await lab.ok(1, "node", "update", "--availability", "drain", "host3");
    const options = [
      "-d",
      "--no-resolve-image",
      "--replicas",
      "6",
      "-p",
      `${published}:80`,
      "--stop-signal",
      "SIGQUIT",
    ];
    const health = ["--health-cmd", "curl -sf http://127.0.0.1/", "--health-interval", "500ms"];
    const run = ["sh", "-c", `echo '${config}' >/tmp/c && exec nginx -c /tmp/c`];
    await lab.ok(1, "service", "create", "--name", "web", ...options, ...health, appImage, ...run);
    const count = (name: string) => lab.ok(1, "service", "ls", "--filter", `name=${name}`, "--format", "{{.Replicas}}");
    const running = ["--filter", "desired-state=running", "--format"];
    const spread = async () => {
      const nodes = (await lab.ok(1, "service", "ps", "web", ...running, "{{.Node}}")).split("\n");
      return ["host1", "host2", "host3"].map((host) => nodes.filter((node) => node === host).length).join(" ");
    };
    await eventually("six replicas", async () => (await count("web")) === "6/6");
    await lab.ok(1, "node", "update", "--availability", "active", "host3");

    await t.test("a dry run prints the moves and changes nothing", async () => {
      const { status, stdout, stderr } = rebalance(lab, 1, "--dry-run", "web");
      assert.equal(status, 0, stderr);
      assert.equal(
        stdout.match(/^web\.\d: host[12] -> host3 {2}\(host[12] has 3 of its tasks, host3 has [01]; start-first\)$/gm)
          ?.length,
        2,
        stdout,
      );
      assert.match(stdout, /2 moves needed; nothing was changed/);
      assert.equal(await spread(), "3 3 0");
    });

    await t.test("a worker says who can be asked, and services that are not there are refused", async () => {
      const worker = rebalance(lab, 2, "web");
      assert.equal(worker.status, 1);
      assert.match(worker.stderr, /This node is not a swarm manager/);
      const wrong = rebalance(lab, 1, "web", "nowhere");
      assert.equal(wrong.status, 1);
      assert.match(wrong.stderr, /service nowhere not found/);
      assert.match(rebalance(lab, 1, "--all").stderr, /unknown option "--all"/);
      assert.equal(await spread(), "3 3 0");
    });

    await t.test("tasks move one at a time, and no request is dropped", async (t) => {
      const urls = lab.hosts.map(({ address }) => `http://${address}:${published}/`);
      const outside = `/run/netns/${lab.lab.switchNamespace}`;
      for (const url of urls) {
        await eventually(`the mesh answers at ${url}`, async () => {
          return (await command(["nsenter", `--net=${outside}`, "curl", "-sf", url])).code === 0;
        });
      }
      const report = await underLoad(
        outside,
        urls,
        async (more) => {
          await more(20);
          assert.match(rebalance(lab, 1).stdout, /2 moves started/);
          await eventually("balanced", async () => (await spread()) === "2 2 2" && (await count("web")) === "6/6");
          await more(20);
        },
        1,
      );
      t.diagnostic(`${report.answered} answered, ${report.failed} failed, slowest ${report.slowestMs} ms`);
      assert.equal(report.failed, 0, report.failures.join("\n"));
      assert.ok(report.answered > 20);
      assert.match(rebalance(lab, 1).stdout, /^Nothing to move/);
    });

    await t.test("a service waits at its first start for another to be healthy, and says so", async () => {
      const label = (names: string) => ["--label", `weft.start-after=${names}`];
      const sleeping = ["-d", "--no-resolve-image", appImage, "sleep", "3600"];
      const create = (name: string, ...words: readonly string[]) =>
        lab.ok(1, "service", "create", "--name", name, ...words, ...sleeping);
      // The CLI puts the error in quotes.
      const errorOf = async (name: string) =>
        (await lab.ok(1, "service", "ps", "--no-trunc", "--format", "{{.Error}}", name)).replaceAll('"', "");
      await create("shop", ...label("db"));
      const missing = "waiting for service db to be created and run";
      await eventually("the reason", async () => (await errorOf("shop")) === missing);
      assert.match(await lab.ok(1, "service", "ps", "--format", "{{.CurrentState}}", "shop"), /^Ready/);
      // The task is healthy as soon as the file exists.
      await create("db", "--health-cmd", "test -e /tmp/well", "--health-interval", "500ms", "--health-retries", "100");
      await eventually("the other reason", async () => (await errorOf("shop")) === "waiting for service db to run");
      const container = await eventually("db's container", async () => {
        for (const { number } of lab.hosts) {
          const id = await lab.ok(number, "ps", "-q", "--filter", "label=com.docker.swarm.service.name=db");
          if (id !== "") return { number, id };
        }
        return undefined;
      });
      assert.equal(await count("shop"), "0/1");
      await lab.ok(container.number, "exec", container.id, "touch", "/tmp/well");
      await eventually("the shop opens", async () => (await count("shop")) === "1/1");
      assert.equal(await errorOf("shop"), "");

      const refused = await lab.docker(1, "service", "update", "-d", "--label-add", "weft.start-after=shop", "db");
      assert.notEqual(refused.code, 0);
      assert.match(refused.output, /circular dependency: db -> shop -> db/);
      assert.equal(await lab.ok(1, "service", "inspect", "-f", "{{json .Spec.Labels}}", "db"), "{}");
    });
  });
});
