// Decides which tests a command line means. Run as a program, it prints what must be installed for these tests, so that
// ./weft can set it up.
import { spawnSync } from "node:child_process";
import { existsSync, globSync } from "node:fs";
import { dirname, matchesGlob } from "node:path";
import { fileURLToPath } from "node:url";
import { about, firstTier, inBrowser, longFiles, ownMachines } from "../../test/files.ts";
import { dependentsOf, readImports } from "../checks/imports.ts";
import { readFailedFiles } from "./failed-files.ts";

export type PartName =
  | "check"
  | "unit"
  | "simulation"
  | "integration"
  | "installed"
  | "alone"
  | "full-kernel"
  | "machines";

/** Test files that run together. The part `check` has none. */
export interface Part {
  readonly name: PartName;
  readonly files: readonly string[];
  /** If set, only the tests whose name contains this text run. */
  readonly testName?: string;
}

/** The folders with the files of each part. The parts run in this order. */
const folders: Readonly<Record<PartName, readonly string[]>> = {
  check: [],
  unit: ["src/**/*.test.ts", "tools/**/*.test.ts", "test/faults/*.test.ts", "test/fuzz/*.test.ts"],
  simulation: ["test/simulation/**/*.test.ts"],
  integration: ["test/conformance/*.test.ts", "test/integration/**/*.test.ts"],
  // These tests install the Debian package on hosts that boot with systemd.
  installed: ["test/installed/*.test.ts"],
  // These tests run alone, because they need the whole machine, or decide by the time until an answer comes whether
  // there is one.
  alone: ["test/integration/alone/*.test.ts"],
  "full-kernel": ["test/full-kernel/**/*.test.ts"],
  // These tests boot machines of their own. Beside the one above, they would get too little of the processors.
  machines: ownMachines.map((name) => `test/${name}.test.ts`),
};
const partNames = Object.keys(folders) as readonly PartName[];
/** The words that a command line can have. `conformance` names a part of the integration tests. */
const known = ["first", "all", "changed", "failed", "conformance", ...partNames];

const pathOf = (name: string) => `test/${name}.test.ts`;
const firstFiles = firstTier.map(pathOf);
const nameOf = (path: string) => path.replace(/^test\/(.*)\.test\.ts$/, "$1");

function filesOf(home: string, part: PartName): readonly string[] {
  const found = folders[part].flatMap((pattern) => globSync(pattern, { cwd: home }).sort());
  return found.filter((file) => partOf(file) === part);
}

/** The number with which a test file's name begins. */
const fileNumber = /^\d{3}$/;
const isFile = (word: string) => word.endsWith(".ts") || fileNumber.test(word);

/**
 * Decides what runs. After a file, a word that is neither a part nor a file is taken as a part of tests' names.
 * @returns the parts, or the reason why the words are invalid
 */
export function chooseTests(home: string, words: readonly string[]): readonly Part[] | string {
  const given = words.length === 0 ? ["first"] : words;
  const others = given.filter((word) => !isFile(word) && !known.includes(word));
  const [testName] = others;
  if (others.length > 1 || (testName !== undefined && given.indexOf(testName) === 0)) {
    return `no part "${others.at(-1)}": expected ${known.join(", ")}, test files, or their numbers and a test's name`;
  }
  const wanted = given
    .filter((word) => word !== testName)
    .map((word) => (fileNumber.test(word) ? `test/**/${word}-*.test.ts` : word));
  const missing = wanted.find((word) => word.endsWith(".ts") && globSync(word, { cwd: home }).length === 0);
  if (missing !== undefined) return `no file "${missing}" below ${home}`;
  const files = [...new Set(wanted.flatMap((word) => filesFor(home, word)))];
  const parts = partNames.map((name) => ({
    ...{ name, files: files.filter((file) => partOf(file) === name) },
    ...(testName !== undefined && { testName }),
  }));
  if (files.length === 0 && wanted.includes("failed")) return "no test file failed when it last ran";
  const hasChecks = wanted.some((word) => ["first", "all", "changed", "check"].includes(word));
  return parts.filter((part) => (part.name === "check" ? hasChecks : part.files.length > 0));
}

function filesFor(home: string, word: string): readonly string[] {
  switch (word) {
    case "first":
      return [...filesOf(home, "unit"), ...filesOf(home, "simulation"), ...firstFiles];
    case "all":
      return [...longFiles.map(pathOf), ...partNames.flatMap((name) => filesOf(home, name))];
    case "changed":
      return testsOf(home, changedFiles(home));
    case "failed":
      return readFailedFiles(home).filter((file) => existsSync(`${home}${file}`));
    case "conformance":
      return filesOf(home, "integration").filter((file) => file.startsWith("test/conformance/"));
    default:
      return word.endsWith(".ts") ? globSync(word, { cwd: home }).sort() : filesOf(home, word as PartName);
  }
}

/**
 * The part that a file belongs to. Helpers that are tests too are in none of the `folders`; they run with the
 * integration tests.
 */
function partOf(file: string): PartName {
  return partNames.findLast((name) => folders[name].some((pattern) => matchesGlob(file, pattern))) ?? "integration";
}

