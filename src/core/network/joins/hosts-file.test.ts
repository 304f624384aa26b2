import assert from "node:assert/strict";
import { appendFileSync, existsSync } from "node:fs";
import { lstat, mkdtempDisposable, readFile, stat, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { parseIp } from "../../../lib/base/ip.ts";
import { getXattr, setXattr } from "../../kernel/files/mod.ts";
import { updateHostsFile, withEntries } from "./hosts-file.ts";

const entry = (name: string) => ({ address: parseIp("10.0.1.2"), name });
const none = { entries: [], keptDomains: [] };

test("the operator's lines stay as they are, also those in Weft's zone", () => {
  const own = "127.0.0.1\tlocalhost\r\n\n# a note\n10.0.1.9 mine.app.weft\n";
  const written = withEntries(own, { ...none, entries: [entry("web.app.weft")] });
  assert.equal(written, `${own}10.0.1.2 web.app.weft # written by weftd\n`);
  assert.equal(withEntries(`${written}10.1.1.1 later`, none), `${own}10.1.1.1 later`);
  assert.match(withEntries("::1 last", { ...none, entries: [entry("web.app.weft")] }), /^::1 last\n10\.0\.1\.2 /);
});

test("the lines of a network whose names are not known yet stay", () => {
  const written = withEntries("", { ...none, entries: [entry("web.app.weft"), entry("db.back.weft")] });
  assert.equal(
    withEntries(written, { ...none, keptDomains: ["back.weft"] }),
    "10.0.1.2 db.back.weft # written by weftd\n",
  );
});

test("an alias cannot give the host another name", () => {
  const names = ["bank.example x.app.weft", "x\n10.6.6.6 bank.example #.app.weft", "x\tbank.example#.app.weft"];
  assert.equal(withEntries("", { ...none, entries: names.map(entry) }), "");
});

test("a file keeps its link, its mode and bytes that are no UTF-8", async () => {
  await using directory = await mkdtempDisposable(`${tmpdir()}/weft-hosts-`);
  const [path, link] = [`${directory.path}/real`, `${directory.path}/hosts`];
  const own = Buffer.from("# caf\xe9\n", "latin1");
  await writeFile(path, own, { mode: 0o640 });
  await symlink(path, link);

  await updateHostsFile(link, { ...none, entries: [entry("web.app.weft")] });
  assert.match(await readFile(path, "latin1"), /web\.app\.weft/);
  await updateHostsFile(link, none);
  assert.deepEqual(await readFile(path), own);
  assert.equal((await stat(path)).mode & 0o777, 0o640);
  assert.ok((await lstat(link)).isSymbolicLink());
});

test("a file keeps its access control list", async () => {
  await using directory = await mkdtempDisposable(`${tmpdir()}/weft-hosts-`);
  const path = `${directory.path}/hosts`;
  await writeFile(path, "127.0.0.1 localhost\n");
  // The kernel's form of user::rw-, user:1000:rw-, group::r--, mask::rw- and other::r--.
  const entries = ["01000600ffffffff", "02000600e8030000", "04000400ffffffff", "10000600ffffffff", "20000400ffffffff"];
  const list = Uint8Array.fromHex(`02000000${entries.join("")}`);
  setXattr(path, "system.posix_acl_access", list);

  await updateHostsFile(path, { ...none, entries: [entry("web.app.weft")] });
  assert.match(await readFile(path, "latin1"), /web\.app\.weft/);
  assert.deepEqual(getXattr(path, "system.posix_acl_access"), list);
});

test("lines that are right are not moved, and ours are found after an editor has changed their ends", () => {
  const update = { ...none, entries: [entry("web.app.weft"), entry("db.app.weft")] };
  const appended = `${withEntries("", update)}10.1.1.1 later\n`;
  assert.equal(withEntries(appended, update), appended);
  assert.equal(withEntries(appended.replaceAll("\n", "\r\n"), none), "10.1.1.1 later\r\n");
});

test("a link to a missing file stays a link", async () => {
  await using directory = await mkdtempDisposable(`${tmpdir()}/weft-hosts-`);
  const [path, link] = [`${directory.path}/real`, `${directory.path}/hosts`];
  await symlink(path, link);
  await updateHostsFile(link, { ...none, entries: [entry("web.app.weft")] });
  assert.match(await readFile(path, "latin1"), /web\.app\.weft/);
});

test("a line that somebody adds during the write is kept", async () => {
  await using directory = await mkdtempDisposable(`${tmpdir()}/weft-hosts-`);
  const path = `${directory.path}/hosts`;
  await writeFile(path, "127.0.0.1 localhost\n");

  const updating = updateHostsFile(path, { ...none, entries: [entry("web.app.weft")] });
  while (!existsSync(`${path}.weft`)) await nextTurn();
  appendFileSync(path, "10.1.1.1 added\n");
  await updating;
  assert.match(await readFile(path, "latin1"), /^127\.0\.0\.1 localhost\n10\.1\.1\.1 added\n10\.0\.1\.2 web/);
});
