// Runs the conformance walkthrough. Each of its checks is a test here.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { type TestContext, test } from "node:test";
import { fileURLToPath } from "node:url";
import { formSwarm } from "../support/app-image.ts";
import { eventually, type TestLab, withLab } from "../support/lab.ts";

const skip = process.getuid?.() === 0 ? false : "needs root";

test("the walkthrough", { skip }, (t) => withLab("wtest", 3, (lab) => walk(t, lab)));

test("overlays, services and the mesh work in a swarm without features", { skip }, async (t) => {
  process.env["WEFT_WITHOUT"] = "features";
  t.after(() => delete process.env["WEFT_WITHOUT"]);
  await withLab("wbare", 2, async (lab) => {
    await formSwarm(lab);
    await lab.ok(1, "network", "create", "-d", "overlay", "--attachable", "cloth");
    const create = ["service", "create", "--detach", "--no-resolve-image", "--stop-signal", "KILL"];
    const web = ["--name", "web", "--network", "cloth", "--publish", "8080:80", "--constraint", "node.role==worker"];
    const serve = ["toolbox", "sh", "-c", "echo $PAGE >/tmp/index.html; exec httpd -f -h /tmp"];
    await lab.ok(1, ...create, ...web, "--env", "PAGE=first", ...serve);
    await lab.ok(1, "run", "-d", "--name", "client", "--network", "cloth", "toolbox", "sleep", "3600");

    const untilServed = async (page: string) => {
      for (const name of ["web", "tasks.web"]) {
        await eventually(`${name} has the ${page} page`, async () => {
          return (await lab.docker(1, "exec", "client", "curl", "-sm", "2", name)).stdout === `${page}\n`;
        });
      }
      await eventually(`the mesh has the ${page} page`, async () => {
        return (await lab.inHost(1, "curl", "-sm", "2", `${lab.host(1).address}:8080`)).stdout === `${page}\n`;
      });
    };
    await untilServed("first");
    await lab.ok(1, "service", "update", "--detach", "--env-add", "PAGE=second", "web");
    await untilServed("second");

    // This shows that the variable has reached the leader: with its features it refuses the label.
    await lab.ok(1, ...create, "--replicas", "0", "--label", "weft.address=192.0.2.1", "none");
  });
});

function variablesOf({ hosts }: TestLab): Readonly<Record<string, string>> {
  return Object.fromEntries(
    hosts.flatMap(({ number, socket, namespace, address }) => [
      [`H${number}`, `unix://${socket}`],
      [`NS${number}`, namespace],
      [`IP${number}`, address],
    ]),
  );
}

async function walk(t: TestContext, lab: TestLab): Promise<void> {
  const script = fileURLToPath(new URL("walkthrough", import.meta.url));
  // WAIT is the number of seconds that a check may wait for something.
  const env = { WAIT: "120", ...process.env, ...variablesOf(lab) };
  const child = spawn(script, { stdio: ["ignore", "pipe", "pipe"], env });
  const ended = new Promise<string>((resolve) =>
    child.once("close", (code, signal) => resolve(String(code ?? signal))),
  );
  let complaints = "";
  child.stderr.on("data", (chunk: Buffer) => (complaints += String(chunk)));

  /** The verdict of a check, followed by its output. */
  let check: { readonly verdict: string; readonly name: string; readonly details: string[] } | undefined;
  const report = async () => {
    if (check === undefined) return;
    const { verdict, name, details } = check;
    check = undefined;
    await t.test(name, { skip: verdict === "skip" }, () => {
      if (verdict === "not-ok") throw new Error(details.join("\n"));
    });
  };
  let last = "";
  for await (const line of createInterface({ input: child.stdout })) {
    const [, verdict, name] = /^(ok|not-ok|skip) +(.*)$/.exec(line) ?? [];
    if (verdict !== undefined && name !== undefined) {
      await report();
      check = { verdict, name, details: [] };
    } else if (line.startsWith("      | ")) {
      check?.details.push(line.slice(8));
    } else if (line !== "") {
      last = line;
    }
  }
  await report();
  const code = await ended;
  assert.match(last, /\d+ passed, \d+ failed, \d+ skipped/, `it ended with ${code} before its end: ${complaints}`);
}
