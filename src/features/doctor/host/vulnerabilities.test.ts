import assert from "node:assert/strict";
import { test } from "node:test";
import type { Runtime } from "../../../swarm/feature/mod.ts";
import { findVulnerabilities } from "./vulnerabilities.ts";

const found = (name: Runtime["name"], version: string, source = "") => {
  const causes = findVulnerabilities({ name, version, source, ...(name === "containerd" && { pid: 7 }) });
  return causes.flatMap(({ what }) => what.match(/CVE-\d+-\d+/g) ?? []);
};
const of2025 = ["CVE-2025-31133", "CVE-2025-52565", "CVE-2025-52881"];

test("a release has the holes that were repaired after it", () => {
  assert.deepEqual(found("runc", "1.1.11"), ["CVE-2024-21626", ...of2025]);
  for (const version of ["1.1.12", "1.2.7", "1.3.2", "1.3.2-0ubuntu1~24.04.1"]) {
    assert.deepEqual(found("runc", version), of2025, version);
  }
  for (const version of ["1.2.8", "1.3.3", "1.4.0", "1.10.0", "2.0.0", ""]) {
    assert.deepEqual(found("runc", version), [], version);
  }
  assert.deepEqual(found("containerd", "1.7.28"), ["CVE-2024-25621"]);
  for (const version of ["1.7.29", "2.0.7", "2.2.0"]) assert.deepEqual(found("containerd", version), [], version);
});

test("a package of Debian has those that an update repairs", () => {
  assert.deepEqual(found("runc", "1.1.5+ds1", "1.1.5+ds1-1+b1"), ["CVE-2024-21626"]);
  assert.deepEqual(found("runc", "1.1.15+ds1", "1.1.15+ds1-2+b4"), of2025);
  assert.deepEqual(found("containerd", "1.6.20~ds1", "1.6.20~ds1-1+deb12u1"), ["CVE-2024-25621"]);
  const fixedIn = [
    ["runc", "1.1.5+ds1", "1.1.5+ds1-1+deb12u1"],
    ["runc", "1.1.15+ds1", "1.1.15+ds1-2+deb13u1"],
    ["containerd", "1.6.20~ds1", "1.6.20~ds1-1+deb12u3"],
    ["containerd", "1.7.24~ds1", "1.7.24~ds1-6+deb13u2"],
    ["runc", "1.0.0~rc93+ds1", "1.0.0~rc93+ds1-5+deb11u5"],
  ] as const;
  for (const [name, version, source] of fixedIn) assert.deepEqual(found(name, version, source), [], source);
});

test("the remedy is the command for the package that it came with", () => {
  const remedy = (runtime: Runtime) => findVulnerabilities(runtime)[0]?.remedy ?? "";
  const upgrade = "apt-get update && apt-get install --only-upgrade";
  assert.equal(
    remedy({ name: "runc", version: "1.1.5+ds1", source: "1.1.5+ds1-1" }),
    `${upgrade} runc; if apt has none, add Debian's security archive to its sources`,
  );
  assert.equal(
    remedy({ name: "containerd", version: "1.7.20", source: "8fc6bcff", pid: 7 }),
    `${upgrade} containerd.io; then weft restart; containers keep running`,
  );
});
