import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

const program = fileURLToPath(new URL("main.ts", import.meta.url));

test("help texts need no native module", () => {
  // The counters of a coverage run need one.
  const env = { ...process.env, NODE_OPTIONS: "" };
  const help = execFileSync(process.execPath, ["--no-addons", program, "up", "--help"], { encoding: "utf8", env });
  assert.match(help, /^Usage: {2}weft up/);
});

test("a command whose reader has gone ends without a word", async () => {
  const child = spawn(process.execPath, [program, "help"], { stdio: ["ignore", "pipe", "pipe"] });
  child.stdout.destroy();
  const [output, [code]] = await Promise.all([text(child.stderr), once(child, "exit")]);
  assert.deepEqual([output, code], ["", 141]);
});
