import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempDisposableSync, readdirSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

/** A container that builds an empty package for the processor in its last argument. */
const buildsPackage = `cd "$(mktemp -d -p "$(dirname "$0")")"
touch install.sh "weft_1.0.0_\${!#}.deb"
sha256sum * >SHA256SUMS
tar -c .
# docker keeps its output open while it removes the container.
sleep 0.2`;

/** Builds into `dist` in the directory, with a docker command whose container is this script. */
function build(directory: string, container: string, ...options: readonly string[]) {
  const docker = `#!/bin/bash\n[ "$1" = run ] || exit 0\ncat >/dev/null\n${container}`;
  writeFileSync(join(directory, "docker"), docker, { mode: 0o755 });
  const env = { ...process.env, PATH: `${directory}:${process.env["PATH"]}`, WEFT_DEBIAN_MIRROR: "" };
  const args = [join(import.meta.dirname, "container.ts"), join(directory, "dist"), ...options];
  return spawnSync(process.execPath, args, { env, encoding: "utf8" });
}

test("a build in a container succeeds, and keeps the checksums of an earlier one", () => {
  using work = mkdtempDisposableSync(join(tmpdir(), "weft-container-"));
  for (const processor of ["amd64", "arm64"]) {
    const { status, stderr } = build(work.path, buildsPackage, "--only", processor);
    assert.equal(status, 0, stderr);
  }
  const env = { ...process.env, LC_ALL: "C" };
  assert.equal(
    execFileSync("sha256sum", ["-c", "SHA256SUMS"], { cwd: join(work.path, "dist"), env, encoding: "utf8" }),
    "install.sh: OK\nweft_1.0.0_amd64.deb: OK\nweft_1.0.0_arm64.deb: OK\n",
  );
});

test("a failed build shows the container's error, and tar's only if tar is the cause", () => {
  using work = mkdtempDisposableSync(join(tmpdir(), "weft-container-"));
  const failed = build(work.path, "echo no mirror >&2; exit 7");
  assert.equal(failed.status, 1);
  assert.match(failed.stderr, /\nno mirror\nweft: cannot build .*: docker has ended with status 7\n$/);
  const damaged = build(work.path, "echo no archive");
  assert.equal(damaged.status, 1);
  assert.match(damaged.stderr, /tar has ended with status \d+\ntar: /);
  assert.deepEqual(readdirSync(join(work.path, "dist")), []);
});
