import assert from "node:assert/strict";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { debianPrograms, takeFirstThatFits } from "./debian-programs.ts";
import { architectures } from "./model.ts";

test("a build on Ubuntu fails if a program is missing", async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), "weft-ubuntu-"));
  process.env["OS_RELEASE"] = join(directory.path, "os-release");
  writeFileSync(process.env["OS_RELEASE"], "UBUNTU_CODENAME=jammy\n");
  const [architecture] = architectures;
  assert.ok(architecture);
  for (const program of debianPrograms) {
    const taking = takeFirstThatFits(program, architecture, () => Promise.reject(new Error("too old")));
    await assert.rejects(taking, /here: too old.*weft package --container/);
  }
});