/**
 * The files that differ from the main branch at the point where this branch left it. This includes new files and
 * changes that are not committed.
 */
function changedFiles(home: string): readonly string[] {
  const git = (...args: readonly string[]) => {
    const done = spawnSync("git", args, { cwd: home, encoding: "utf8" });
    return done.status === 0 ? done.stdout.split("\n").filter((line) => line !== "") : undefined;
  };
  const [since] = git("merge-base", "HEAD", "origin/main") ?? git("merge-base", "HEAD", "main") ?? ["HEAD"];
  const changed = git("diff", "--name-only", since ?? "HEAD") ?? [];
  return [...changed, ...(git("ls-files", "-o", "--exclude-standard") ?? [])];
}

/**
 * Whether a change of `path` may break the file or folder `subject` of src/. A file that is beside folders counts as a
 * part of all of them.
 */
function isAbout(subject: string, path: string): boolean {
  return path === subject || path.startsWith(`${subject}/`) || subject.startsWith(`${dirname(path)}/`);
}

/** Chooses the tests that are needed after a change of these files. */
export function testsOf(home: string, changed: readonly string[]): readonly string[] {
  const imports = readImports(home);
  const tests = partNames.flatMap((name) => filesOf(home, name));
  const isPure = (file: string) => ["unit", "simulation"].includes(partOf(file));
  // Integration tests are seldom about the files of src/ that they import, so only their imports of helpers count.
  const dependents = dependentsOf(imports, changed);
  const helpers = dependentsOf(
    imports,
    changed.filter((path) => /^test\/(integration|installed|full-kernel|conformance)\//.test(path)),
  );
  const sources = changed.filter((path) => path.startsWith("src/") && !/\.test\.ts$|\/testdata\//.test(path));
  const subjectsOf = (path: string) =>
    Object.keys(about).filter((name) => about[name]?.some((room) => isAbout(`src/${room}`, path)));
  const shared = /^(test\/support\/|package-lock\.json$|weftd?$|tools\/(setup\.sh|bundle\.ts|rootfs)$)/;
  const isFirstTier =
    changed.some((path) => shared.test(path)) || sources.some((path) => subjectsOf(path).length === 0);
  const subjects = new Set([...sources.flatMap(subjectsOf), ...(isFirstTier ? firstTier : [])].map(pathOf));
  if (changed.some((path) => /^(tools\/package\/|tools\/booted-host$|test\/support\/booted-host\.ts$)/.test(path))) {
    for (const file of filesOf(home, "installed")) subjects.add(file);
  }
  return tests.filter((file) => (isPure(file) ? dependents : helpers).has(file) || subjects.has(file));
}

/** Finds test files without a line in test/files.ts, and lines without files. Returns a line for each. */
export function findUnmappedTests(home: string): readonly string[] {
  const files = (["integration", "installed", "alone", "full-kernel", "machines"] as const)
    .flatMap((name) => filesOf(home, name))
    .map(nameOf);
  const fault = (text: string) => `test/files.ts: ${text}`;
  return [
    ...files.filter((name) => !(name in about)).map((name) => fault(`say in "about" which sources "${name}" is about`)),
    ...Object.keys(about)
      .filter((name) => !files.includes(name))
      .map((name) => fault(`there is no test "${name}"`)),
    ...firstTier.filter((name) => !files.includes(name)).map((name) => fault(`the first tier has no test "${name}"`)),
    ...longFiles.filter((name) => !files.includes(name)).map((name) => fault(`there is no long test "${name}"`)),
    ...[...new Set(Object.values(about).flat())]
      .filter((subject) => !existsSync(`${home}src/${subject}`))
      .map((subject) => fault(`there is no src/${subject}`)),
  ];
}

/** The functions of tools/setup.sh that these tests need, without the beginning "setup_". */
function needsOf(parts: readonly Part[]): readonly string[] {
  const files = parts.flatMap((part) => (part.name === "unit" || part.name === "simulation" ? [] : part.files));
  if (parts.every((part) => part.name === "check")) return [];
  const isFirst = files.every((file) => firstFiles.includes(file));
  const isMachine = parts.some(({ name }) => name === "full-kernel" || name === "machines");
  const hasPages = files.some((file) => inBrowser.includes(nameOf(file)));
  return [
    "first_tests",
    ...(isFirst ? [] : ["all_tests"]),
    ...(parts.some(({ name }) => name === "installed") ? ["installed_tests"] : []),
    ...(hasPages ? ["browser"] : []),
    ...(isMachine ? ["full_kernel"] : []),
  ];
}

if (import.meta.main) {
  const words = process.argv.slice(2);
  const isFaults = words[0] === "faults" || words[0] === "soak";
  const parts =
    isFaults || words[0] === "fuzz" || words[0] === "simulated-faults"
      ? []
      : chooseTests(fileURLToPath(new URL("../..", import.meta.url)), words);
  // If the words are invalid, the run itself reports it.
  const needs = typeof parts === "string" ? [] : isFaults ? ["first_tests", "all_tests"] : needsOf(parts);
  process.stdout.write(`${needs.join("\n")}\n`);
}
