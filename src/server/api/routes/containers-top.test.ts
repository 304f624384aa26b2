import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";
import { needsProgram } from "../../../lib/base/testing-programs.ts";
import { runPs } from "./containers-top.ts";

const skip = process.getuid?.() === 0 ? needsProgram("ps").skip : "needs root";

test("runPs() lists another user's process, whatever columns are chosen", { skip }, async (t) => {
  const child = spawn("cat", { uid: 65534 });
  t.after(() => child.kill());
  // The event "spawn" can come before the kernel has stored the command line.
  child.stdin.write("ready");
  await once(child.stdout, "data");
  for (const args of ["-ef", "-o pid,comm", "axf"]) {
    const output = await runPs(args.split(" "), new Set([child.pid ?? 0]), t.signal);
    assert.match(output, new RegExp(`\\b${child.pid}\\b.* cat`), `ps ${args}:\n${output}`);
  }
  await assert.rejects(runPs(["--no-such"], new Set([1]), t.signal), /^EngineError: ps: error: unknown/);
});
