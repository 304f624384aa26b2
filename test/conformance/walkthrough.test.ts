// Runs the conformance walkthrough. Each of its checks is a test here.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { type TestContext, test } from "node:test";
import { fileURLToPath } from "node:url";
import { type TestLab, withLab } from "../support/lab.ts";

const skip = process.getuid?.() === 0 ? false : "needs root";

test("the walkthrough", { skip }, (t) => withLab("wtest", 3, (lab) => walk(t, lab)));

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
