// The commands that ask all nodes run while one weftd is killed, and another one hangs. Each waits for its time
// limit, so several run at once.
import assert from "node:assert/strict";
import { test } from "node:test";
import { weftdIn } from "../../../../src/lib/base/weftd-process.ts";
import { formSwarm } from "../../../support/app-image.ts";
import { enableBackups, openLabStorage } from "../../../support/backup-storage.ts";
import { taskNamespace, webService, weftOk, weftOn } from "../../../support/edge.ts";
import { eventually, restart, withLab } from "../../../support/lab.ts";

const lines = [/not checked: host2 \(it is down\)/, /not checked: host3 \(no answer within [\d.]+ s\)/];
const rows = [/host2\b.*it is down/, /host3\b.*no answer within [\d.]+ s/];

const commands = new Map([
  ["traffic --duration 1s", lines],
  ["lookups", lines],
  ["flows", lines],
  ["policy ls", lines],
  ["policy check nobody web:80", lines],
  ["ps", lines],
  ["http status", lines],
  ["backups status", lines],
  ["forward nobody 80", lines],
  ["doctor nobody web", lines],
  ["doctor --production --all", lines],
  ["doctor", rows],
  ["doctor --links", rows],
  ["policy status", rows],
]);

test("commands name the nodes that are down or do not answer", { timeout: 900_000, concurrency: 4 }, async (t) => {
  await withLab("wmissing", 3, async (lab) => {
    const pidOf = (host: number) => weftdIn(lab.host(host).pidFile) ?? assert.fail("weftd does not run");
    const untilNode = (name: string, state: string) =>
      eventually(`${name} is ${state}`, async () => {
        return (await lab.ok(1, "node", "inspect", "-f", "{{.Status.State}}", name)) === state;
      });

    await using storage = await openLabStorage("rest", lab);
    await formSwarm(lab);
    await lab.ok(1, ...webService("web", "--mode", "global"));
    await weftOk(lab, "http", "enable", "--ca", "none");
    await enableBackups(lab, storage);
    for (const host of [1, 2, 3]) await taskNamespace(lab, host, "web");

    process.kill(pidOf(2), "SIGKILL");
    await untilNode("host2", "down");

    // With a new session at this period, host3 counts as ready for the rest of the test.
    await lab.ok(1, "swarm", "update", "--dispatcher-heartbeat", "5m");
    await restart(lab, 3);
    await eventually("host3 answers", async () => !(await weftOn(lab, 1, "ps")).stderr.includes("host3"));

    const frozen = pidOf(3);
    process.kill(frozen, "SIGSTOP");
    try {
      await Promise.all(
        Array.from(commands, ([words, expected]) =>
          t.test(`weft ${words}`, async () => {
            const { output } = await weftOn(lab, 1, ...words.split(" "));
            for (const line of expected) assert.match(output, line);
          }),
        ),
      );
    } finally {
      process.kill(frozen, "SIGCONT");
    }
  });
});
