// For tests that kill the first host's weftd after each kind of step.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { isDeepStrictEqual } from "node:util";
import { startHost } from "../../src/clients/lab/mod.ts";
import { weftdIn } from "../../src/lib/base/weftd-process.ts";
import { command, eventually, type TestLab } from "./lab.ts";
import { containerdObjects } from "./leftovers.ts";

/** Stops weftd with SIGKILL and starts it again, with fault injection or without. */
export async function killAndStart(lab: TestLab, environment: Readonly<Record<string, string>>): Promise<void> {
  const { pidFile } = lab.host(1);
  const pid = weftdIn(pidFile);
  if (pid !== undefined) await command(["kill", "-9", `${pid}`]);
  await eventually("weftd is gone", () => weftdIn(pidFile) === undefined);
  await startHost(lab.host(1), () => {}, { environment });
}

/** The steps that a weftd with WEFT_CRASH_TRACE has done so far. */
export async function readTrace(path: string): Promise<readonly string[]> {
  return (await readFile(path, "utf8")).trim().split("\n");
}

/** In the table of members, each weftd has its own secret, and keeps the last one's sources for a few seconds. */
function withoutMembersState(ruleset: string): string {
  return ruleset.replace(/^table ip weft-members .*?^}/ms, (table) =>
    table
      .replace(/comment ".*"/, "")
      .replace(/0x[0-9a-f]+ goto answer/, "")
      .replace(/set sources \{.*?\n\t\}/s, ""),
  );
}

/** The state of the host that must be the same before and after a scenario. Random names are replaced. */
export async function inventory(lab: TestLab): Promise<readonly string[]> {
  const host = lab.host(1);
  const [links, rules, namespaces, { containers, snapshots, tasks }, mounts, networks] = await Promise.all([
    lab.inHost(1, "ip", "-o", "link"),
    lab.inHost(1, "nft", "-s", "list", "ruleset"),
    command(["ls", `${host.execRoot}/netns`]),
    containerdObjects(host.execRoot),
    command(["sh", "-c", `grep -E '${host.execRoot}|${host.dataRoot}' /proc/mounts | awk '{print $2}'`]),
    lab.docker(1, "network", "ls", "--format", "{{.Name}} {{.Driver}}"),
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

export async function untilInventoryIs(lab: TestLab, clean: readonly string[]): Promise<void> {
  let found: readonly string[] = [];
  await eventually("nothing is left over", async () => {
    found = await inventory(lab);
    return isDeepStrictEqual(found, clean);
  }).catch(() => assert.deepEqual(found, clean));
}
