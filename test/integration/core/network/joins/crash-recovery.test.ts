// weftd is killed after a step while the host and a LAN join an overlay and leave it, and a container gets a
// bandwidth limit and loses it. After its start, the kernel must be as the records say.
import assert from "node:assert/strict";
import { test } from "node:test";
import { namespacePath } from "../../../../../src/clients/lab/model.ts";
import { seededRandom, shuffled } from "../../../../../src/lib/base/random.ts";
import { searchOf } from "../../../../../src/lib/base/testing-search.ts";
import { weftdIn } from "../../../../../src/lib/base/weftd-process.ts";
import { formSwarm } from "../../../../support/app-image.ts";
import { inventory, killAndStart, readTrace, untilInventoryIs } from "../../../../support/crashes.ts";
import { must } from "../../../../support/doctor.ts";
import { inNamespace, pageAt, weftOk, weftOn } from "../../../../support/edge.ts";
import { command, eventually, type TestLab, withLab } from "../../../../support/lab.ts";
import { openMachine } from "../../../../support/machines.ts";

const subnet = "10.8.0.0/24";
const address = "10.8.0.50";

const steps = {
  join: ["network", "update", "app", "--connect-host", "--connect-lan", "10.30.10.0/25"],
  limit: ["limit", "web", "--out", "5mbit", "--in", "5mbit"],
  leave: ["network", "update", "app", "--connect-host=false", "--connect-lan", "off"],
  lift: ["limit", "web", "--out", "off", "--in", "off"],
} as const;

/** Runs the steps until weftd dies, and starts a new one. The last command may have waited for that. */
async function runStepsAndRestart(lab: TestLab): Promise<void> {
  const hasDied = () => weftdIn(lab.host(1).pidFile) === undefined;
  let last: Promise<unknown> | undefined;
  for (const words of Object.values(steps)) {
    let hasEnded = false;
    last = weftOn(lab, 1, ...words).then(() => (hasEnded = true));
    await eventually("the command or weftd has ended", () => hasEnded || hasDied());
    if (hasDied()) break;
  }
  await killAndStart(lab, {});
  await last;
}

/** Values for WEFT_CRASH_AFTER: the first step of each kind that follows those of the start. */
function crashesAfter(startLength: number, trace: readonly string[]): readonly string[] {
  const countInStart = (kind: string) => trace.slice(0, startLength).filter((step) => step === kind).length;
  return [...new Set(trace.slice(startLength))].map((kind) => `${kind}@${countInStart(kind) + 1}`);
}

/** The number of queues with the limit's rate, in all namespaces of the host. */
async function countQueues(lab: TestLab): Promise<number> {
  const { namespace, execRoot } = lab.host(1);
  const script = 'for ns in "$0" "$1"/netns/*; do nsenter --net="$ns" tc qdisc; done';
  const { stdout } = await command(["sh", "-c", script, namespacePath(namespace), execRoot]);
  return stdout.match(/rate 5Mbit/g)?.length ?? 0;
}

test("weftd killed with -9 after the steps of joins and limits", { timeout: 900_000 }, async (t) => {
  await withLab("wjoinkill", 1, async (lab) => {
    await formSwarm(lab);
    await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "--subnet", subnet, "app");
    const server = ["--init", "toolbox", "httpd", "-f", "-h", "/etc"];
    await lab.ok(1, "run", "-d", "--name=web", "--network=app", `--ip=${address}`, ...server);
    await using office = await openMachine(lab, 100);
    await must(inNamespace(office.namespace, "ip", "route", "add", subnet, "via", lab.host(1).address));
    const callers = [namespacePath(lab.host(1).namespace), office.namespace];

    const untilAsRecorded = async () => {
      const options = await lab.ok(1, "network", "inspect", "-f", "{{json .Options}}", "app");
      const isJoined = options.includes('"weft.connect-host":"true"');
      await eventually(isJoined ? "both get in" : "neither gets in", async () => {
        const pages = await Promise.all(callers.map((from) => pageAt(from, `http://${address}/passwd`, "-m", "0.5")));
        return pages.every((page) => (page !== undefined) === isJoined);
      });
      const isLimited = (await lab.ok(1, "inspect", "-f", "{{json .Config.Labels}}", "web")).includes("5mbit");
      await eventually(
        "the queues are as the labels say",
        async () => (await countQueues(lab)) === (isLimited ? 2 : 0),
      );
    };

    // The first run has no crash. It shows the steps, and the state of the host afterwards.
    const trace = `${lab.lab.dataDirectory}/steps`;
    await killAndStart(lab, { WEFT_CRASH_TRACE: trace });
    await eventually("the start has ended", async () => (await readTrace(trace)).includes("mesh.sweep"));
    const startLength = (await readTrace(trace)).length;
    for (const words of Object.values(steps)) {
      await weftOk(lab, ...words);
      await untilAsRecorded();
    }
    await killAndStart(lab, {});
    const clean = await inventory(lab);
    const crashes = crashesAfter(startLength, await readTrace(trace));
    assert.ok(crashes.length >= 10, `only ${crashes.join(", ")} are traced`);

    const { seed, count } = searchOf({ sample: 6, round: crashes.length });
    for (const crash of shuffled(crashes, seededRandom(seed)).slice(0, count)) {
      await t.test(`killed after ${crash}`, async () => {
        // A start that has more steps than the first may end there.
        await killAndStart(lab, { WEFT_CRASH_AFTER: crash }).catch(() => {});
        await runStepsAndRestart(lab);
        await untilAsRecorded();

        for (const words of [steps.leave, steps.lift]) await weftOk(lab, ...words);
        await untilInventoryIs(lab, clean);
      });
    }
  });
});
