// Tests kill -9 after every kind of step of every plan: containers are created, connected and removed on an overlay
// while weftd dies. After its restart, everything acknowledged must live, and nothing may be left over.
import assert from "node:assert/strict";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { startHost } from "../../../../src/clients/lab/mod.ts";
import { weftdIn } from "../../../../src/lib/base/weftd-process.ts";
import { command, eventually, type TestLab, withLab } from "../../../support/lab.ts";
import { containerdObjects } from "../../../support/leftovers.ts";

/** In the table of members, each weftd has its own secret, and keeps the last one's sources for a few seconds. */
function withoutMembersState(ruleset: string): string {
  return ruleset.replace(/^table ip weft-members .*?^}/ms, (table) =>
    table
      .replace(/comment ".*"/, "")
      .replace(/0x[0-9a-f]+ goto answer/, "")
      .replace(/set sources \{.*?\n\t\}/s, ""),
  );
}

/** The state of a host that must be the same before and after a scenario. Random names are replaced. */
async function inventory(lab: TestLab, number: number): Promise<readonly string[]> {
  const host = lab.host(number);
  const [links, rules, namespaces, { containers, snapshots, tasks }, mounts, networks] = await Promise.all([
    lab.inHost(number, "ip", "-o", "link"),
    lab.inHost(number, "nft", "-s", "list", "ruleset"),
    command(["ls", `${host.execRoot}/netns`]),
    containerdObjects(host.execRoot),
    command(["sh", "-c", `grep -E '${host.execRoot}|${host.dataRoot}' /proc/mounts | awk '{print $2}'`]),
    lab.docker(number, "network", "ls", "--format", "{{.Name}} {{.Driver}}"),
  ]);
  const section = (name: string, result: { readonly output: string }) =>
    result.output
      .split("\n")
      .map((line) =>
        line
          .replace(/^\d+: /, "")
          .replace(/veth[0-9a-f]+/g, "veth")
          .replace(/@if\d+|@\w+/g, "")
          .replace(/link\/ether \S+/, "")
          .replace(/ifindex \d+|qlen \d+/g, "")
          .trim(),
      )
      .filter((line) => line !== "")
      .sort()
      .map((line) => `${name}: ${line}`);
  return [
    ...section("link", { output: links.output.replace(/ state \w+.*/g, "") }),
    ...section("nft", { output: withoutMembersState(rules.output) }),
    ...section("namespace", namespaces),
    ...section("container", { output: containers }),
    ...section("snapshot", { output: snapshots }),
    ...section("task", { output: tasks }),
    ...section("mount", mounts),
    ...section("network", networks),
  ];
}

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

/** Stops host 1's weftd with SIGKILL and starts it again, with fault injection or without. */
async function restart(lab: TestLab, environment: Readonly<Record<string, string>>): Promise<void> {
  const { pidFile } = lab.host(1);
  const pid = weftdIn(pidFile);
  if (pid !== undefined) await command(["kill", "-9", `${pid}`]);
  await eventually("weftd is gone", () => weftdIn(pidFile) === undefined);
  await startHost(lab.host(1), () => {}, { environment });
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
      await restart(lab, { WEFT_CRASH_TRACE: trace });
      assert.ok((await scenario(lab)).acknowledged);
      await clear(lab);
      await restart(lab, {});
      const clean = await inventory(lab, 1);
      const kinds = (await readFile(trace, "utf8")).trim().split("\n").sort();
      console.log(`kinds of steps, ${kinds.length}: ${kinds.join(" ")}`);
      assert.ok(kinds.length >= 20, "every room's plans are traced");

      for (const kind of kinds) {
        await t.test(`killed after ${kind}`, async () => {
          await restart(lab, { WEFT_CRASH_AFTER: kind }).catch(() => {}); // a step of the start itself kills it there
          const { acknowledged } = await scenario(lab);
          await restart(lab, {});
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
          let found: readonly string[] = [];
          await eventually("nothing is left over", async () => {
            found = await inventory(lab, 1);
            return JSON.stringify(found) === JSON.stringify(clean);
          }).catch(() => assert.deepEqual(found, clean));
        });
      }
    });
  } finally {
    await rm(scratch, { recursive: true });
  }
});
