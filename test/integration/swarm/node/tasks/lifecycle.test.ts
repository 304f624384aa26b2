// Tests services' tasks as containers: everything that a service can request, how tasks end, what survives weftd, and
// what is left behind.
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { startHost } from "../../../../../src/clients/lab/mod.ts";
import { command, eventually, type TestLab, withLab } from "../../../../support/lab.ts";

const image = "toolbox:latest";
const sleeper = ["sh", "-c", "trap exit TERM; sleep 1000 & wait"];
const secret = "a-very-secret-word-4711";

interface TaskLine {
  readonly name: string;
  readonly state: string;
  readonly error: string;
  readonly desired: string;
}

async function tasksOf(lab: TestLab, service: string): Promise<readonly TaskLine[]> {
  const format = "{{.Name}}|{{.CurrentState}}|{{.Error}}|{{.DesiredState}}";
  const text = await lab.ok(1, "service", "ps", "--no-trunc", "--format", format, service);
  return text.split("\n").map((line) => {
    const [name = "", state = "", error = "", desired = ""] = line.split("|");
    return { name, state, error, desired };
  });
}

/** Waits until some task of the service is in `state` and returns the newest such. */
function taskIn(lab: TestLab, service: string, state: string): Promise<TaskLine> {
  return eventually(`a task of ${service} is ${state}`, async () => {
    return (await tasksOf(lab, service)).find((task) => task.state.startsWith(state));
  });
}

/**
 * Creates a service. Its tasks get little time to stop, because a process may get the signal before it has a handler
 * for it.
 */
const create = (lab: TestLab, name: string, ...words: readonly string[]) =>
  lab.ok(1, "service", "create", "-d", "--no-resolve-image", "--stop-grace-period", "1s", "--name", name, ...words);

const containersOf = async (lab: TestLab, host: number, service: string, ...words: readonly string[]) =>
  (await lab.ok(host, "ps", "-q", ...words, "--filter", `label=com.docker.swarm.service.name=${service}`))
    .split("\n")
    .filter((id) => id !== "");

async function pipe(lab: TestLab, input: string, ...words: readonly string[]): Promise<void> {
  const docker = ["docker", "-H", `unix://${lab.host(1).socket}`, ...words];
  const result = await command(["sh", "-c", 'printf %s "$0" | "$@"', input, ...docker]);
  assert.equal(result.code, 0, result.output);
}

async function restart(
  lab: TestLab,
  host: number,
  signal: "SIGUSR2" | "SIGKILL",
  environment: Readonly<Record<string, string>> = {},
): Promise<void> {
  const pid = Number(readFileSync(lab.host(host).pidFile, "utf8"));
  process.kill(pid, signal);
  await ended(pid);
  await startHost(lab.host(host), () => {}, { environment });
}

const ended = (pid: number) =>
  eventually("weftd ends", async () => {
    try {
      process.kill(pid, 0);
      return false;
    } catch {
      return true;
    }
  });

