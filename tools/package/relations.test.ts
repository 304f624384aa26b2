// Lets apt resolve the deb's relations against each system's packages for Docker. test/installed/README.md has the sources.
import assert from "node:assert/strict";
import { mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { needsProgram } from "../../src/lib/base/testing-programs.ts";
import { run } from "./run.ts";

function describePackage(name: string, version: string, ...fields: readonly string[]): string {
  return [`Package: ${name}`, `Version: ${version}`, "Architecture: all", ...fields].join("\n");
}

const relations = readFileSync(join(import.meta.dirname, "debian/control"), "utf8").match(/^(Depends|Recommends):.*/gm);
const weft = describePackage("weft", "1", ...(relations ?? []));
const common =
  "nftables, netbase, iproute2, procps, util-linux, passwd, ca-certificates, tini, rsync (= 3.2.7), libstdc++6, libatomic1";
const base = describePackage("base", "1", `Provides: ${common}, libnftables1 (= 1.0.2), libc6 (= 2.35)`);
const runtime = [describePackage("containerd", "1.7", "Depends: runc"), describePackage("runc", "1.1")];

const keyring = describePackage("ubuntu-keyring", "2023");
const ubuntuDocker = describePackage("docker.io", "29.1", "Provides: docker-cli (= 29.1)");
const ubuntu = [
  keyring,
  ubuntuDocker,
  describePackage("docker-compose", "1.29", "Recommends: docker.io"),
  describePackage("docker-compose-v2", "2.40", "Depends: docker.io", "Provides: docker-compose (= 2.40)"),
];
const debian12 = [
  describePackage("docker.io", "20.10"),
  describePackage("docker-compose", "1.29", "Recommends: docker.io"),
];
const debian13 = [
  keyring,
  describePackage("docker.io", "26.1", "Recommends: docker-cli"),
  describePackage("docker-cli", "26.1"),
  describePackage("docker-compose", "2.26", "Recommends: docker-cli"),
];
const dockersOwn = [
  describePackage("docker-ce-cli", "5:29.1", "Recommends: docker-compose-plugin", "Conflicts: docker.io, docker-cli"),
  describePackage("docker-compose-plugin", "5.0"),
];

const systems = [
  { name: "Ubuntu", offered: ubuntu, installed: [keyring], added: [] },
  { name: "Ubuntu with Docker", offered: [...ubuntu, ...dockersOwn], installed: [keyring, ubuntuDocker], added: [] },
  { name: "Debian 12", offered: debian12, installed: [], added: [] },
  { name: "Debian 13", offered: debian13, installed: [], added: ["docker-cli", "docker-compose"] },
  {
    name: "Debian 12 with Docker's repository",
    offered: [...debian12, ...dockersOwn],
    installed: [],
    added: ["docker-ce-cli", "docker-compose-plugin"],
  },
];

for (const { name, offered, installed, added } of systems) {
  test(`on ${name}, the deb brings no daemon of Docker, and removes nothing`, needsProgram("apt-get"), async () => {
    using root = mkdtempDisposableSync(join(tmpdir(), "weft-relations-"));
    const write = (file: string, packages: readonly string[], field: string) =>
      writeFileSync(join(root.path, file), packages.map((one) => `${one}\n${field}\n\n`).join(""));
    write("Packages", [weft, ...runtime, ...offered], "Filename: none.deb\nSize: 1");
    write("status", [base, ...installed], "Status: install ok installed");
    mkdirSync(join(root.path, "etc/apt/apt.conf.d"), { recursive: true });
    // With another root directory, apt reads none of this machine's settings and lists.
    writeFileSync(join(root.path, "apt.conf"), `Dir "${root.path}"; Dir::State::status "${root.path}/status";\n`);

    const apt = ["APT_CONFIG=apt.conf", "apt-get", "--simulate", "--no-remove", "--with-source", "./Packages"];
    const output = await run(root.path, "env", ...apt, "install", "weft");

    assert.deepEqual(new Set(output.match(/(?<=^Inst )\S+/gm)), new Set(["weft", "containerd", "runc", ...added]));
  });
}
