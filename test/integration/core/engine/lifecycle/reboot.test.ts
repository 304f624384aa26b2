// Tests a host that loses its power and boots again: which containers run afterwards, in which state, and how soon.
import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually, type TestLab, withLab } from "../../../../support/lab.ts";

/** One kind of container: how it is started, and what should become of it. */
interface Kind {
  readonly name: string;
  /** The container's command. By default it answers port 80 with its host name. */
  readonly command?: readonly string[];
  readonly options: readonly string[];
  readonly after: "runs" | "exited";
  /** Whether it is stopped by hand before the power goes. */
  readonly isStopped?: boolean;
}

const fixed = "10.77.0.50";

const kinds: readonly Kind[] = [
  { name: "no-bridge", options: ["--restart", "no"], after: "exited" },
  { name: "no-own", options: ["--restart", "no", "--network", "own", "-v", "named:/data"], after: "exited" },
  { name: "always-bridge", options: ["--restart", "always", "-p", "8081:80", "-v", "/data"], after: "runs" },
  {
    name: "always-own",
    options: ["--restart", "always", "--network", "own", "--ip", fixed, "--ipc", "shareable", "-v", "named:/data"],
    after: "runs",
  },
  {
    name: "always-host",
    command: ["sleep", "1000"],
    options: ["--restart", "always", "--network", "host", "-v", "/etc:/data:ro"],
    after: "runs",
  },
  { name: "always-none", options: ["--restart", "always", "--network", "none", "--tmpfs", "/data"], after: "runs" },
  {
    name: "always-joined",
    command: ["sleep", "1000"],
    options: [
      ...["--restart", "always", "--network", "container:always-own", "--ipc", "container:always-own"],
      ...["--mount", "type=volume,src=named,dst=/data,volume-subpath=part"],
    ],
    after: "runs",
  },
  {
    name: "always-overlay",
    options: ["--restart", "always", "--network", "cloth", "-v", "mounted:/data"],
    after: "runs",
  },
  { name: "always-stopped", options: ["--restart", "always", "--network", "own"], after: "runs", isStopped: true },
  {
    name: "unless-stopped",
    options: ["--restart", "unless-stopped", "--network", "own", "-p", "8082:80", "--volumes-from", "always-own"],
    after: "runs",
  },
  {
    name: "unless-was",
    options: ["--restart", "unless-stopped", "-v", "named:/data"],
    after: "exited",
    isStopped: true,
  },
  { name: "on-failure", options: ["--restart", "on-failure:3", "-v", "mounted:/data"], after: "runs" },
];

const serves = ["sh", "-c", "echo started; exec nc -ll -p 80 -e hostname"];

interface Seen {
  readonly name: string;
  readonly state: string;
  readonly addresses: string;
  readonly ports: string;
}

async function look(lab: TestLab, host: number): Promise<readonly Seen[]> {
  const networks = "{{range .NetworkSettings.Networks}}{{.IPAddress}} {{end}}";
  const ports = "{{range $port, $bound := .NetworkSettings.Ports}}{{range $bound}}{{.HostPort}} {{end}}{{end}}";
  const format = `{{.Name}}|{{.State.Status}}|${networks}|${ports}`;
  const text = await lab.ok(host, "inspect", "-f", format, ...kinds.map(({ name }) => name));
  return text.split("\n").map((line) => {
    const [name = "", state = "", addresses = "", bound = ""] = line.split("|");
    return { name: name.slice(1), state, addresses: addresses.trim(), ports: bound.trim() };
  });
}

/** The ids of services' containers that run on a host. */
async function tasksOn(lab: TestLab, host: number): Promise<readonly string[]> {
  const text = await lab.ok(host, "ps", "-q", "--no-trunc", "--filter", "label=com.docker.swarm.task");
  return text.split("\n").filter((line) => line !== "");
}

/** The answer on a port of a host, as the other host gets it. */
async function answerOf(lab: TestLab, host: number, port: number): Promise<string> {
  const { stdout } = await lab.inHost(3 - host, "busybox", "nc", "-w", "3", lab.host(host).address, String(port));
  return stdout.trim();
}

async function prepare(lab: TestLab, host: number): Promise<void> {
  await lab.ok(host, "network", "create", "--subnet", "10.77.0.0/24", "own");
  await lab.ok(host, "volume", "create", "-o", "type=tmpfs", "-o", "device=tmpfs", "mounted");
  const fill = "mkdir /data/part; echo kept >/data/part/file";
  await lab.ok(host, "run", "--rm", "-v", "named:/data", "toolbox", "sh", "-c", fill);
  for (const { name, options, command = serves, isStopped } of kinds) {
    const hostname = command === serves ? ["--hostname", name] : [];
    await lab.ok(host, "run", "-d", "--name", name, ...hostname, ...options, "toolbox", ...command);
    if (isStopped === true) await lab.ok(host, "stop", "-t", "0", name);
  }
  await lab.ok(host, "run", "-d", "--rm", "--name", "fleeting", "toolbox", "sleep", "1000");
}

