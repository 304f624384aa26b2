import assert from "node:assert/strict";
import {
  chmodSync,
  existsSync,
  linkSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, test } from "node:test";
import { needsPrivileges } from "../../../../lib/base/testing-programs.ts";
import { makeNode, setXattr } from "../../../kernel/files/mod.ts";
import { writeIndex } from "./context-index.ts";
import { digestSelection } from "./digest.ts";
import { NothingSelected } from "./select.ts";
import { type CopyTask, perform } from "./tasks.ts";
import { find, follow, namesIn, rootOf } from "./tree.ts";

const skip = process.getuid?.() === 0 ? false : "only root can set owners and make devices";
const root = { uid: 0, gid: 0 };
let place = "";

beforeEach(() => {
  place = mkdtempSync(join(tmpdir(), "weft-build-files-"));
});
afterEach(() => rmSync(place, { recursive: true, force: true }));

/** Makes a directory from texts by path. A path that ends with `/` is a directory, and `-> x` makes a link. */
function make(name: string, files: Readonly<Record<string, string>>): string {
  const directory = join(place, name);
  mkdirSync(directory);
  for (const [path, text] of Object.entries(files)) {
    const target = join(directory, path);
    mkdirSync(path.endsWith("/") ? target : dirname(target), { recursive: true });
    if (text.startsWith("-> ")) symlinkSync(text.slice(3), target);
    else if (!path.endsWith("/")) writeFileSync(target, text);
  }
  return directory;
}

function copyTask(
  context: string,
  lower: readonly string[],
  options: Partial<CopyTask> & { sources: readonly string[] },
) {
  const { sources, ...rest } = options;
  const selection = { tree: [context], sources, excluded: [], ignored: [], hasParents: false, ...options.selection };
  const plain = { kind: "copy", upper: make("upper", {}), lower, destination: "/", owner: root, mode: "" } as const;
  return { ...plain, links: undefined, ...rest, selection };
}

test("a tree shows layers as overlay does", needsPrivileges(), () => {
  const lower = make("lower", { "etc/old": "old", "etc/both": "low", "gone/x": "", "new/hidden": "" });
  const upper = make("upper", { "etc/both": "up", "new/": "", link: "-> /etc/../../etc/both", loop: "-> loop" });
  makeNode(join(upper, "gone"), 0o020000, 0);
  setXattr(join(upper, "new"), "trusted.overlay.opaque", Buffer.from("y"));
  const tree = [upper, lower];
  assert.deepEqual(
    namesIn(rootOf(tree)).filter((name) => find(rootOf(tree), name) !== undefined),
    ["etc", "link", "loop", "new"],
  );
  const read = (path: string) => readFileSync(follow(tree, path).entry?.path.hostPath() ?? "", "utf8");
  assert.equal(read("/etc/old"), "old");
  assert.equal(read("link"), "up");
  assert.equal(follow(tree, "/link").path, "/etc/both");
  assert.equal(follow(tree, "/new/hidden").entry, undefined);
  assert.equal(follow(tree, "/../..").entry?.path.hostPath(), upper);
  assert.throws(() => follow(tree, "/loop/x"), /too many links/);
});

test("COPY puts files, directories and links where Docker does", { skip }, () => {
  const context = make("context", {
    a: "a",
    "d/b": "b",
    "d/c/e": "e",
    "d/left": "",
    link: "-> a",
    "d/l": "-> /nowhere",
  });
  const lower = make("lower", { "app/old": "", "etc/file": "" });
  chmodSync(join(lower, "app"), 0o711);
  utimesSync(join(context, "a"), 5, 5);
  const sources = ["a", "li[n]k", "d/"];
  const task = copyTask(context, [lower], {
    sources,
    destination: "/app/",
    owner: { uid: 5, gid: 6 },
    mode: "u=rwX,go=",
    selection: { tree: [context], sources, excluded: [], ignored: ["d/left"], hasParents: false },
  });
  perform(task);
  const at = (path: string) => lstatSync(join(task.upper, path));
  assert.equal(readFileSync(join(task.upper, "app/link"), "utf8"), "a");
  assert.equal(readlinkSync(join(task.upper, "app/l")), "/nowhere");
  assert.equal(existsSync(join(task.upper, "app/left")), false);
  assert.equal(existsSync(join(task.upper, "app/old")), false);
  assert.equal(at("app").mode & 0o7777, 0o711);
  assert.equal(at("app/c").mode & 0o7777, 0o700);
  assert.deepEqual([at("app/c/e").uid, at("app/c/e").gid, at("app/c/e").mode & 0o7777], [5, 6, 0o600]);
  assert.equal(at("app/a").mtimeMs, 5000);
});

test("COPY follows links of the image only inside it", { skip }, () => {
  const context = make("context", { a: "a" });
  const lower = make("lower", { "real/": "", out: `-> ${place}/outside`, inner: "-> /real", "etc/passwd": "-> /real" });
  make("outside", {});
  const task = copyTask(context, [lower], { sources: ["a"], destination: "/out/" });
  perform(task);
  assert.equal(existsSync(join(place, "outside/a")), false);
  assert.ok(existsSync(join(task.upper, place, "outside/a")));
  perform({ ...task, destination: "/inner/x" });
  assert.ok(existsSync(join(task.upper, "real/x")));
});

