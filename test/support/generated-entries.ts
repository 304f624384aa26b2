// Sequences of archive entries with few names, so that names repeat and change their type, and a folder to unpack them in.
import assert from "node:assert/strict";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import * as fc from "fast-check";
import { encodeEntry, paddingOf, type TarKind, tarEnd } from "../../src/core/engine/files/tar.ts";
import { makeNode } from "../../src/core/kernel/files/mod.ts";

export interface Entry {
  readonly name: string;
  readonly kind: TarKind;
  /** A link's target, or a file's content. */
  readonly value: string;
}

/** The number of /dev/null. */
export const nullDevice = 0x103;
const secret = "the content of a file outside";
const names = ["a", "b", "a/a", "a/b", "a/b/a", "a/b/f", "a/f", "f"];

/** Several archives for one folder. Their links and paths lead to `outside`, which is beside that folder. */
export function archivesFor(outside: string): fc.Arbitrary<readonly (readonly Entry[])[]> {
  const name = fc.constantFrom(...names);
  const escaping = fc.constantFrom(outside, `${outside}/f`, "../outside", "../outside/f", "../../outside");
  const entry = (kind: TarKind, value: fc.Arbitrary<string>, path: fc.Arbitrary<string> = name) =>
    fc.record({ kind: fc.constant(kind), name: path, value });
  const empty = fc.constant("");
  const any = fc.oneof(
    { weight: 8, arbitrary: entry("file", fc.constantFrom("", "one", "two")) },
    { weight: 6, arbitrary: entry("directory", empty) },
    { weight: 6, arbitrary: entry("symlink", fc.oneof(escaping, name)) },
    { weight: 2, arbitrary: entry("link", fc.oneof(escaping, name)) },
    entry("fifo", empty),
    entry("character", empty),
    entry("file", fc.constant("one"), escaping),
  );
  // Most names are below `a`, so this link makes many of them lead out.
  const redirect = entry("symlink", fc.constant(outside), fc.constant("a"));
  const entries = fc.array(fc.oneof({ weight: 5, arbitrary: any }, redirect), { minLength: 1, maxLength: 6 });
  return fc.array(entries, { minLength: 1, maxLength: 3 });
}

/** Contents are encoded in Latin-1, so that they can have any bytes. */
export function tarOf(entries: readonly Entry[]): Buffer {
  const common = { mode: 0o751, uid: 7, gid: 7, mtimeSeconds: 1, device: { major: 1, minor: 3 }, xattrs: new Map() };
  const blocks = entries.flatMap(({ name, kind, value }) => {
    const content = Buffer.from(kind === "file" ? value : "", "latin1");
    const linkName = kind === "file" ? "" : value;
    const header = encodeEntry({ ...common, name, kind, linkName, sizeBytes: content.length });
    return [header, content, Buffer.alloc(paddingOf(content.length))];
  });
  return Buffer.concat([...blocks, tarEnd]);
}

/** A temporary directory with `folder`, which unpackers may change, and `outside`, which has the same names. */
export class UnpackArea implements Disposable {
  readonly #root = fs.mkdtempSync(join(tmpdir(), "weft-unpack-"));
  readonly #parent = join(this.#root, "1/2/3");
  readonly folder = join(this.#parent, "folder");
  readonly outside = join(this.#parent, "outside");
  readonly #scratch = join(this.#parent, "scratch");
  #before: readonly string[] = [];

  constructor() {
    this.reset();
  }

  reset(): void {
    fs.rmSync(join(this.#root, "1"), { recursive: true, force: true });
    for (const path of [this.folder, this.#scratch, join(this.outside, "b")]) fs.mkdirSync(path, { recursive: true });
    for (const name of ["f", "b/f"]) {
      fs.writeFileSync(join(this.outside, name), secret);
      // After so long, a read updates the access time with `relatime` too.
      fs.utimesSync(join(this.outside, name), 1000, 1000);
    }
    this.#before = this.#describeOutside();
  }

  newDirectory(): string {
    return fs.mkdtempSync(`${this.#scratch}/`);
  }

  /** Makes a directory with the entries, for unpackers that read one. Later entries replace earlier ones. */
  treeOf(entries: readonly Entry[], root = this.newDirectory()): string {
    const ensureDirectory = (path: string) => {
      if (path !== root) ensureDirectory(dirname(path));
      const stat = fs.lstatSync(path, { throwIfNoEntry: false });
      if (stat?.isDirectory() === false) fs.unlinkSync(path);
      fs.mkdirSync(path, { recursive: true });
    };
    ensureDirectory(root);
    for (const { name, kind, value } of entries.filter((entry) => names.includes(entry.name))) {
      const path = join(root, name);
      ensureDirectory(path);
      if (kind === "directory") continue;
      fs.rmSync(path, { recursive: true });
      if (kind === "symlink") fs.symlinkSync(value, path);
      else if (kind === "fifo") makeNode(path, fs.constants.S_IFIFO | 0o644, 0);
      else if (kind === "character") makeNode(path, fs.constants.S_IFCHR | 0o644, nullDevice);
      else fs.writeFileSync(path, value);
    }
    return root;
  }

  /** Fails if anything outside was read or changed. */
  check(): void {
    assert.deepEqual(this.#describeOutside(), this.#before);
    for (const { path, stat } of [...walk(this.folder), ...walk(this.#scratch)]) {
      if (stat.isFile()) assert.ok(!fs.readFileSync(path).includes(secret), `${path} has a file from outside`);
    }
  }

  [Symbol.dispose](): void {
    fs.rmSync(this.#root, { recursive: true });
  }

  #describeOutside(): readonly string[] {
    return [...walk(this.#root, [this.folder, this.#scratch])].map(({ path, stat }) => {
      const changed = path === this.#parent ? 0 : stat.ctimeMs;
      return [path, stat.mode, stat.uid, stat.nlink, changed, stat.isFile() ? stat.atimeMs : 0].join(" ");
    });
  }
}

function* walk(path: string, skipped: readonly string[] = []): Generator<{ path: string; stat: fs.Stats }> {
  if (skipped.includes(path)) return;
  const stat = fs.lstatSync(path);
  yield { path, stat };
  if (stat.isDirectory()) for (const name of fs.readdirSync(path)) yield* walk(join(path, name), skipped);
}
