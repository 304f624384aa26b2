// Tests `docker service logs` between engines: our manager reads the logs of a real dockerd's tasks, and dockerd's
// manager those of ours.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { readdir, readFile, readlink } from "node:fs/promises";
import { type TestContext, test } from "node:test";
import { fileURLToPath } from "node:url";
import { plugIn, withDockerd } from "../../../support/dockerd.ts";
import { eventually, type Result, type TestLab, withLab } from "../../../support/lab.ts";

const dockerd28 = fileURLToPath(new URL("../../../../.weft/tools/docker-28/usr/sbin/dockerd", import.meta.url));
const skip = existsSync(dockerd28) ? false : "no dockerd 28 in .weft/tools";
/** An image from a registry that refuses at once: dockerd asks each time, and waits long for a silent one. */
const image = "localhost:1/toolbox:latest";
/** A script that first writes a line to each output, and then everything that it is told. */
const parrot = "mkfifo /say; echo first; echo wrong >&2; exec 3<>/say; while read -r line <&3; do echo $line; done";

interface Engine {
  readonly hostname: string;
  readonly address: string;
  readonly socket: string;
  readonly pidFile: string;
  docker(...args: readonly string[]): Promise<Result>;
  ok(...args: readonly string[]): Promise<string>;
}

/** A reader that runs until it is interrupted. */
interface Follower extends Disposable {
  readonly lines: readonly string[];
  /** Interrupts the reader like Ctrl-C. @returns how long it took to end. */
  interrupt(): Promise<number>;
}

/**
 * Follows logs with these words after `service logs -f`. Lines of standard output begin with `out `, those of standard
 * error with `err `.
 */
function follow({ socket }: Engine, ...words: readonly string[]): Follower {
  const child = spawn("docker", ["-H", `unix://${socket}`, "service", "logs", "-f", ...words], {
    stdio: ["ignore", "pipe", "pipe"],
  });
  const ended = new Promise<void>((resolve) => child.on("close", () => resolve()));
  const lines: string[] = [];
  for (const [name, stream] of [
    ["out", child.stdout],
    ["err", child.stderr],
  ] as const) {
    let rest = "";
    stream.on("data", (chunk: Buffer) => {
      const parts = (rest + String(chunk)).split("\n");
      rest = parts.pop() ?? "";
      lines.push(...parts.map((line) => `${name} ${line}`));
    });
  }
  return {
    lines,
    async interrupt() {
      assert.equal(child.exitCode ?? child.signalCode, null, `it has ended: ${lines.join("\n")}`);
      const beganMs = performance.now();
      child.kill("SIGINT");
      await ended;
      return performance.now() - beganMs;
    },
    [Symbol.dispose]() {
      child.kill("SIGKILL");
    },
  };
}

const sorted = (lines: readonly string[]) => [...lines].sort((a, b) => a.localeCompare(b));
const linesOf = (output: string) => sorted(output.split("\n").filter((line) => line !== ""));

/** The files, sockets and so on that a daemon has open. */
async function openFiles({ pidFile }: Engine): Promise<readonly string[]> {
  const directory = `/proc/${(await readFile(pidFile, "utf8")).trim()}/fd`;
  const links = (await readdir(directory)).map((fd) => readlink(`${directory}/${fd}`).catch(() => "gone"));
  return Promise.all(links);
}

const logReaders = async (engine: Engine) => (await openFiles(engine)).filter((path) => /-json\.log/.test(path)).length;

/** Counts a daemon's TCP and Unix sockets on its host. The sockets of link probes are in an overlay's namespace. */
async function sockets(engine: Engine): Promise<number> {
  const pid = (await readFile(engine.pidFile, "utf8")).trim();
  const inodeColumns = { tcp: 9, tcp6: 9, unix: 6 };

  const onHost = new Set<string>();
  for (const [table, column] of Object.entries(inodeColumns)) {
    const rows = (await readFile(`/proc/${pid}/net/${table}`, "utf8")).split("\n");
    for (const row of rows) onHost.add(`socket:[${row.trim().split(/\s+/)[column]}]`);
  }

  const count = (await openFiles(engine)).filter((path) => onHost.has(path)).length;
  assert.ok(count > 0, "the daemon has at least the socket of its API");
  return count;
}

