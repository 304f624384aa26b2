import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { firstTier } from "../../test/files.ts";
import { chooseTests, type Part, testsOf } from "./choose.ts";

const home = fileURLToPath(new URL("../..", import.meta.url));

function chosen(...words: readonly string[]) {
  const parts = chooseTests(home, words);
  assert.ok(typeof parts !== "string", String(parts));
  return { names: parts.map(({ name }) => name), files: parts.flatMap(({ files }) => files) };
}

test("without words the first tier runs, and nothing that needs a virtual machine", () => {
  const { names, files } = chosen();
  assert.deepEqual(names, ["check", "unit", "simulation", "integration", "installed", "alone"]);
  assert.equal(files.filter((file) => /^test\/(integration|installed)/.test(file)).length, firstTier.length - 1);
});

test("all runs every part, the first tier's files too", () => {
  const all = chosen("all");
  assert.deepEqual(all.names, [
    "check",
    "unit",
    "simulation",
    "integration",
    "installed",
    "alone",
    "full-kernel",
    "machines",
  ]);
  assert.deepEqual(
    chosen().files.filter((file) => !all.files.includes(file)),
    [],
  );
});

test("on hosts the first tier runs only what its own set-up brings", () => {
  const brought = ["ip", "nft", "sh", "curl", "ss", "busybox", "iptables", "ping", "sysctl"];
  for (const name of firstTier) {
    const text = readFileSync(`${home}/test/${name}.test.ts`, "utf8");
    const programs = [...text.matchAll(/\binHost\([^,]+,\s*"([^"]+)"/g)].map(([, program = ""]) => program);
    assert.deepEqual(
      programs.filter((program) => !brought.includes(program)),
      [],
      name,
    );
  }
});

test("parts and files can be named together, each file runs once", () => {
  const { names, files } = chosen(
    "conformance",
    "test/conformance/walkthrough.test.ts",
    "tools/test-runner/choose.test.ts",
  );
  assert.deepEqual(names, ["unit", "integration"]);
  assert.deepEqual(files, ["tools/test-runner/choose.test.ts", "test/conformance/walkthrough.test.ts"]);
});

test("a file is named by its number, and a test in it by a part of its name", () => {
  const [part] = chooseTests(home, ["290", "keeps the client's address"]) as readonly Part[];
  assert.deepEqual(part, {
    ...{ name: "integration", files: ["test/integration/network/ingress/routing-mesh.test.ts"] },
    testName: "keeps the client's address",
  });
  assert.deepEqual(chosen("250").files, [
    "test/integration/network/drivers/macvlan/connectivity.test.ts",
    "test/full-kernel/kernel/machine.test.ts",
  ]);
  assert.match(String(chooseTests(home, ["290", "one", "two"])), /no part "two"/);
});

test("what is no part and no file is named", () => {
  assert.match(String(chooseTests(home, ["uint"])), /no part "uint": expected first, all, changed/);
  assert.match(String(chooseTests(home, ["test/none.test.ts"])), /no file "test\/none\.test\.ts"/);
});

test("a change calls for the tests of its room, and for the unit tests whose imports lead to it", () => {
  const dns = testsOf(home, ["src/network/dns/forwarder.ts"]);
  for (const file of ["src/network/dns/forwarder.test.ts", "test/integration/network/dns/resolver.test.ts"])
    assert.ok(dns.includes(file), file);
  assert.ok(!dns.includes("test/integration/network/drivers/macvlan/connectivity.test.ts"));
  assert.ok(
    testsOf(home, ["src/network/networks.ts"]).includes(
      "test/integration/network/drivers/macvlan/connectivity.test.ts",
    ),
  );
  assert.ok(
    testsOf(home, ["test/integration/network/ingress/mesh-world.ts"]).includes(
      "test/integration/network/ingress/routing-mesh.test.ts",
    ),
  );
});

test("a change of what everything uses calls for the first tier", () => {
  for (const path of ["src/base/errors.ts", "test/support/lab.ts"]) {
    const files = testsOf(home, [path]);
    for (const name of firstTier) assert.ok(files.includes(`test/${name}.test.ts`), `${path}: ${name}`);
    assert.ok(!files.includes("test/integration/engine/logs/reading-and-rotation.test.ts"), path);
  }
  assert.deepEqual(testsOf(home, ["docs/install.md"]), []);
});

test("each lab and each dockerd has a name of its own: files run side by side", () => {
  const opened = /with(?:Lab|Dockerd)\(\s*(?:\{ name: )?"(\w+)"/g;
  const names = globSync("test/**/*.ts", { cwd: home }).flatMap((file) =>
    Array.from(readFileSync(`${home}${file}`, "utf8").matchAll(opened), ([, name]) => name),
  );
  assert.ok(names.length > 50, `${names.length} found`);
  assert.deepEqual(
    names.filter((name, i) => names.indexOf(name) !== i),
    [],
  );
});
