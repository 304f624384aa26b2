// Kills weftd in the middle of `docker stop`, `kill` and `restart`. The next weftd must complete them.
import assert from "node:assert/strict";
import { test } from "node:test";
import { weftdIn } from "../../../../../src/lib/base/weftd-process.ts";
import { eventually, restart, withLab } from "../../../../support/lab.ts";

/** Exits with 0 at SIGTERM, so that the policy `on-failure` does not start it again. */
const obedient = "trap 'exit 0' TERM; echo up; while :; do sleep 0.1; done";
const stubborn = "trap 'echo term' TERM; echo up; while :; do sleep 0.1; done";

test("a stop or restart that weftd's death interrupts is completed", async (t) => {
  await withLab("wstop", 1, async (lab) => {
    const inspect = (name: string, format: string) => lab.ok(1, "inspect", "-f", format, name);
    const until = (what: string, read: () => Promise<string>, expected: string) =>
      eventually(what, async () => (await read()) === expected);
    const untilLog = (name: string, log: string) => until(`${name} logs ${log}`, () => lab.ok(1, "logs", name), log);
    const untilState = (name: string, state: string) =>
      until(`${name} is ${state}`, () => inspect(name, "{{.State.Status}} {{.State.ExitCode}}"), state);
    const run = async (name: string, policy: string, script: string) => {
      await lab.ok(1, "run", "-d", "--name", name, "--restart", policy, "toolbox", "sh", "-c", script);
      await untilLog(name, "up");
    };
    const interrupt = async (point: string, ...command: readonly string[]) => {
      await restart(lab, 1, { environment: { WEFT_CRASH_AFTER: point } });
      assert.notEqual((await lab.docker(1, ...command)).code, 0, "weftd died before it replied");
      await eventually(`weftd has died at ${point}`, () => weftdIn(lab.host(1).pidFile) === undefined);
      await restart(lab, 1);
    };

    await t.test("a stop that was stored but not signalled ends the container, with its timeout", async () => {
      await run("stopped", "unless-stopped", stubborn);
      await interrupt("stop.stored", "stop", "-t", "1", "stopped");
      await untilState("stopped", "exited 137");
      assert.equal(await lab.ok(1, "logs", "stopped"), "up\nterm");
    });

    await t.test("a kill that was stored but not signalled ends the container", async () => {
      await run("killed", "unless-stopped", stubborn);
      await interrupt("stop.stored", "kill", "killed");
      await untilState("killed", "exited 137");
    });

    await run("restarted", "on-failure", obedient);
    let log = "up";
    for (const point of ["stop.stored", "stop.signalled", "restart.stopped", "task.ensure", "task.start"]) {
      await t.test(`a restart that died after ${point} starts the container once`, async () => {
        await interrupt(point, "restart", "restarted");
        log += "\nup";
        await untilLog("restarted", log);
        await untilState("restarted", "running 0");
      });
    }

    await t.test("the restart policy is still on after that", async () => {
      process.kill(Number(await inspect("restarted", "{{.State.Pid}}")), "SIGKILL");
      await untilLog("restarted", `${log}\nup`);
    });

    await t.test("completed requests are not repeated by later daemons", async () => {
      await run("ignores", "no", stubborn);
      await lab.ok(1, "kill", "-s", "TERM", "ignores");
      await untilLog("ignores", "up\nterm");
      await restart(lab, 1);
      // The events of a repeated request would come before this one.
      await lab.ok(1, "kill", "ignores");
      const now = String(Date.now() / 1000);
      const signals = ["--filter", "event=kill", "--format", "{{.Actor.Attributes.signal}}"];
      assert.equal(await lab.ok(1, "events", "--since", "0", "--until", now, ...signals), "9");
      assert.equal(await lab.ok(1, "ps", "--format", "{{.Names}}"), "restarted");
    });
  });
});
