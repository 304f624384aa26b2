// Tests unchanged programs that use Docker engines: docker-compose and the Python library of Debian, dockerode and
// Testcontainers of npm.
import assert from "node:assert/strict";
import { cp, mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { command, eventually, type TestLab } from "../../../support/lab.ts";
import { withSharedLab } from "../../../support/shared-lab.ts";

const home = fileURLToPath(new URL("../../../..", import.meta.url));
const clients = `${home}test/clients`;

/**
 * Runs a client program in the host's network namespace, where published ports are on localhost. Returns its JSON
 * output.
 */
async function run(lab: TestLab, ...words: readonly string[]): Promise<Record<string, unknown>> {
  const host = lab.host(1);
  const result = await command([
    "nsenter",
    `--net=/run/netns/${host.namespace}`,
    "env",
    `DOCKER_HOST=unix://${host.socket}`,
    `NODE_PATH=${home}.weft/tools/clients/node_modules`,
    "TESTCONTAINERS_RYUK_DISABLED=true",
    ...words,
  ]);
  assert.equal(result.code, 0, result.output);
  return JSON.parse(result.stdout) as Record<string, unknown>;
}

test("real clients", async (t) => {
  await withSharedLab("host", async (lab) => {
    await t.test("dockerode: containers, networks, exec, stats, logs and events", async () => {
      const seen = await run(lab, process.execPath, `${clients}/dockerode.cjs`);
      assert.equal(seen["running"], true);
      assert.ok((seen["aliases"] as readonly string[]).includes("node-alias"));
      assert.deepEqual(seen["members"], ["dockerode-one"]);
      assert.equal(seen["exec"], "through the stream\n");
      assert.equal(seen["execCode"], 7);
      assert.match(String(seen["tty"]), /^\/dev\/pts\/\d+$/);
      assert.equal(seen["processes"], 1);
      assert.equal(seen["waited"], 137);
      assert.deepEqual(seen["logs"], { stdout: "to-stdout\n", stderr: "to-stderr\n" });
      assert.equal(seen["missing"], "404 no such container No such container: dockerode-one");
      const lives = (seen["events"] as readonly string[]).filter((action) => !action.startsWith("exec_"));
      assert.deepEqual(lives, ["create", "start", "kill", "die", "destroy"]);
    });

    await t.test("dockerode: 125 builds, each with a session that it ends at once", async () => {
      const seen = await run(lab, process.execPath, `${clients}/dockerode-builds.cjs`, "125");
      assert.deepEqual(seen, { built: 125, failures: [] });
      await lab.ok(1, "rmi", "dockerode-built");
    });

    await t.test("the Python library: networks, volumes, limits, exec, archive, pause and events", async () => {
      const seen = await run(lab, "/usr/bin/python3", `${clients}/python-docker.py`);
      assert.equal(seen["status"], "running");
      assert.equal(seen["address"], "172.31.90.200");
      assert.equal(seen["port"], true);
      assert.deepEqual(seen["exec"], [0, "512\npythonhost\npython\n", ""]);
      assert.equal(seen["stream"], "1\n2\n3\n");
      assert.equal(seen["logs"], "started\n");
      assert.deepEqual(seen["top"], ["httpd -f -p 80 -h /data"]);
      assert.deepEqual(seen["members"], ["python-one"]);
      assert.equal(seen["paused"], "paused");
      assert.deepEqual(seen["archive"], ["index.html", 7, true]);
      assert.equal(seen["exit"], 137);
      assert.match(String(seen["missing"]), /^No such container: python-one$/);
      assert.equal(seen["destroyed"], true);
      assert.equal(seen["one-shot"], "hello\n");
      assert.deepEqual(seen["old-members"], ["python-old"]);
      assert.equal(seen["old-port"], true);
      assert.deepEqual(seen["old-names"], ["/python-old"]);
      assert.deepEqual(seen["old-networks"], [["python-net"]]);
      assert.deepEqual(seen["old-images"], [1, 0]);
      const actions = seen["events"] as readonly string[];
      for (const action of ["create", "start", "pause", "unpause", "die", "stop", "destroy"]) {
        assert.ok(actions.includes(action), `no event ${action} in ${actions.join(", ")}`);
      }
    });

    await t.test("Testcontainers: a mapped port, an alias, a copied file, a restart", async () => {
      const seen = await run(lab, process.execPath, `${clients}/testcontainers.cjs`);
      assert.deepEqual(seen, {
        page: "mapped\n",
        copied: "copied in\n",
        alias: "mapped\n",
        again: "mapped\n",
      });
      assert.equal(await lab.ok(1, "ps", "-aq"), "");
    });

    await t.test(
      "docker-compose 1.29: several services, networks, aliases, fixed addresses, links and volumes",
      async () => {
        const project = await mkdtemp(join(tmpdir(), "weft-compose-"));
        try {
          await cp(`${clients}/compose.yml`, `${project}/docker-compose.yml`);
          await mkdir(`${project}/seed`);
          await writeFile(`${project}/seed/word`, "composed");
          await compose(lab, project);
        } finally {
          await rm(project, { recursive: true });
        }
      },
    );
  });
});

async function compose(lab: TestLab, project: string): Promise<void> {
  const compose = async (...words: readonly string[]) => {
    const host = `unix://${lab.host(1).socket}`;
    const args = ["docker-compose", "--no-ansi", "-H", host, "-p", "app", "-f", `${project}/docker-compose.yml`];
    const result = await command([...args, ...words]);
    assert.equal(result.code, 0, `${words.join(" ")}: ${result.output}`);
    return words[0] === "up" ? result.output : result.stdout;
  };
  await compose("up", "-d");
  assert.equal((await compose("ps", "-q")).trim().split("\n").length, 4);
  const inside = async (service: string, script: string) =>
    (await compose("exec", "-T", service, "sh", "-c", script)).trim();
  const fetched = "until curl -sf http://api:8080/; do sleep 0.1; done";
  for (const name of ["api", "interface", "linked"]) {
    assert.equal(await inside("reader", fetched.replace("api", name)), "composed");
  }
  assert.match(await inside("reader", "nslookup api 127.0.0.11"), /172\.31\.91\.20/);
  assert.match(await inside("reader", "nslookup web-inside 127.0.0.11"), /172\.31\.91\./);
  assert.match(await inside("reader", "cat /etc/hosts"), /192\.0\.2\.7\s+elsewhere/);
  assert.equal(
    await inside("reader", "cat /site/index.html; touch /site/x 2>/dev/null || echo read-only"),
    "composedread-only",
  );
  assert.equal(await inside("alone", "ls /sys/class/net; touch /x 2>/dev/null || echo read-only"), "lo\nread-only");
  const page = await lab.inHost(1, "curl", "-s", "--retry", "20", "--retry-all-errors", "http://127.0.0.1:18080/");
  assert.equal(page.stdout, "composed");
  const healthy = ["ps", "-q", "--filter", "health=healthy", "--filter", "label=tier=inner"];
  await eventually("it is healthy", async () => (await lab.ok(1, ...healthy)) !== "");

  assert.match(await compose("up", "-d"), /up-to-date/);
  await compose("up", "-d", "--scale", "reader=2", "--no-recreate");
  assert.equal((await compose("ps", "-q", "reader")).trim().split("\n").length, 2);
  await compose("restart", "-t", "0", "api");
  assert.equal(await inside("reader", fetched), "composed");
  assert.match(await compose("logs", "--no-color", "api"), /api_1/);
  await compose("down", "-v", "-t", "0");
  assert.equal(await lab.ok(1, "ps", "-aq"), "");
  assert.equal(await lab.ok(1, "volume", "ls", "-q"), "");
  assert.doesNotMatch(await lab.ok(1, "network", "ls", "--format", "{{.Name}}"), /app_/);
}
