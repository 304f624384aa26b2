// The static checks: format and lint, types, imports between modules, lockfile, conformance copy, lint fixture. Each
// prints one line.

import { spawnSync } from "node:child_process";
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { findBlockingPrograms } from "./checks/blocking-programs.ts";
import { findInvalidCommands } from "./checks/commands.ts";
import { findHiddenFileErrors } from "./checks/hidden-errors.ts";
import { findOwnHttp2Sessions } from "./checks/http2-sessions.ts";
import { findImportProblems } from "./checks/imports.ts";
import { findContentsProblems } from "./checks/manual-contents.ts";
import { findDroppedFields } from "./checks/message-fields.ts";
import { findUncheckedKeys } from "./checks/record-keys.ts";
import { findInheritingPrograms } from "./checks/started-programs.ts";
import { findTranslationProblems } from "./checks/translation.ts";
import { findTypeErrors, openCompiler } from "./checks/types.ts";
import { projectFiles } from "./git.ts";
import { findManualProblems } from "./manual.ts";
import { checkScript, findMisplacedTests } from "./test-runner/choose.ts";
import { emptyResult, formatResult } from "./test-runner/model.ts";

const home = fileURLToPath(new URL("..", import.meta.url));
// Biome's own package lists binaries for systems we do not run on; its two Linux packages are the dependency.
const biome = `${home}node_modules/@biomejs/cli-linux-${process.arch}/biome`;

const files = projectFiles(home);
using compiler = openCompiler(home);

/** The tools must use the Node that runs this program, even if `PATH` has another one. */
const env = {
  ...process.env,
  PATH: `${fileURLToPath(new URL(".", `file://${process.execPath}`))}:${process.env["PATH"]}`,
};

interface Check {
  readonly name: string;
  /** Makes the check and returns a line for each problem. If there are none, the check has passed. */
  readonly run: () => readonly string[];
}

function command(...args: readonly string[]): readonly string[] {
  const [file, ...rest] = args;
  const done = spawnSync(file as string, rest, { cwd: home, encoding: "utf8", env });
  return done.status === 0 ? [] : `${done.stdout}${done.stderr}`.trimEnd().split("\n");
}

/** Checks that the linter still finds a fixture of faults, because its type-aware rules are young. */
function lintFixture(): readonly string[] {
  const directory = mkdtempSync(join(tmpdir(), "weft-lint-"));
  try {
    const config = JSON.parse(readFileSync(`${home}biome.json`, "utf8")) as Record<string, unknown>;
    const standalone = { ...config, $schema: undefined, files: { includes: ["**"] }, vcs: undefined };
    writeFileSync(join(directory, "biome.json"), JSON.stringify(standalone));
    copyFileSync(`${home}test/lint-fixture/faults.txt`, join(directory, "faults.ts"));
    const done = spawnSync(biome, ["lint", "--max-diagnostics=100", "."], {
      cwd: directory,
      encoding: "utf8",
      env,
    });
    const output = `${done.stdout}${done.stderr}`;
    return ["noFloatingPromises", "noMisusedPromises", "useExhaustiveSwitchCases", "noExplicitAny", "noEnum"]
      .filter((rule) => !output.includes(`/${rule}`))
      .map((rule) => `test/lint-fixture/faults.txt: ${rule} flagged nothing`);
  } finally {
    rmSync(directory, { recursive: true });
  }
}

/** Checks that the lockfiles do not name the registry with which they were made. */
function lockfiles(): readonly string[] {
  return files
    .filter((path) => path.endsWith("package-lock.json"))
    .filter((path) => readFileSync(`${home}${path}`, "utf8").includes('"resolved"'))
    .map((path) => `${path} holds download addresses; see .npmrc`);
}

/**
 * Checks that every check listed in checks.txt is still in the walkthrough, by name. The walkthrough may grow, but
 * never shrink.
 */
function walkthrough(): readonly string[] {
  const script = readFileSync(`${home}test/conformance/walkthrough`, "utf8");
  const present = new Set(Array.from(script.matchAll(/(?:check|fails|prints)\s+"([^"]*)"/g), (match) => match[1]));
  const wanted = readFileSync(`${home}test/conformance/checks.txt`, "utf8").trimEnd().split("\n");
  return wanted
    .filter((name) => !present.has(name))
    .map((name) => `test/conformance/walkthrough lost the check "${name}"`);
}

/** Finds comments that begin like half a sentence, which only who wrote them understands. */
function comments(): readonly string[] {
  return files
    .filter((path) => path.endsWith(".ts") && !path.includes("/gen/"))
    .flatMap((path) =>
      readFileSync(`${home}${path}`, "utf8")
        .split("\n")
        .flatMap((line, at) =>
          /^\s*(?:\/\*\*|\/\/|\*) (?:Of|What) /.test(line) ? [`${path}:${at + 1} is no whole sentence:${line}`] : [],
        ),
    );
}

const packageScripts = [
  ...["hooks.sh", "install.sh", "uninstall", "check-successor", "dpkg-hook", "tarball/setup", "docker-files"],
  "await-tasks",
  ...["preinst", "postinst", "prerm", "postrm"].map((name) => `debian/${name}`),
];

const checks: readonly Check[] = [
  { name: "format and lint", run: () => command(biome, "check", "--error-on-warnings", ".") },
  { name: "lint fixture", run: lintFixture },
  { name: "types", run: () => findTypeErrors(home, compiler.project) },
  { name: "imports between modules", run: () => findImportProblems(home, files) },
  { name: "HTTP/2 sessions", run: () => findOwnHttp2Sessions(home, files) },
  { name: "errors of files", run: () => findHiddenFileErrors(home, files) },
  { name: "variables of programs", run: () => findInheritingPrograms(home, files) },
  { name: "waits for programs", run: () => findBlockingPrograms(home, files) },
  { name: "keys of records", run: () => findUncheckedKeys(home, compiler.project, files) },
  { name: "fields of messages", run: () => findDroppedFields(home, compiler.project, files) },
  { name: "folders of tests", run: () => findMisplacedTests(home) },
  { name: "manual", run: () => findManualProblems(files) },
  { name: "contents of the manual", run: () => findContentsProblems(`${home}docs`) },
  { name: "commands of the translation", run: () => findTranslationProblems(home) },
  { name: "commands in texts", run: () => findInvalidCommands(home, compiler.project, files) },
  { name: "comments", run: comments },
  { name: "lockfiles", run: lockfiles },
  { name: "conformance checks", run: walkthrough },
  {
    name: "shell scripts",
    run: () =>
      ["weft", "weftd", "tools/setup.sh", "tools/machine.sh", ...packageScripts.map((name) => `tools/package/${name}`)]
        .flatMap((path) => command("sh", "-n", path))
        .concat(
          ["rootfs", "debian-suite", "hosts/full-kernel", "hosts/booted-host"].flatMap((name) =>
            command("bash", "-n", `tools/${name}`),
          ),
        ),
  },
];

const print = (line: string) => process.stdout.write(`${line}\n`);
let failed = 0;
for (const check of checks) {
  const problems = check.run();
  if (problems.length > 0) failed += 1;
  print(`${problems.length === 0 ? "ok     " : "not-ok "} ${check.name}`);
  for (const problem of problems.slice(0, 60)) print(`      | ${problem}`);
}
print(formatResult({ ...emptyResult(checkScript), passed: checks.length - failed, failed, seconds: process.uptime() }));
process.exitCode = failed === 0 ? 0 : 1;
