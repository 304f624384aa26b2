// Tests kill -9 after every kind of step of every plan: containers are created, connected and removed on an overlay
// while weftd dies. After its restart, everything acknowledged must live, and nothing may be left over.
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { inventory, killAndStart, readTrace, untilInventoryIs } from "../../../support/crashes.ts";
import { eventually, type TestLab, withLab } from "../../../support/lab.ts";

/**
 * Creates, connects, disconnects and removes containers on the overlay and a bridge. Any of it may fail when weftd
 * dies.
 */
async function scenario(lab: TestLab): Promise<{ readonly acknowledged: boolean }> {
  await lab.docker(1, "network", "create", "swept");
  const run = await lab.docker(
    1,
    "run",
    "-d",
    "--name",
    "aa",
    "--network",
    "cloth",
    "-p",
    "8099:80",
    "-v",
    "swept-data:/data",
    "toolbox",
    "httpd",
    "-f",
    "-h",
    "/etc",
  );
  await lab.docker(1, "create", "--name", "bb", "--network", "swept", "toolbox", "sleep", "1000");
  await lab.docker(1, "start", "bb");
  await lab.docker(1, "network", "connect", "cloth", "bb");
  await lab.docker(1, "exec", "bb", "true");
  await lab.docker(1, "network", "disconnect", "swept", "bb");
  await lab.docker(1, "stop", "-t", "1", "bb");
  await lab.docker(1, "rm", "-f", "bb");
  await lab.docker(1, "network", "rm", "swept");
  return { acknowledged: run.code === 0 };
}

async function clear(lab: TestLab): Promise<void> {
  for (const name of ["aa", "bb"]) {
    await lab.docker(1, "rm", "-f", name);
    const left = await lab.docker(1, "ps", "-aq", "--filter", `name=^/?${name}$`);
    assert.equal(left.stdout.trim(), "", `container ${name} can be removed: ${left.output}`);
  }
  await lab.docker(1, "network", "rm", "swept");
  await lab.docker(1, "volume", "rm", "-f", "swept-data");
}

test("weftd killed with -9 after every kind of step", async (t) => {
  const scratch = await mkdtemp(join(tmpdir(), "weft-sweep-"));
  try {
    await withLab("wsweep", 2, async (lab) => {
      const manager = lab.host(1).address;
      await lab.ok(1, "swarm", "init", "--advertise-addr", manager);
      await lab.ok(
        2,
        "swarm",
        "join",
        "--token",
        await lab.ok(1, "swarm", "join-token", "-q", "worker"),
        `${manager}:2377`,
      );
      await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "cloth");
      await lab.ok(2, "run", "-d", "--name", "far", "--network", "cloth", "toolbox", "sleep", "100000");

      // The first run has no crash. It shows the kinds of steps, and the state of the host afterwards.
      const trace = join(scratch, "steps");
      await killAndStart(lab, { WEFT_CRASH_TRACE: trace });
      assert.ok((await scenario(lab)).acknowledged);
      await clear(lab);
      await killAndStart(lab, {});
      const clean = await inventory(lab);
      const kinds = [...new Set(await readTrace(trace))].sort((a, b) => a.localeCompare(b));
      console.log(`kinds of steps, ${kinds.length}: ${kinds.join(" ")}`);
      assert.ok(kinds.length >= 20, "every room's plans are traced");

      for (const kind of kinds) {
        await t.test(`killed after ${kind}`, async () => {
          await killAndStart(lab, { WEFT_CRASH_AFTER: kind }).catch(() => {}); // a step of the start itself kills it there
          const { acknowledged } = await scenario(lab);
          await killAndStart(lab, {});
          if (acknowledged) {
            await eventually(
              "what was acknowledged is connected",
              async () => (await lab.docker(1, "exec", "aa", "ping", "-c1", "-W1", "far")).code === 0,
            );
            await eventually("and found from the other host", async () =>
              (await lab.docker(2, "exec", "far", "curl", "-s", "--max-time", "2", "http://aa/passwd")).output.includes(
                "root",
              ),
            );
          }
          await clear(lab);
          await untilInventoryIs(lab, clean);
        });
      }
    });
  } finally {
    await rm(scratch, { recursive: true });
  }
});