test("COPY refuses what cannot be", { skip }, () => {
  const context = make("context", { a: "a", "d/b": "b" });
  const lower = make("lower", { file: "", "dir/a/x": "" });
  const task = copyTask(context, [lower], { sources: ["nosuch"] });
  assert.throws(() => perform(task), NothingSelected);
  const of = (source: string, destination: string) => () =>
    perform({ ...task, selection: { ...task.selection, sources: [source] }, destination });
  assert.throws(of("../../etc/passwd", "/"), NothingSelected);
  assert.throws(of("d", "/file"), /cannot copy to non-directory: \/file/);
  assert.throws(of("a", "/dir/"), /cannot replace to directory \/dir\/a with file/);
});

test("COPY --parents keeps directories, after the pivot", { skip }, () => {
  const context = make("context", { "x/y/a.txt": "", "x/b.txt": "", "x/c.md": "" });
  const sources = ["x/./**/*.txt"];
  const selection = { tree: [context], sources, excluded: [], ignored: [], hasParents: true };
  const task = copyTask(context, [], { sources, selection, destination: "/out/" });
  perform(task);
  assert.deepEqual(namesIn(rootOf([join(task.upper, "out")])), ["b.txt", "y"]);
  assert.ok(existsSync(join(task.upper, "out/y/a.txt")));
});

test("a digest tells different files apart, but not when they were written", { skip }, () => {
  const context = make("context", { "d/a": "a", "d/b": "b" });
  const selection = { tree: [context], sources: ["d"], excluded: [], ignored: [], hasParents: false };
  const digest = () => perform({ kind: "digest", index: undefined, selection });
  const before = digest();
  utimesSync(join(context, "d/a"), 1, 1);
  assert.equal(digest(), before);
  chmodSync(join(context, "d/a"), 0o600);
  const changed = digest();
  assert.notEqual(changed, before);
  writeFileSync(join(context, "d/a"), "x");
  assert.notEqual(digest(), changed);
});

test("a layer is linked with what it deletes, and its deletions are listed", needsPrivileges(), () => {
  const lower = make("lower", { "d/gone": "", "o/hidden": "", "o/sub/old": "", kept: "" });
  const layer = make("layer", { "d/new": "new", "o/sub/new": "" });
  makeNode(join(layer, "d/gone"), 0o020000, 0);
  setXattr(join(layer, "o"), "trusted.overlay.opaque", Buffer.from("y"));
  const to = make("to", {});
  perform({ kind: "link", from: layer, to });
  assert.equal(lstatSync(join(to, "d/new")).ino, lstatSync(join(layer, "d/new")).ino);
  assert.deepEqual(namesIn(rootOf([to, lower])), ["d", "kept", "o"]);
  assert.equal(follow([to, lower], "d/gone").entry, undefined);
  assert.equal(follow([to, lower], "o/hidden").entry, undefined);
  const deleted = join(place, "deleted");
  assert.equal(perform({ kind: "deleted", layers: [layer], lower: [lower], place: deleted }), deleted);
  assert.ok(existsSync(join(deleted, "d/gone")) && existsSync(join(deleted, "o/hidden")));
  assert.deepEqual(namesIn(rootOf([join(deleted, "o/sub")])), ["old"]);
  assert.equal(perform({ kind: "deleted", layers: [lower], lower: [], place: join(place, "none") }), "");
});

test("a layer is not linked if its archive cannot have one of its files", { skip }, () => {
  const withSocket = make("socket", { a: "", "d/": "" });
  makeNode(join(withSocket, "d/socket"), 0o140000, 0);
  const to = make("to", {});
  for (const from of [withSocket, make("named", { a: "", "d/.wh.b": "" })]) {
    assert.equal(perform({ kind: "link", from, to }), "");
    assert.deepEqual(namesIn(rootOf([to])), []);
  }
});

test("files of a context become files of a layer without a copy, but only once", { skip }, () => {
  const context = make("context", { a: "a", b: "b" });
  linkSync(join(context, "b"), join(context, "c"));
  const task = copyTask(context, [], { sources: ["a", "b", "c"], destination: "/x/", links: "once" });
  perform(task);
  const inode = (path: string) => lstatSync(path).ino;
  assert.equal(inode(join(task.upper, "x/a")), inode(join(context, "a")));
  assert.notEqual(inode(join(task.upper, "x/b")), inode(join(context, "b")));
  assert.equal(inode(join(task.upper, "x/b")), inode(join(task.upper, "x/c")));
  perform({ ...task, destination: "/y/" });
  assert.notEqual(inode(join(task.upper, "y/a")), inode(join(context, "a")));
});

test("an attribute that is refused does not fail the digest", needsPrivileges(), () => {
  const context = make("context", { a: "" });
  const { selection } = copyTask(context, [], { sources: ["a"] });
  // The index spares reading the file, so only its attribute is refused.
  const index = join(place, "index");
  writeIndex(index, new Map([["a", { kind: "file", mode: 0, modifiedNs: "0", size: 0, target: "", digests: [] }]]));
  for (const path of [place, index]) chmodSync(path, 0o755);
  chmodSync(join(context, "a"), 0);
  const expected = digestSelection(selection, index);

  setXattr(join(context, "a"), "user.refused", Buffer.from("x"));
  process.seteuid?.(65534);
  try {
    assert.equal(digestSelection(selection, index), expected);
  } finally {
    process.seteuid?.(0);
  }
});