test("tasks of services", async (t) => {
  await withLab("wtasks", 1, async (lab) => {
    await lab.ok(1, "swarm", "init", "--advertise-addr", lab.host(1).address);

    await t.test("a container has all that its service requests", async () => {
      await pipe(lab, secret, "secret", "create", "word", "-");
      const template = '{{.Node.Hostname}} {{.Task.Slot}} {{secret "word"}} {{env "A"}}';
      await pipe(lab, template, "config", "create", "--template-driver", "golang", "conf", "-");
      const options = [
        ...["--secret", "source=word,target=word,mode=0400,uid=12,gid=13", "--config", "source=conf,target=/etc/conf"],
        ...["--log-driver", "local", "--log-opt", "max-size=1m"],
        ...["--env", "A=b", "--env", "T={{.Task.Name}}", "--hostname", "{{.Service.Name}}-{{.Task.Slot}}"],
        ...[
          "--label",
          "x=y",
          "--container-label",
          "c=d",
          "--workdir",
          "/tmp",
          "--user",
          "0:0",
          "--init",
          "--read-only",
        ],
        ...["--publish", "mode=host,target=80,published=8088", "--publish", "mode=host,target=81"],
        ...[
          "--mount",
          "type=tmpfs,target=/t,tmpfs-size=1m",
          "--mount",
          "type=volume,source=vol-{{.Task.Slot}},target=/v{{.Task.Slot}},volume-opt=type=tmpfs,volume-opt=device=tmpfs",
        ],
        ...["--limit-memory", "64m", "--limit-cpu", "0.5", "--cap-add", "NET_ADMIN", "--ulimit", "nofile=512:1024"],
        ...[
          "--host",
          "foo:1.2.3.4",
          "--dns",
          "9.9.9.9",
          "--stop-grace-period",
          "3s",
          "--sysctl",
          "net.ipv4.ip_forward=1",
        ],
      ];
      await create(lab, "full", ...options, image, ...sleeper);
      await taskIn(lab, "full", "Running");
      const [id = ""] = await containersOf(lab, 1, "full");
      const inside = (...words: readonly string[]) => lab.ok(1, "exec", id, ...words);
      assert.equal(await inside("cat", "/run/secrets/word"), secret);
      assert.match(await inside("ls", "-ln", "/run/secrets/word"), /^-r--------\s+1 12\s+13 /);
      assert.equal(await inside("cat", "/etc/conf"), `${lab.host(1).hostname} 1 ${secret} b`);
      assert.equal(await inside("hostname"), "full-1");
      assert.match(await inside("env"), /^T=full\.1\.[0-9a-z]{25}$/m);
      assert.match(await inside("cat", "/etc/hosts"), /^1\.2\.3\.4\s+foo$/m);
      const mounted = await inside("cat", "/proc/mounts");
      assert.match(mounted, /^tmpfs \/t tmpfs .*size=1024k/m);
      assert.match(mounted, /^tmpfs \/v1 tmpfs /m, "a volume of the local driver, which nobody named");
      const facts = JSON.parse(await lab.ok(1, "inspect", "-f", "{{json .}}", id));
      assert.equal(facts.HostConfig.Memory, 64 * 1024 * 1024);
      assert.equal(facts.HostConfig.RestartPolicy.Name, "no");
      assert.equal(facts.HostConfig.ReadonlyRootfs, true);
      assert.deepEqual(facts.HostConfig.LogConfig, { Type: "local", Config: { "max-size": "1m" } });
      assert.equal(facts.Config.Labels.c, "d");
      assert.equal(facts.Config.Labels["com.docker.swarm.service.name"], "full");
      assert.deepEqual(Object.keys(facts.NetworkSettings.Networks), ["bridge"]);
      assert.equal(facts.NetworkSettings.Ports["80/tcp"][0].HostPort, "8088");
      const dynamic = facts.NetworkSettings.Ports["81/tcp"][0].HostPort;
      const ports = await lab.ok(1, "service", "ps", "--format", "{{.Ports}}", "full");
      assert.equal(ports, `*:8088->80/tcp,*:${dynamic}->81/tcp`);
    });

    await t.test("the secret is nowhere on the disk, and gone from memory with the run", async () => {
      const { dataRoot, execRoot } = lab.host(1);
      const found = await command([
        "grep",
        "-rlF",
        secret,
        ...["weft", "swarm", "containers"].map((name) => `${dataRoot}/${name}`),
      ]);
      assert.deepEqual([found.code, found.stdout], [1, ""], found.stderr);
      const mounts = () => readFileSync("/proc/mounts", "utf8").split(`${execRoot}/tasks/`).length - 1;
      assert.equal(mounts(), 1);
      await lab.ok(1, "service", "rm", "full");
      await eventually("nothing of it is left", async () => {
        return (await containersOf(lab, 1, "full", "-a")).length === 0 && mounts() === 0;
      });
    });

    await t.test("the reasons why a task did not run are on it", async () => {
      const once = ["--restart-condition", "none"];
      const rows = [
        ["exits", "Failed", /^"?task: non-zero exit \(3\)"?$/, image, "sh", "-c", "exit 3"],
        ["nofile", "Failed", /starting container failed: .*\/nonexistent/, image, "/nonexistent"],
        [
          "nobind",
          "Rejected",
          /bind source path does not exist: \/nope/,
          "--mount",
          "type=bind,source=/nope,target=/x",
          image,
        ],
        ["lamed", "Rejected", /function "sprintf" not defined/, "--hostname", '{{sprintf "x"}}', image],
        ["noimage", "Rejected", /No such image: localhost:1\/none:latest: .*refused/, "localhost:1/none:latest"],
      ] as const;
      const refused = new Set<string>();
      for (const [name, , , ...words] of rows) {
        const result = await lab.docker(
          1,
          "service",
          "create",
          "-d",
          "--no-resolve-image",
          "--name",
          name,
          ...once,
          ...words,
        );
        // Mistakes that can be found without a node may be refused at once.
        if (name !== "lamed") assert.equal(result.code, 0, result.output);
        if (result.code === 0) continue;
        assert.match(result.output, /sprintf/);
        refused.add(name);
      }
      for (const [name, state, why] of rows) {
        if (refused.has(name)) continue;
        assert.match((await taskIn(lab, name, state)).error, why);
        await lab.ok(1, "service", "rm", name);
      }
    });

    await t.test("a task that could not start does so when what it lacked is on its node", async () => {
      const directory = mkdtempSync(join(tmpdir(), "weft-lacks-"));
      try {
        const late = "localhost:1/late:1";
        const mount = `type=bind,source=${directory}/late,target=/late`;
        await create(lab, "lacks", "--mount", mount, late, ...sleeper);
        await lab.ok(1, "run", "-d", "--name", "holder", "-p", "8099:80", image, ...sleeper);
        await create(lab, "barred", "--publish", "mode=host,target=80,published=8099", image, ...sleeper);
        // After the third attempt, the next one is 20 s later. It must not come before the change.
        await eventually("three tries", async () => (await tasksOf(lab, "lacks")).length === 3);
        await eventually("all rejected", async () =>
          (await tasksOf(lab, "lacks")).every(({ state }) => state.startsWith("Rejected")),
        );
        assert.match((await taskIn(lab, "barred", "Failed")).error, /8099 failed: port is already allocated/);
        await lab.ok(1, "tag", image, late);
        mkdirSync(join(directory, "late"));
        await lab.ok(1, "rm", "-f", "holder");
        for (const service of ["lacks", "barred"]) await taskIn(lab, service, "Running");
        const ids = (await lab.ok(1, "service", "ps", "-q", "lacks")).split("\n");
        const messages = await lab.ok(1, "inspect", "-f", "{{.Status.Message}}", ...ids);
        assert.match(messages, /what prevented the start is gone/, "it did not wait for the delay");
        await lab.ok(1, "service", "rm", "lacks", "barred");
      } finally {
        rmSync(directory, { recursive: true });
      }
    });

    await t.test("with a probe it runs when it is healthy, and fails when it is not any more", async () => {
      const health = ["--health-cmd", "test -e /ok", "--health-interval", "200ms", "--health-retries", "2"];
      // The task is unhealthy until the file exists. Failures only count after that.
      const patient = ["--health-start-period", "60s", "--health-start-interval", "200ms"];
      await create(lab, "probed", "--restart-condition", "none", ...health, ...patient, image, ...sleeper);
      await taskIn(lab, "probed", "Starting");
      const [id = ""] = await eventually("its container", async () => {
        const ids = await containersOf(lab, 1, "probed");
        return ids.length > 0 && ids;
      });
      await lab.ok(1, "exec", id, "touch", "/ok");
      await taskIn(lab, "probed", "Running");
      await lab.ok(1, "exec", id, "rm", "/ok");
      assert.match((await taskIn(lab, "probed", "Failed")).error, /unhealthy container/);
      await lab.ok(1, "service", "rm", "probed");
    });

    await t.test("logs: of all tasks, followed, and by task", async () => {
      await create(lab, "talks", "--replicas", "2", image, "sh", "-c", "echo out; echo err >&2; sleep 1000");
      await eventually("both told both", async () => {
        const { stdout, output } = await lab.docker(1, "service", "logs", "--raw", "talks");
        return stdout.split("out").length === 3 && output.split("err").length >= 3;
      });
      const [first = ""] = (await lab.ok(1, "service", "ps", "-q", "talks")).split("\n");
      const tail = await lab.docker(1, "service", "logs", "--raw", "--tail", "1", first);
      assert.equal(tail.output.trim().split("\n").length, 1);
      await lab.ok(1, "service", "rm", "talks");
    });

    await t.test(
      "tasks run on while weftd is restarted or killed, and one that is removed by hand is replaced",
      async () => {
        await lab.ok(1, "network", "create", "-d", "overlay", "cloth");
        await create(lab, "lasts", "--replicas", "2", "--network", "cloth", "--restart-delay", "0s", image, ...sleeper);
        await eventually("both run", async () => {
          return (await tasksOf(lab, "lasts")).filter(({ state }) => state.startsWith("Running")).length === 2;
        });
        const before = (await containersOf(lab, 1, "lasts")).sort();
        const [id = ""] = before;
        for (const signal of ["SIGUSR2", "SIGKILL"] as const) {
          await restart(lab, 1, signal);
          assert.deepEqual((await containersOf(lab, 1, "lasts")).sort(), before, signal);
          await eventually("names are told again", async () => {
            return /10\.0\.1\.\d+.*10\.0\.1\.\d+/s.test(
              (await lab.docker(1, "exec", id, "nslookup", "tasks.lasts")).output,
            );
          });
        }
        await lab.ok(1, "rm", "-f", id);
        assert.match((await taskIn(lab, "lasts", "Failed")).error, /task: non-zero exit \(137\)/);
        await eventually("another one runs", async () => (await containersOf(lab, 1, "lasts")).length === 2);
        await lab.ok(1, "service", "rm", "lasts");
        await eventually("nothing is left", async () => (await containersOf(lab, 1, "lasts", "-a")).length === 0);
      },
    );

    await t.test("weftd dies at every step of a task: it comes up, and goes, all the same", async () => {
      const pid = () => Number(readFileSync(lab.host(1).pidFile, "utf8"));
      const start = (point: string) =>
        startHost(lab.host(1), () => {}, point === "" ? {} : { environment: { WEFT_CRASH_AFTER: point } });
      /** Kills weftd at each of these steps in turn. The next one continues from there. */
      const diesAt = async (first: string, points: readonly string[], act: () => Promise<unknown>) => {
        await restart(lab, 1, "SIGKILL", { WEFT_CRASH_AFTER: first });
        let life = pid();
        await act();
        for (const point of points) {
          await ended(life);
          // This weftd may end before it has answered.
          await start(point).catch(() => {});
          life = pid();
        }
      };
      const words = ["--network", "cloth", "--restart-delay", "0s", image, ...sleeper];
      await diesAt("task.assigned", ["task.created", "task.starting", "task.started", ""], () =>
        create(lab, "crashes", ...words),
      );
      await eventually("one runs", async () => {
        const running = (await tasksOf(lab, "crashes")).filter(({ state }) => state.startsWith("Running"));
        return running.length === 1 && (await containersOf(lab, 1, "crashes")).length === 1;
      });
      await diesAt("task.drained", ["task.removed", ""], () => lab.ok(1, "service", "rm", "crashes"));
      await eventually("nothing is left", async () => {
        return (await containersOf(lab, 1, "crashes", "-a")).length === 0;
      });
    });

    await t.test("a node that leaves takes its tasks' containers along, and nothing else", async () => {
      await lab.ok(1, "run", "-d", "--name", "plain", image, "sleep", "1000");
      await create(lab, "stays", "--replicas", "2", image, ...sleeper);
      await eventually("both run", async () => (await containersOf(lab, 1, "stays")).length === 2);
      await lab.ok(1, "swarm", "leave", "--force");
      assert.equal(await lab.ok(1, "ps", "-a", "--format", "{{.Names}}"), "plain");
    });
  });
});