test("a host boots again after a power cut", async (t) => {
  await withLab("wreboot", 2, async (lab) => {
    await lab.ok(1, "swarm", "init", "--advertise-addr", lab.host(1).address);
    const token = await lab.ok(1, "swarm", "join-token", "-q", "worker");
    await lab.ok(2, "swarm", "join", "--token", token, `${lab.host(1).address}:2377`);
    await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "cloth");
    await lab.ok(1, "secret", "create", "word", "/etc/hostname");
    const create = ["service", "create", "-d", "--no-resolve-image", "--stop-grace-period", "1s", "--secret", "word"];
    const mode = ["--mode", "global", "--network", "cloth", "--publish", "mode=host,published=8080,target=80"];
    await lab.ok(1, ...create, "--name", "web", ...mode, "--hostname", "web", "toolbox", ...serves);
    for (const host of [1, 2]) {
      await prepare(lab, host);
      await eventually("the service's task runs", async () => (await tasksOn(lab, host)).length === 1);
    }

    for (const host of [2, 1]) {
      const what = host === 1 ? "the manager" : "a worker";
      let start = 0;
      const seconds = () => ((performance.now() - start) / 1000).toFixed(1);

      await t.test(`${what}: what has a restart policy runs again, the rest has ended`, async (part) => {
        const before = await look(lab, host);
        await lab.powerOff(host);
        start = performance.now();
        await lab.powerOn(host);
        part.diagnostic(`weftd answers after ${seconds()} s`);
        const expected = kinds.map(({ name, after }) => `${name} ${after === "runs" ? "running" : "exited"}`);
        let after: readonly Seen[] = [];
        await eventually("all that is to run runs", async () => {
          after = await look(lab, host);
          return after.every(({ name, state }) => expected.includes(`${name} ${state}`));
        }).catch(() => {});
        part.diagnostic(`the last of them runs after ${seconds()} s`);
        for (const [at, { name, state, addresses, ports }] of after.entries())
          part.diagnostic(
            `${name}: ${before[at]?.state} -> ${state}, addresses ${addresses || "-"}, ports ${ports || "-"}`,
          );
        assert.deepEqual(
          after.map(({ name, state }) => `${name} ${state}`),
          expected,
        );
        assert.deepEqual(
          after.map(({ ports }) => ports),
          before.map(({ state, ports }, at) => (state === after[at]?.state ? ports : "")),
        );
        assert.equal(after.find(({ name }) => name === "always-own")?.addresses, fixed);
      });

      await t.test(`${what}: with their ports, volumes and networks`, async () => {
        assert.equal(await answerOf(lab, host, 8081), "always-bridge");
        assert.equal(await answerOf(lab, host, 8082), "unless-stopped");
        assert.equal(await lab.ok(host, "exec", "always-own", "cat", "/data/part/file"), "kept");
        assert.equal(await lab.ok(host, "exec", "always-joined", "cat", "/data/file"), "kept");
        assert.equal(await lab.ok(host, "exec", "always-joined", "nc", "-w", "3", fixed, "80"), "always-own");
        assert.equal(await lab.ok(host, "exec", "always-stopped", "nc", "-w", "3", "always-own", "80"), "always-own");
        assert.match(await lab.ok(host, "exec", "always-overlay", "nslookup", "tasks.web"), /Address: 10\./);
        assert.match(await lab.ok(host, "logs", "always-own"), /^started\nstarted$/);
      });

      await t.test(`${what}: its service's task is back, once`, async (part) => {
        const [task] = await eventually("one task runs, and answers", async () => {
          const found = await tasksOn(lab, host);
          return found.length === 1 && (await answerOf(lab, host, 8080)) === "web" && found;
        });
        part.diagnostic(`after ${seconds()} s`);
        assert.notEqual(await lab.ok(host, "exec", task as string, "cat", "/run/secrets/word"), "");
        const rows = await lab.ok(1, "service", "ps", "web", "-f", "desired-state=running", "--format", "{{.Node}}");
        assert.deepEqual(rows.split("\n").sort(), ["host1", "host2"]);
        const over = await lab.ok(
          1,
          "service",
          "ps",
          "web",
          "-q",
          "-f",
          "desired-state=shutdown",
          "-f",
          `node=host${host}`,
        );
        const reported = await lab.ok(1, "inspect", "-f", "{{.Status.Message}}", ...over.split("\n"));
        assert.match(reported, /^ended with its host$/m);
      });

      await t.test(`${what}: and all of them obey`, async () => {
        assert.match((await lab.docker(host, "inspect", "fleeting")).stderr, /no such object/i, "--rm");
        await lab.ok(host, "stop", "-t", "0", "always-bridge");
        await lab.ok(host, "start", "no-own");
        await lab.ok(host, "rm", "-f", ...kinds.map(({ name }) => name));
        await lab.ok(host, "volume", "rm", "named", "mounted");
      });
    }
  });
});
