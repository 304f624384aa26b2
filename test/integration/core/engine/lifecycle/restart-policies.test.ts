// Tests restart policies by the docker CLI: which containers are started again, how often, who can end them, and what a
// kill of weftd changes.
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { startHost } from "../../../../../src/clients/lab/mod.ts";
import { assertRefused } from "../../../../support/edge.ts";
import { command, eventually, type TestLab, withLab } from "../../../../support/lab.ts";

async function stateOf(lab: TestLab, name: string): Promise<string> {
  return lab.ok(
    1,
    "inspect",
    "-f",
    "{{.State.Status}} {{.State.Restarting}} {{.RestartCount}} {{.State.ExitCode}}",
    name,
  );
}

const reaches = (lab: TestLab, name: string, wanted: RegExp) =>
  eventually(`${name} is ${wanted}`, async () => wanted.test(await stateOf(lab, name)));

async function crash(lab: TestLab): Promise<void> {
  const pid = Number(readFileSync(lab.host(1).pidFile, "utf8"));
  process.kill(pid, "SIGKILL");
  await eventually("weftd has ended", async () => !existsSync(`/proc/${pid}`));
}

function killQuietly(pid: number): void {
  try {
    process.kill(pid, "SIGKILL");
  } catch {
    // The process has ended.
  }
}

