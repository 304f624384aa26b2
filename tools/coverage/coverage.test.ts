import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { sizeOf } from "./counters.ts";
import { instrument } from "./instrument.ts";
import { hasNoIstanbul } from "./istanbul.ts";
import { coverageOf } from "./report.ts";

const program = `function called(word: string | undefined): number {
  using _resource = null;
  return word === "one" ? 1 : 2;
}
function neverCalled(): void {}
called(process.argv[2]);
process.kill(process.pid, "SIGKILL");
neverCalled();
`;

test("the counts of processes add up, although they are killed", { skip: hasNoIstanbul }, () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), "weft-coverage-"));
  const [source, path] = [join(directory.path, "program.mts"), join(directory.path, "counters")];
  const first = 3;
  const file = instrument(source, program, { path, first });
  writeFileSync(source, file.code);
  writeFileSync(path, new Float64Array(first + sizeOf(file.layout)));
  for (const word of ["one", "two", "three"]) {
    assert.equal(spawnSync(process.execPath, [source, word]).signal, "SIGKILL");
  }
  const { s, f, b } = coverageOf(file, new Float64Array(new Uint8Array(readFileSync(path)).buffer));
  assert.deepEqual([s, f, b].map(Object.values), [[3, 3, 3, 3, 0], [3, 0], [[1, 2]]]);
});
