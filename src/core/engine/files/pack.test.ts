import assert from "node:assert/strict";
import { chmodSync, mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { hasErrno } from "../../../lib/base/missing.ts";
import { needsPrivileges } from "../../../lib/base/testing-programs.ts";
import { listXattrs, setXattr } from "../../kernel/files/mod.ts";
import { packContents, packLayerContents, readableXattrsOf, xattrsOf } from "./pack.ts";

const capability = "security.capability";
/** CAP_NET_RAW, in the second revision of the format. */
const netRaw = Buffer.from("0100000200200000000000000000000000000000", "hex");

const acl = "system.posix_acl_access";
/** user::-w-, user:1:-w-, group::---, mask::-w-, other::--- */
const writeOnly = Buffer.from(
  "02000000 01000200ffffffff 0200020001000000 04000000ffffffff 10000200ffffffff 20000000ffffffff".replaceAll(" ", ""),
  "hex",
);

/** @returns false if the file system has no such attributes. */
function trySet(path: string, name: string, value: Uint8Array): boolean {
  try {
    setXattr(path, name, value);
    return true;
  } catch (error) {
    if (hasErrno(error, "ENOTSUP")) return false;
    throw error;
  }
}

/** The names of the attributes in the archive of a directory. */
function packedNames(pack: typeof packContents, directory: string): readonly string[] {
  let archive = "";
  pack(directory, (bytes) => {
    archive += Buffer.from(bytes).toString("latin1");
  });
  return archive.match(/(?<=SCHILY\.xattr\.)[^=]+/g) ?? [];
}

test("an attribute that is refused is left out of a copy, and the others stay", (t) => {
  using directory = mkdtempDisposableSync(`${tmpdir()}/weft-pack-`);
  chmodSync(directory.path, 0o755);
  const file = `${directory.path}/file`;
  writeFileSync(file, "");
  if (!trySet(file, "user.refused", Buffer.from("x")) || !trySet(file, acl, writeOnly)) return t.skip("no attributes");

  // As on an NFS server that squashes root, an attribute in `user` needs the right to read the file.
  const uid = process.geteuid?.() ?? 0;
  if (uid === 0) process.seteuid?.(65534);
  try {
    assert.throws(() => xattrsOf(file), { code: "EACCES" });
    assert.deepEqual([...readableXattrsOf(file).keys()], [acl]);
  } finally {
    process.seteuid?.(uid);
  }
});

test("a file keeps its capabilities if its attributes cannot be listed", needsPrivileges(), (t) => {
  // Unlike ext4, a tmpfs takes more names than a list can have.
  using directory = mkdtempDisposableSync("/dev/shm/weft-pack-");
  const file = `${directory.path}/file`;
  writeFileSync(file, "");
  const names = Array.from({ length: 300 }, (_, i) => `trusted.${i}`.padEnd(250, "x"));
  if (!names.every((name) => trySet(file, name, Buffer.from("x")))) return t.skip("no attributes");
  setXattr(file, capability, netRaw);
  assert.throws(() => listXattrs(file), { code: "E2BIG" });

  for (const pack of [packContents, packLayerContents]) {
    assert.deepEqual(packedNames(pack, directory.path), [capability]);
  }
});
