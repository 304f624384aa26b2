import assert from "node:assert/strict";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { Containerd } from "../../core/engine/mod.ts";
import { runtimesOf } from "./runtimes.ts";

/** Records each call, and fails the first one. */
const runcScript = `#!/bin/sh
[ -e "$0.calls" ] || { echo failed > "$0.calls"; exit 1; }
echo answered >> "$0.calls"
printf 'runc version 1.2.3\\ncommit: abc\\n'
`;

test("runc is asked for its version until it has answered once", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "weft-runtimes-"));
  t.after(() => rm(directory, { recursive: true }));
  await writeFile(`${directory}/runc`, runcScript, { mode: 0o755 });
  const path = process.env["PATH"];
  process.env["PATH"] = directory;
  t.after(() => {
    process.env["PATH"] = path;
  });
  const runtimes = runtimesOf({} as Containerd, () => undefined);
  const expected = [{ name: "runc", version: "1.2.3", source: "abc" }];

  assert.deepEqual(await runtimes("runc"), []);
  assert.deepEqual(await runtimes("runc"), expected);
  assert.deepEqual(await runtimes("runc"), expected);
  assert.equal(await readFile(`${directory}/runc.calls`, "utf8"), "failed\nanswered\n");
});
