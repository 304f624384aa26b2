// Tests what administrators and logrotate do to the files of a running container's output.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createServer } from "node:net";
import { test } from "node:test";
import { command, eventually } from "../../../../support/lab.ts";
import { withSharedLab } from "../../../../support/shared-lab.ts";

const edits = ["true", "truncate -s 0 *.log", "rm *.log", "mv *.log old", "sed -i 1d *.log", "truncate -s 0 *.spool"];

test("the log, its followers and its driver go on after an edit of the files", async () => {
  await withSharedLab("host", async (lab) => {
    const { socket, dataRoot, execRoot } = lab.host(1);
    let [followed, sent] = ["", ""];
    using stack = new DisposableStack();
    const server = createServer((client) => client.on("data", (chunk) => (sent += chunk))).listen(`${execRoot}/syslog`);
    stack.defer(() => server.close());
    const driver = ["--log-driver", "syslog", "--log-opt", `syslog-address=unix://${execRoot}/syslog`];
    const id = await lab.ok(1, "run", "-d", ...driver, "--stop-signal", "KILL", "toolbox", "sleep", "1000");
    const follower = stack.use(spawn("docker", ["-H", `unix://${socket}`, "logs", "-f", id]));
    follower.stdout.on("data", (chunk) => (followed += chunk));
    for (const edit of edits) {
      assert.equal((await command(["sh", "-c", `cd ${dataRoot}/containers/${id} && ${edit}`])).code, 0);
      await lab.ok(1, "exec", id, "sh", "-c", `echo '${edit}' >/proc/1/fd/1`);
      await eventually(`a line arrives after ${edit}`, async () => followed.includes(edit) && sent.includes(edit));
      assert.equal(await lab.ok(1, "logs", "--tail", "1", id), edit);
    }
    assert.deepEqual(followed.trim().split("\n"), edits);
  });
});