test("restart policies", async (t) => {
  await withLab("wlorst", 1, async (lab) => {
    const run = (name: string, policy: string, script: string) =>
      lab.ok(1, "run", "-d", "--name", name, "--restart", policy, "toolbox", "sh", "-c", script);

    await t.test("on-failure ends with success or after as many tries as allowed", async () => {
      await run("thrice", "on-failure:2", "exit 3");
      await run("once", "on-failure", "exit 0");
      await reaches(lab, "thrice", /^exited false 2 3$/);
      await reaches(lab, "once", /^exited false 0 0$/);
      await lab.ok(1, "start", "thrice");
      await reaches(lab, "thrice", /^exited false 2 3$/);
    });

    await t.test("a container that waits for its next try says so, and is stopped for good by hand", async () => {
      await run("loops", "always", "exit 4");
      await reaches(lab, "loops", /^restarting true [3-9] 4$/);
      // The pauses grow, and the container runs for a moment in between.
      const says = (verb: string, words: RegExp, ...rest: readonly string[]) =>
        eventually(`${verb} says so`, async () => {
          return words.test((await lab.docker(1, verb, "loops", ...rest)).stderr);
        });
      await says("attach", /restarting container/);
      await says("rm", /is restarting: stop the container before removing/);
      await says("exec", /is restarting, wait until the container is running/, "true");
      await says("top", /is restarting, wait until the container is running/);
      await eventually("ps says so", async () =>
        /^Restarting \(4\)/.test(await lab.ok(1, "ps", "--filter", "status=restarting", "--format", "{{.Status}}")),
      );
      await lab.ok(1, "stop", "loops");
      assert.match(await stateOf(lab, "loops"), /^exited false \d+ 4$/);
      await lab.ok(1, "start", "loops");
      await lab.ok(1, "update", "--restart", "no", "loops");
      await reaches(lab, "loops", /^exited false \d+ 4$/);
    });

    await t.test("a kill by hand is an end, the end of the process by itself is none", async () => {
      await run("lives", "unless-stopped", "sleep 1000");
      const pid = await lab.ok(1, "inspect", "-f", "{{.State.Pid}}", "lives");
      process.kill(Number(pid), "SIGKILL");
      await reaches(lab, "lives", /^running false 1 0$/);
      await lab.ok(1, "kill", "lives");
      await reaches(lab, "lives", /^exited false 1 137$/);
    });

    await t.test("over a kill of weftd: what waited goes on, what was stopped follows its policy", async () => {
      await run("waits", "on-failure", "exit 7");
      await run("always", "always", "sleep 1000");
      await lab.ok(1, "stop", "-t", "0", "always");
      await reaches(lab, "waits", /^restarting true [4-9] 7$/);
      await crash(lab);
      await startHost(lab.host(1), () => {}, {});
      await reaches(lab, "always", /^running false/);
      const before = Number((await stateOf(lab, "waits")).split(" ")[2]);
      await eventually("it is tried again", async () => Number((await stateOf(lab, "waits")).split(" ")[2]) > before);
      assert.match(await stateOf(lab, "lives"), /^exited false 1 137$/);
      assert.match(await stateOf(lab, "thrice"), /^exited false 2 3$/);
    });

    await t.test("a start by hand that fails changes nothing about what the policy does", async () => {
      const port = ["--restart", "unless-stopped", "-p", "8092:80", "toolbox", "sleep", "1000"];
      await lab.ok(1, "run", "-d", "--name", "stopped", ...port);
      await lab.ok(1, "stop", "-t", "0", "stopped");
      await lab.ok(1, "run", "-d", "--name", "holder", ...port);
      assert.match((await lab.docker(1, "start", "stopped")).stderr, /port is already allocated/);
      await lab.ok(1, "rm", "-f", "holder");
      await crash(lab);
      await startHost(lab.host(1), () => {}, {});
      // A start with the daemon would have taken the port, or have failed and be counted.
      await lab.ok(1, "run", "-d", "--name", "holder", ...port);
      assert.match(await stateOf(lab, "stopped"), /^exited false 0 /);
      await lab.ok(1, "rm", "-f", "stopped", "holder");

      // This container cannot start while the owner of its network is stopped.
      await run("owner", "no", "sleep 1000");
      const shares = ["--restart", "unless-stopped", "--network", "container:owner", "toolbox", "sleep", "1000"];
      await lab.ok(1, "run", "-d", "--name", "wanted", ...shares);
      await lab.ok(1, "stop", "-t", "0", "owner");
      process.kill(Number(await lab.ok(1, "inspect", "-f", "{{.State.Pid}}", "wanted")), "SIGKILL");
      await reaches(lab, "wanted", /^restarting true [2-9]/);
      await assertRefused(lab.docker(1, "start", "wanted"), /non running container/);
      await lab.ok(1, "start", "owner");
      await reaches(lab, "wanted", /^running/);

      // A restart that fails is no stop by the user.
      await lab.ok(1, "stop", "-t", "0", "owner");
      await assertRefused(lab.docker(1, "restart", "-t", "0", "wanted"), /non running container/);
      await lab.ok(1, "start", "owner");
      await crash(lab);
      await startHost(lab.host(1), () => {}, {});
      await reaches(lab, "wanted", /^running/);
      await lab.ok(1, "rm", "-f", "wanted", "owner");
    });

    await t.test("a restart that the death of weftd interrupts is no stop by the user", async () => {
      await run("halfway", "unless-stopped", "trap 'echo asked' TERM; echo ready; while :; do sleep 1 & wait; done");
      const said = (word: string) => async () => (await lab.ok(1, "logs", "halfway")).includes(word);
      await eventually("it heeds signals", said("ready"));
      const pid = Number(await lab.ok(1, "inspect", "-f", "{{.State.Pid}}", "halfway"));
      const restarting = lab.docker(1, "restart", "-t", "1000", "halfway");
      await eventually("it was asked to end", said("asked"));
      await crash(lab);
      assert.equal((await restarting).code, 1);
      killQuietly(pid);
      await eventually("its process is gone", async () => !existsSync(`/proc/${pid}`));
      await startHost(lab.host(1), () => {}, {});
      await reaches(lab, "halfway", /^running/);
      await lab.ok(1, "rm", "-f", "halfway");
    });

    await t.test("containerd and all its shims die, with weftd and without it", async () => {
      await run("survives", "always", "sleep 1000");
      await run("does-not", "no", "sleep 1000");
      const pidOf = async (name: string) => Number(await lab.ok(1, "inspect", "-f", "{{.State.Pid}}", name));
      for (const isAlone of [false, true]) {
        const before = await pidOf("survives");
        const processes = (await command(["pgrep", "-f", `${lab.host(1).execRoot}/containerd`])).stdout.split("\n");
        assert.ok(processes.filter((line) => line !== "").length >= 2);
        for (const pid of processes) if (pid !== "") killQuietly(Number(pid));
        if (!isAlone) {
          await crash(lab);
          await startHost(lab.host(1), () => {}, {});
        }
        await eventually("it runs again", async () => {
          const pid = await pidOf("survives");
          return pid !== 0 && pid !== before;
        });
        await eventually("the old process is gone", async () => !existsSync(`/proc/${before}`));
        await reaches(lab, "does-not", /^exited false 0 (255|137)$/);
        await lab.ok(1, "start", "does-not");
      }
      await lab.ok(1, "rm", "-f", "survives", "does-not");
    });

    await t.test("a container that keeps crashing obeys whenever it is told to", async () => {
      const verbs: readonly (readonly string[])[] = [
        ["stop"],
        ["kill"],
        ["update", "--restart", "no"],
        ["restart", "-t", "0"],
        ["rm", "-f"],
      ];
      // Each round hits another moment of the container's life: while it starts, runs, ends or waits.
      for (let round = 0; round < 6; round++) {
        await Promise.all(
          verbs.map(async (verb, at) => {
            const name = `crashes-${at}`;
            await run(name, "always", "exit 5");
            await sleep(40 * round + 10 * at);
            await lab.ok(1, ...verb, name);
            const isOver = /^exited false/;
            if (verb[0] === "stop" || verb[0] === "kill") assert.match(await stateOf(lab, name), isOver);
            if (verb[0] === "update") await reaches(lab, name, isOver);
            if (verb[0] !== "rm") await lab.ok(1, "rm", "-f", name);
            assert.match((await lab.docker(1, "inspect", name)).stderr, /no such object/i);
          }),
        );
      }
    });

    await t.test(
      "who shares a container's network keeps it while that one restarts, and while it is stopped",
      async () => {
        await lab.ok(1, "network", "create", "shared");
        const answers = (port: number) => ["sh", "-c", `exec nc -ll -p ${port} -e echo here`];
        await lab.ok(
          1,
          "run",
          "-d",
          "--name",
          "vpn",
          "--network",
          "shared",
          "-p",
          "8091:81",
          "toolbox",
          ...answers(80),
        );
        await lab.ok(1, "run", "-d", "--name", "app", "--network", "container:vpn", "toolbox", ...answers(81));
        await lab.ok(1, "run", "-d", "--name", "asks", "--network", "shared", "toolbox", "sleep", "1000");
        const isAnswering = async (what: string) => {
          const { output } = await lab.docker(1, "exec", "asks", "nc", "-w", "3", "vpn", "81");
          assert.equal(output.trim(), "here", what);
          const { output: reached } = await lab.docker(1, "exec", "app", "ping", "-c", "1", "-W", "3", "asks");
          assert.match(reached, /1 packets received|1 received/, what);
        };
        await isAnswering("before");
        await lab.ok(1, "restart", "-t", "0", "vpn");
        await isAnswering("after its restart");
        await lab.ok(1, "stop", "-t", "0", "vpn");
        await isAnswering("while it is stopped");
        await crash(lab);
        await startHost(lab.host(1), () => {}, {});
        await isAnswering("after a restart of weftd");
        await lab.ok(1, "start", "vpn");
        await isAnswering("when it runs again");
        const networkOf = (name: string) => lab.ok(1, "exec", name, "readlink", "/proc/self/ns/net");
        assert.equal(await networkOf("vpn"), await networkOf("app"));
        await lab.ok(1, "stop", "-t", "0", "vpn", "app", "asks");
        await lab.ok(1, "network", "rm", "shared");
      },
    );

    await t.test("values that are none are refused, in Docker's words", async () => {
      const refused: readonly (readonly [readonly string[], RegExp])[] = [
        [
          ["--restart", "bogus"],
          /invalid restart policy: unknown policy 'bogus'; use one of 'no', 'always', 'on-failure', or 'unless-stopped'/,
        ],
        [["--restart", "always:3"], /maximum retry count can only be used with 'on-failure'/],
        [["--restart", "on-failure:-1"], /maximum retry count cannot be negative/],
        [["--rm", "--restart", "always"], /cannot specify both --restart and --rm/],
      ];
      for (const [options, words] of refused)
        assert.match((await lab.docker(1, "create", ...options, "toolbox")).stderr, words);
      await lab.ok(1, "run", "-d", "--rm", "--name", "goes", "toolbox", "sleep", "1000");
      assert.match(
        (await lab.docker(1, "update", "--restart", "always", "goes")).stderr,
        /Restart policy cannot be updated because AutoRemove is enabled/,
      );
      await lab.ok(1, "rm", "-f", "goes");
    });
  });
});
