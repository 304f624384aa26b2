// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are the shell's expansions
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import * as fc from "fast-check";
import { readAssignments } from "./shell-assignments.ts";
import { searchOf } from "./testing-search.ts";

const names = ["DOCKER_OPTS", "A", "B"];
const before = new Map([["B", "earlier"]]);

function read(text: string): readonly string[] {
  const all = readAssignments(text, { path: "/etc/default/docker", before });
  const values = new Map([...before, ...all.map(({ name, value }) => [name, value] as const)]);
  return names.map((name) => values.get(name) ?? "unset");
}

function askShell(text: string): readonly string[] {
  const print = `printf '%s\\0' ${names.map((name) => `"\${${name}-unset}"`).join(" ")}`;
  const output = execFileSync("/bin/sh", ["-c", `${text}\n${print}`], { env: Object.fromEntries(before) });
  return String(output).split("\0").slice(0, -1);
}

const join = (parts: readonly string[]) => parts.join("");
const several = (...parts: readonly string[]) => fc.array(fc.constantFrom(...parts), { maxLength: 4 }).map(join);
const expansions = ["$DOCKER_OPTS/", "${DOCKER_OPTS}", "$A:", "${B}", "${A:-x y}", "${A-$B}", "${B:+-D}", "${A+ z}"];
const common = [...expansions, "--ip=127.0.0.1", "x#y", "\\\n", "\\$", '\\"', "\\\\", "\\n", "é", "*"];
const part = fc.oneof(
  several(...common, "\\ "),
  several(...common, " ", "\n", "'", " # ", ";", "~").map((text) => `"${text}"`),
  several(...common, " ", "\n", '"', "`").map((text) => `'${text}'`),
);
const name = fc.constantFrom(...names);
const assignment = fc.tuple(name, fc.constant("="), fc.array(part, { maxLength: 3 }).map(join)).map(join);
const assignments = fc.array(assignment, { minLength: 1, maxLength: 2 }).map((all) => all.join(" "));
const command = fc.oneof(
  assignments,
  assignments.map((text) => `export ${text}`),
  fc.tuple(fc.constantFrom("export ", "unset "), name).map(join),
);
const lineEnd = fc.constantFrom("\n", "\n\n\t", ' # it\'s "a" $(comment) \\\n', "; ", ";\n", "\n#A=1\n");
const file = fc.array(fc.tuple(command, lineEnd).map(join), { maxLength: 5 }).map(join);

test("generated files give what the shell gives, also as Windows saves them", async () => {
  const property = fc.property(file, (text) => {
    const expected = askShell(text);
    assert.deepEqual(read(text), expected);
    assert.deepEqual(read(`\uFEFF${text.replaceAll("\n", "\r\n")}`), expected);
  });
  const { seed, count } = searchOf({ sample: 60, round: 2000 });
  await fc.assert(property, { seed, numRuns: count });
});

test("all else is an error with the file, the line and what to do, and without the value", () => {
  for (const [text, advice] of [
    ['DOCKER_OPTS = "secret"', /without spaces around/],
    ["DOCKER_OPTS=--secret --icc=false", /with quotes/],
    ['DOCKER_OPTS+=" secret"', /write NAME="value"/],
    ["if true; then A=secret; fi", /remove commands/],
    [". /etc/secret", /remove commands/],
    ['A="$(secret)"', /runs no commands/],
    ["A=`secret`", /runs no commands/],
    ['A="secret\nB=1', /add the closing one/],
    ["A='secret\nB=1", /add the closing one/],
    ["A=secret&b", /in quotes/],
    ["A=~/secret", /in quotes/],
    ["A=secret$$", /for a dollar sign/],
    ["A=${B%secret}", /for a dollar sign/],
    ["A=${B:-secret", /for a dollar sign/],
  ] as const) {
    const attempt = () => read(`# A comment\nA="two\nlines"\n${text}`);
    assert.throws(attempt, /^SyntaxError: \/etc\/default\/docker, line 4: (?!.*secret)/, text);
    assert.throws(attempt, advice, text);
  }
});
