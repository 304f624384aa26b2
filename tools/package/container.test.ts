import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

/** A docker command whose container builds an empty package for the processor in its last argument. */
const docker = `#!/bin/bash
[ "$1" = run ] || exit 0
cat >/dev/null
cd "$(mktemp -d -p "$(dirname "$0")")"
touch install.sh "weft_1.0.0_\${!#}.deb"
sha256sum * >SHA256SUMS
tar -c .
# docker keeps its output open while it removes the container.
sleep 0.2`;

test("a build in a container succeeds, and keeps the checksums of an earlier one", () => {
  using work = mkdtempDisposableSync(join(tmpdir(), "weft-container-"));
  writeFileSync(join(work.path, "docker"), docker, { mode: 0o755 });
  const env = { ...process.env, PATH: `${work.path}:${process.env["PATH"]}`, WEFT_DEBIAN_MIRROR: "", LC_ALL: "C" };
  const output = join(work.path, "dist");
  for (const processor of ["amd64", "arm64"]) {
    const args = [join(import.meta.dirname, "container.ts"), output, "--only", processor];
    execFileSync(process.execPath, args, { env, stdio: "pipe" });
  }
  assert.equal(
    execFileSync("sha256sum", ["-c", "SHA256SUMS"], { cwd: output, env, encoding: "utf8" }),
    "install.sh: OK\nweft_1.0.0_amd64.deb: OK\nweft_1.0.0_arm64.deb: OK\n",
  );
});