const runs = (manager: Engine, service: string, count: number) =>
  eventually(`${count} of ${service} run`, async () => {
    const shown = await manager.ok("service", "ls", "--filter", `name=${service}`, "--format", "{{.Replicas}}");
    return shown === `${count}/${count}`;
  });

/** The container of a slot of the service on that engine. */
async function containerOf(worker: Engine, service: string, slot: number): Promise<string> {
  const labels = [`com.docker.swarm.service.name=${service}`].map((label) => `label=${label}`);
  const rows = await worker.ok("ps", "--filter", labels[0] as string, "--format", "{{.ID}} {{.Names}}");
  const row = rows.split("\n").find((text) => text.includes(` ${service}.${slot}.`));
  assert.ok(row !== undefined, `slot ${slot} among ${rows}`);
  return row.split(" ")[0] as string;
}

const say = async (worker: Engine, slot: number, word: string) =>
  worker.ok("exec", await containerOf(worker, "talk", slot), "sh", "-c", `echo ${word} >/say`);

interface Pair {
  readonly manager: Engine;
  readonly worker: Engine;
  /** The manager shows these lines of two tasks that are still starting. */
  readonly whileStarting: string;
}

async function readLogs(t: TestContext, { manager, worker, whileStarting }: Pair): Promise<void> {
  await manager.ok("swarm", "init", "--advertise-addr", manager.address);
  const token = await manager.ok("swarm", "join-token", "-q", "worker");
  await worker.ok("swarm", "join", "--token", token, `${manager.address}:2377`);
  const self = await manager.ok("info", "-f", "{{.Swarm.NodeID}}");
  await manager.ok("node", "update", "--availability", "drain", self);
  const options = ["-d", "-q", "--no-resolve-image", "--stop-signal", "KILL", "--replicas", "2"];
  await manager.ok("service", "create", ...options, "--name", "talk", image, "sh", "-c", parrot);
  await runs(manager, "talk", 2);

  await t.test("lines that are there come with their task and node, each on its own stream, and it ends", async () => {
    const { code, stdout, stderr } = await eventually("all lines", async () => {
      const result = await manager.docker("service", "logs", "talk");
      return result.output.split("\n").length === 5 && result;
    });
    assert.equal(code, 0);
    const withoutIds = (text: string) => linesOf(text.replace(/(talk\.\d)\.[0-9a-z]{12}@/g, "$1.<task>@"));
    const said = (word: string) => [1, 2].map((slot) => `talk.${slot}.<task>@${worker.hostname}    | ${word}`);
    assert.deepEqual(withoutIds(stdout), said("first"));
    assert.deepEqual(withoutIds(stderr), said("wrong"));
  });

  await t.test("of one task, only the last, with times and details, since a time", async () => {
    await say(worker, 2, "second");
    const task = await manager.ok("service", "ps", "-q", "--no-trunc", "--filter", "name=talk.2", "talk");
    await eventually("the line", async () => {
      return (await manager.ok("service", "logs", "--raw", task)) === "first\nsecond";
    });
    assert.deepEqual(linesOf(await manager.ok("service", "logs", "--raw", "--tail", "1", task)), ["second"]);
    const stamped = await manager.ok("service", "logs", "--raw", "--timestamps", "--tail", "1", task);
    const [time = "", word] = stamped.split(" ");
    assert.match(time, /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9}Z$/);
    assert.equal(word, "second");
    assert.equal(await manager.ok("service", "logs", "--raw", "--since", time, "talk"), "second");
    const details = await manager.ok("service", "logs", "--raw", "--details", "--tail", "1", task);
    assert.match(details, new RegExp(`com\\.docker\\.swarm\\.task\\.id=${task}`));
  });

  await t.test(
    "followed: what is there, what comes, a task that comes; Ctrl-C ends it and nothing is left",
    async () => {
      const before = { readers: await logReaders(worker), sockets: await sockets(manager) };
      using follower = follow(manager, "--raw", "talk");
      using latest = follow(manager, "--raw", "--tail", "0", "talk");
      const there = ["err wrong", "err wrong", "out first", "out first", "out second"];
      await eventually("what is there", async () => follower.lines.length === there.length);
      assert.deepEqual(sorted(follower.lines), there);
      for (const [slot, word] of [
        [1, "third"],
        [2, "fourth"],
        [1, "fifth"],
      ] as const) {
        await say(worker, slot, word);
        await eventually(word, async () => [follower, latest].every(({ lines }) => lines.includes(`out ${word}`)));
      }
      assert.deepEqual(latest.lines, ["out third", "out fourth", "out fifth"]);
      assert.ok((await logReaders(worker)) > before.readers, "they are read at the worker");
      await manager.ok("service", "scale", "-d", "talk=3");
      await runs(manager, "talk", 3);
      await eventually("the lines of the third task", async () => follower.lines.length === there.length + 5);
      assert.deepEqual(sorted(follower.lines.slice(-2)), ["err wrong", "out first"]);
      await say(worker, 3, "sixth");
      await eventually("its next", async () => follower.lines.at(-1) === "out sixth");
      for (const { interrupt } of [follower, latest]) {
        const tookMs = await interrupt();
        assert.ok(tookMs < 30_000, `it ended after ${tookMs} ms`);
      }
      await manager.ok("service", "scale", "-d", "talk=2");
      await eventually("nobody reads at the worker", async () => (await logReaders(worker)) <= before.readers);
      await eventually("no connection is left", async () => (await sockets(manager)) <= before.sockets);
    },
  );

  await t.test("followed on when the service goes, until Ctrl-C", async () => {
    using follower = follow(manager, "--raw", "--tail", "0", "talk");
    await eventually("it listens", async () => {
      await say(worker, 1, "heard");
      return follower.lines.includes("out heard");
    });
    await say(worker, 2, "last");
    await eventually("last", async () => follower.lines.includes("out last"));
    await manager.ok("service", "rm", "talk");
    await eventually("its containers are gone", async () => (await worker.ok("ps", "-aq")) === "");
    assert.ok((await follower.interrupt()) < 5000);
    assert.deepEqual(
      follower.lines.filter((line) => line !== "out heard"),
      ["out last"],
    );
  });

  await t.test("of a task that waits for its health check", async () => {
    const check = ["--health-cmd", "false", "--health-start-period", "1h"];
    await manager.ok("service", "create", ...options, ...check, "--name", "slow", image, "sh", "-c", parrot);
    await eventually("both tasks are starting and have written", async () => {
      const states = await manager.ok("service", "ps", "--format", "{{.CurrentState}}", "slow");
      const containers = linesOf(await worker.ok("ps", "-q"));
      const logs = await Promise.all(containers.map((id) => worker.ok("logs", id)));
      return states.match(/^Starting/gm)?.length === 2 && logs.join() === "first,first";
    });
    assert.equal(await manager.ok("service", "logs", "--raw", "slow"), whileStarting);
    await manager.ok("service", "rm", "slow");
  });
  await worker.ok("swarm", "leave");
  await manager.ok("swarm", "leave", "--force");
}

function ours(lab: TestLab): Engine {
  const docker = (...args: readonly string[]) => lab.docker(1, ...args);
  return { ...lab.host(1), docker, ok: (...args) => lab.ok(1, ...args) };
}

test("service logs between a real dockerd and us", { skip, timeout: 1_800_000 }, async (t) => {
  const name = "hqlogdk";
  await withLab("hqlog", 1, async (lab) => {
    await withDockerd({ name, version: "28" }, async (dockerd) => {
      const address = await plugIn(lab, dockerd);
      const pidFile = dockerd.socket.replace(/sock$/, "pid");
      const theirs: Engine = { ...dockerd, hostname: name, address, pidFile };
      for (const { ok } of [ours(lab), theirs]) await ok("tag", "toolbox:latest", image);
      await t.test("we manage, dockerd runs", (inner) =>
        readLogs(inner, { manager: ours(lab), worker: theirs, whileStarting: "first\nfirst" }),
      );
      await t.test("dockerd manages, we run", (inner) =>
        readLogs(inner, { manager: theirs, worker: ours(lab), whileStarting: "" }),
      );
    });
  });
});
