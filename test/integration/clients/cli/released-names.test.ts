// Compares the tables of commands, flags, daemon.json keys and labels with those of the last release.
// `spellings.test.ts` has the values of labels, and `tools/api/released.test.ts` the API. No host is started.
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { type Command, type Option, parseArguments } from "../../../../src/clients/cli/command.ts";
import { allCommands } from "../../../../src/clients/cli/commands.ts";
import { messageOf } from "../../../../src/lib/base/errors.ts";
import type { Label } from "../../../../src/lib/base/labels/model.ts";
import { labelTable } from "../../../../src/lib/base/labels/table.ts";
import * as daemon from "../../../../src/server/daemon/options.ts";
import { commandProblems } from "../../../../tools/checks/command-line.ts";
import { textsOfPage } from "../../../../tools/checks/commands.ts";
import { unpackRelease } from "../../../support/earlier-release.ts";

async function loadRelease() {
  using tree = await unpackRelease("3c597170b");
  const load = (file: string) => import(`${tree.path}/src/${file}.ts`);
  const commands: readonly Command[] = (await load("clients/cli/commands")).commands;
  const parse: typeof parseArguments = (await load("clients/cli/command")).parseArguments;
  const labels: Readonly<Record<string, Label>> = (await load("lib/base/labels/table")).labelTable;
  const daemonOptions: typeof daemon = await load("server/daemon/options");
  return { commands, parse, labels, daemonOptions };
}

const released = await loadRelease();

const sampleValues = [
  "word",
  "0",
  "1",
  "8080",
  "30s",
  "2m",
  "24h",
  "7d",
  "192.0.2.1",
  "10.0.0.0/8",
  "a=81",
  "me@a.test",
];

/** The samples, and the words in the flag's help, that the release took as the flag's value. */
function valuesOf({ about, value = "", takes }: Option): readonly string[] {
  // Without `takes` any text passed the command line, but only the choices in the help worked.
  if (takes === undefined) return /: (\w+) or (\w+)$/.exec(about)?.slice(1) ?? ["word"];
  const named = `${takes.expected} ${value} ${about}`.match(/\w[\w.:/=@-]*/g) ?? [];
  return [...new Set([...sampleValues, ...named])].filter((text) => takes.fits(text));
}

function spellingsOf(name: string, option: Option): readonly (readonly string[])[] {
  const { short, value } = option;
  const flags = [`--${name}`];
  if (short) flags.push(`-${short}`);

  return flags.flatMap((flag) => (value === undefined ? [[flag]] : valuesOf(option).map((text) => [flag, text])));
}

/** Each spelling of a flag, alone and beside each other flag, with each number of arguments. */
function candidatesFor({ takes = [], options = {} }: Command): readonly (readonly string[])[] {
  const all = Object.entries(options);
  /** The flag with a value, and the flags that it requires. */
  const complete = (first: string) => {
    const names = new Set([first]);
    for (const name of names) for (const other of options[name]?.requires ?? []) names.add(other);
    return all.flatMap(([name, option]) => (names.has(name) ? (spellingsOf(name, option)[0] ?? []) : []));
  };
  const required = all.flatMap(([name, { isRequired }]) => (isRequired ? complete(name) : []));
  const singles = [[], ...all.flatMap(([name, option]) => spellingsOf(name, option))];
  const companions = [[], ...all.map(([name]) => complete(name))];
  const wordLists = Array.from({ length: takes.length + 2 }, (_, count) => Array<string>(count).fill("word"));
  return singles.flatMap((single) =>
    companions.flatMap((companion) => wordLists.map((words) => [...required, ...companion, ...single, ...words])),
  );
}

function errorOf(run: () => unknown): string | undefined {
  try {
    run();
    return undefined;
  } catch (error) {
    return messageOf(error);
  }
}

test("each command line of the release's help leads to its command, and is accepted", (t) => {
  const problems = new Set<string>();
  let count = 0;
  for (const before of released.commands) {
    const lines = candidatesFor(before).filter((line) => !errorOf(() => released.parse(before, line, () => {})));
    count += lines.length;
    const tried = new Set(lines.flat());
    if (lines.length === 0) problems.add(`weft ${before.name} was not tried`);
    for (const name of Object.keys(before.options ?? {})) {
      if (!tried.has(`--${name}`)) problems.add(`weft ${before.name} --${name} was not tried`);
    }

    for (const line of lines) {
      const error = errorOf(() => {
        const { command, rest } = allCommands.find([...before.name.split(" "), ...line]);
        assert.ok([command.name, ...(command.aliases ?? [])].includes(before.name), `it runs weft ${command.name}`);
        parseArguments(command, rest, () => {});
      });
      if (error !== undefined) problems.add(`weft ${before.name}: ${error}`);
    }
  }
  t.diagnostic(`${count} lines of ${released.commands.length} commands`);
  assert.deepEqual([...problems], []);
});

test("each other name of the release's commands leads to the same command", () => {
  const aliases = released.commands.flatMap(({ name, aliases = [] }) => aliases.map((alias) => ({ name, alias })));
  assert.ok(aliases.length > 0);
  for (const { name, alias } of aliases) assert.equal(allCommands.find(alias.split(" ")).command.name, name);
});

test("each command in the release's guides works", async () => {
  using tree = await unpackRelease("3c597170b", ["README.md", "docs"]);
  // The reference is tried above. The other two pages name chains, and commands that the release refused.
  const exclude = ["commands", "api", "data-plane", "upgrades"].map((name) => `docs/${name}.md`);
  const pages = globSync(["README.md", "docs/*.md"], { cwd: tree.path, exclude });
  const texts = pages.flatMap((page) => textsOfPage(readFileSync(`${tree.path}/${page}`, "utf8")));
  assert.ok(texts.length > 0);
  assert.deepEqual(texts.flatMap(commandProblems), []);
});

/** Each line is a use of a setting. A change that could keep weftd from starting, or ignore a setting, removes one. */
function usesOf({ options, fileOnlyKeys }: typeof daemon): ReadonlySet<string> {
  const settings = [
    ...options.flatMap(({ name, short, key, kind, status }) =>
      [`--${name}`, short && `-${short}`, key && `"${key}"`].flatMap((use) =>
        use ? { use: `${use} ${kind}`, status } : [],
      ),
    ),
    ...fileOnlyKeys.map(({ key, status }) => ({ use: `"${key}"`, status })),
  ];
  return new Set(
    settings.flatMap(({ use, status }) => [
      ...(status.kind === "refused" ? [] : [`${use} is accepted`]),
      ...(status.kind === "done" ? [`${use} applies`] : []),
    ]),
  );
}

test("each flag of weftd and key of daemon.json that the release took is taken, and applies if it did", () => {
  const before = usesOf(released.daemonOptions);
  assert.ok(before.has('"icc" flag applies'));
  assert.deepEqual([...before.difference(usesOf(daemon))], []);
});

test("each label of the release is known on the same objects, and takes the release's examples", () => {
  const now = new Map(Object.entries<Label>(labelTable));
  const lost = Object.entries(released.labels).flatMap(([name, { on, examples }]) => {
    const label = now.get(name);
    return [
      ...on.filter((object) => !label?.on.includes(object)).map((object) => `${name} on a ${object}`),
      ...examples.filter((text) => label?.grammar.parse(text) === undefined).map((text) => `${name}=${text}`),
    ];
  });
  assert.ok("weft.publish-on" in released.labels);
  assert.deepEqual(lost, []);
});
