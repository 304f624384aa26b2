import assert from "node:assert/strict";
import { test } from "node:test";
import { type Command, helpOf, parseArguments, UsageError } from "./command.ts";
import { whyUnavailable } from "./command-list.ts";
import { allCommands, commands } from "./commands.ts";
import { fullOverview, overview } from "./overview.ts";

/** Makes as many words as the command needs. */
const needed = ({ takes = [] }: Command) => takes.filter(({ isOptional }) => isOptional !== true).map(() => "word");

for (const command of commands) {
  const { name, takes = [], options = {}, handsOn, example } = command;

  test(`weft ${name} --help tells of it alone, with usage, options and an example that it takes`, () => {
    const help = helpOf(command);
    assert.ok(help.startsWith(`Usage:  weft ${name}`), help);
    for (const { name: argument, about } of takes) assert.ok(help.includes(argument) && help.includes(about), argument);
    assert.ok(help.indexOf("\n") <= 100, "the usage is too long");
    for (const [option, { about }] of Object.entries(options)) {
      assert.ok(help.includes(`--${option}`) && help.includes(about), option);
    }
    for (const other of commands) {
      assert.ok(other === command || !help.includes(`${other.summary}\n`), `it tells of ${other.name} too`);
    }
    assert.ok(help.includes(example));
    assert.ok(fullOverview("checkout").includes(`  ${name} `));
    // The example ends at a redirection. In `eval "$(…)"` only the command inside counts.
    const [, words = ""] = /weft ([^<)]+)/.exec(example) ?? [];
    const found = allCommands.find(words.trim().split(/\s+/));
    assert.equal(found.command, command);
    parseArguments(command, found.rest);
  });

  test(`weft ${name} requires and excludes only options and arguments that it has`, () => {
    const known = [...Object.keys(options), ...takes.map((argument) => argument.name)];
    for (const one of [...Object.values(options), ...takes]) {
      const { about, requires = [], excludes = [], overrides = [], ignoredWithout = [] } = one;
      for (const other of [...requires, ...excludes, ...overrides, ...ignoredWithout])
        assert.ok(known.includes(other), other);
      assert.doesNotMatch(about, /^with --|\(required/, "a rule that is only in the help text is not checked");
    }
  });

  test(`weft ${name} refuses what it does not know, with its own usage`, () => {
    assert.equal(allCommands.find(name.split(" ")).command, command);
    const refuses = (args: readonly string[], message: RegExp) =>
      assert.throws(
        () => parseArguments(command, args),
        (error) => error instanceof UsageError && error.command === command && message.test(error.message),
        args.join(" "),
      );
    if (handsOn !== undefined) {
      assert.deepEqual(parseArguments(command, ["--no-such", "x"]).words, ["--no-such", "x"]);
      return;
    }
    const before = command.hasOptionsFirst === true ? needed(command).slice(0, takes.length - 1) : needed(command);
    refuses([...before, "--no-such"], new RegExp(`^weft ${name}: unknown option "--no-such"$`));
    if (takes.at(-1)?.isRepeated !== true) {
      refuses([...takes.map(() => "word"), "more"], /: unexpected argument "more"$/);
    }
    for (const [at, word] of needed(command).entries()) {
      const { name: argument = "", about = "" } = takes[at] ?? {};
      refuses(
        Array(at).fill(word),
        new RegExp(`: ${argument.replace(/[[\]]/g, "\\$&")} is missing: ${RegExp.escape(about)}`),
      );
    }
  });
}

test("a URL in the wrong place is not quoted", () => {
  const url = "https://example.com/token";
  assert.throws(() => allCommands.find(["notify", url]), /unknown notify command \(a URL\): expected one of: add/);
  const { command, rest } = allCommands.find(["notify", "add", "ops", url]);
  assert.throws(() => parseArguments(command, rest), /unexpected argument \(a URL\)$/);
});

test("a command that is not there is distinguished from one that is half said", () => {
  assert.throws(
    () => allCommands.find(["dmeo"]),
    /^Error: unknown command "dmeo"; did you mean "demo"\? 'weft help' lists them$/,
  );
  assert.throws(
    () => allCommands.find(["lab", "upp"]),
    /unknown lab command "upp": did you mean "up"\? expected one of: up, shell, env, status, down/,
  );
  assert.equal(allCommands.find(["doctor"]).command.name, "doctor");
  assert.equal(allCommands.find(["doctor", "encryption"]).command.name, "doctor encryption");
  assert.equal(allCommands.find(["registry"]).command.name, "registry ls");
});

test("options that contradict or need each other are refused before anything runs", () => {
  const parse = (line: string) => {
    const { command, rest } = allCommands.find(line.split(" "));
    parseArguments(command, rest);
  };
  for (const [line, message] of [
    ["take-over --json", /--json requires --dry-run/],
    ["take-over --back --json", /--json requires --dry-run/],
    ["take-over --finish --json", /--json requires --dry-run/],
    ["take-over --finish --back", /--back cannot be used with --finish/],
    ["host backup --volumes=false file data", /VOLUME requires --volumes/],
    ["dashboard --tlscert file", /--tlscert requires --tlskey/],
    ["dashboard --tlskey file", /--tlskey requires --tlscert/],
    ["doctor web --local", /--local cannot be used with A/],
    ["peer add alice --network=", /--network is missing/],
    ["registry login -u deploy example.com", /--password-stdin is missing/],
  ] as const) {
    assert.throws(() => parse(line), message, line);
  }
  for (const line of [
    "take-over --dry-run --json --leave",
    "take-over --back --leave",
    "host backup --volumes file a b",
    "host backup --max-pause 1m file a b",
  ]) {
    parse(line);
  }
});

test("harmless extra options only get a warning", () => {
  for (const [line, ...expected] of [
    ["host backup --list --volumes file", "--volumes is ignored with --list"],
    ["host backup --list --images file data", "--images is ignored with --list", "VOLUME is ignored with --list"],
    ["host backup --list file"],
    ["doctor --port 80", "--port is ignored without A"],
    ["doctor web db --port 80"],
    ["take-over --dry-run --back --finish", "--back is ignored with --dry-run", "--finish is ignored with --dry-run"],
    ["http enable --staging --ca production", "--staging is ignored with --ca"],
  ] as const) {
    const { command, rest } = allCommands.find(line.split(" "));
    const warnings: string[] = [];
    parseArguments(command, rest, (text) => warnings.push(text));
    assert.deepEqual(warnings, expected, line);
  }
});

test("an installed weft lists all commands but those that need the sources", () => {
  const help = fullOverview("package");
  for (const { name } of commands)
    assert.equal(help.includes(`\n  ${name}  `), !/^(test|bench|site|package)\b/.test(name), name);
});

test("the help has at most 50 lines, begins with the network, and has each first word", () => {
  assert.ok(overview("checkout").trimEnd().split("\n").length <= 50);
  assert.match(overview("checkout"), /: test, bench, site, package$/m);
  const wordsOf = (help: string) => [...help.matchAll(/^ {2}([a-z-]+) +\w/gm)].map(([, word]) => word);
  for (const installation of ["package", "client"] as const) {
    const words = wordsOf(overview(installation));
    assert.deepEqual(words.slice(0, 2), ["network", "capture"]);
    const rare = new Set(/^Rarely needed: (.*)/m.exec(overview(installation))?.[1]?.split(", "));
    const all = new Set(wordsOf(fullOverview(installation)));
    assert.ok(rare.isSubsetOf(all));
    assert.deepEqual([...words, "help", "version"], [...all.difference(rare)]);
  }
});

test("an option has the same letter in every command, unless Docker uses it for another there", () => {
  const all = commands.flatMap(({ options = {} }) => Object.entries(options));
  const letters = new Map(all.flatMap(([name, { short }]) => (short === undefined ? [] : [[name, short] as const])));
  const differing = commands.flatMap(({ name, options = {} }) =>
    Object.entries(options).flatMap(([option, { short }]) =>
      short === letters.get(option) ? [] : `${name} --${option}`,
    ),
  );
  assert.deepEqual(differing, ["logs --file"]);
});

test("an earlier name is refused with the present one", () => {
  for (const [line, message] of [
    ["take-over --check --json", /--check is now --dry-run$/],
    ["host backup --passphrase-file=key file", /--passphrase-file is now --password-file$/],
    ["backup file", /weft backup is now weft host backup;/],
    ["backup enable s3:host/bucket", /the swarm's backups are below weft backups$/],
    ["restore file", /weft restore is now weft host restore$/],
  ] as const) {
    const parse = () => {
      const { command, rest } = allCommands.find(line.split(" "));
      parseArguments(command, rest);
    };
    assert.throws(parse, message, line);
  }
});

test("ages and intervals may be given in days", () => {
  for (const line of ["logs --since 2d", "volume restore data --at 2d", "backups enable --every 1d"]) {
    const { command, rest } = allCommands.find(line.split(" "));
    assert.doesNotThrow(() => parseArguments(command, rest), line);
  }
});

test("every command that lists something has --json", () => {
  for (const { name, summary, options = {} } of commands) {
    const isListing =
      / (ls|status)$/.test(name) || /\blist\b/i.test(summary) || "list" in options || "dry-run" in options;
    assert.ok(!isListing || "json" in options, name);
  }
});

test("an option that takes one value warns if another one is lost", () => {
  const parse = (line: string, option: string) => {
    const { command, rest } = allCommands.find(line.split(" "));
    const warnings: string[] = [];
    return [parseArguments(command, rest, (text) => warnings.push(text)).value(option), ...warnings];
  };
  assert.deepEqual(parse("http enable --constraint a --constraint=b", "constraint"), [
    "b",
    "--constraint was given more than once, and only its last value counts; for several, write --constraint EXPR,...",
  ]);
  assert.deepEqual(parse("registry login -u a --username b --password-stdin example.com", "username"), [
    "b",
    "--username was given more than once, and only its last value counts",
  ]);
  assert.deepEqual(parse("http enable --constraint a --constraint a", "constraint"), ["a"]);
  assert.deepEqual(parse("peer add alice --network a --network b", "network"), ["a,b"]);
  assert.deepEqual(parse("flows --json --json", "json"), ["true"]);
});

test("the options of weft exec end where its command begins", () => {
  const { command } = allCommands.find(["exec"]);
  for (const line of ["-itu root db ls -t -- -h", "db -t --user root ls -t -- -h", "-t -u root db -- ls -t -- -h"]) {
    const { words, has, value } = parseArguments(command, line.split(" "));
    assert.deepEqual([words, has("tty"), value("user")], [["db", "ls", "-t", "--", "-h"], true, "root"], line);
  }
});

test("a value that could mean two things is refused", () => {
  for (const [line, message] of [
    ["logs --since 1700000000", /--since is "1700000000": expected a duration/],
    ["logs --since 2M", /--since is "2M": expected a duration/],
    ["volume restore data --at 1800", /--at is "1800": expected a time with its zone/],
    ["backups enable --keep 36h", /--keep is "36h": expected whole days/],
    ["throughput a b --duration 1.5s", /expected whole seconds/],
    ["underlay enable --port 51820/tcp", /expected a port/],
    ["deploy --dry-run=", /--dry-run takes no value but true or false/],
    ["deploy --dry-run=maybe", /--dry-run takes no value but true or false/],
  ] as const) {
    const { command, rest } = allCommands.find(line.split(" "));
    assert.throws(() => parseArguments(command, rest), message, line);
  }
});

test("the last value of a switch counts", () => {
  const { command } = allCommands.find(["deploy"]);
  assert.equal(parseArguments(command, ["--prune", "--prune=no"]).has("prune"), false);
  assert.equal(parseArguments(command, ["--prune=no", "--prune"]).has("prune"), true);
  assert.deepEqual(parseArguments(command, ["--", "--prune=no"]).words, ["--prune=no"]);
});

test("plurals and Docker's other verbs lead to their command", () => {
  for (const [line, name, ...rest] of [
    ["host backup list", "host backup", "list"],
    ["backups restore data", "volume restore", "data"],
    ["volumes list", "volume ls"],
    ["policies ls", "policy ls"],
    ["addresses remove 192.0.2.1", "address rm", "192.0.2.1"],
    ["release ls", "releases"],
    ["registry add example.com", "registry login", "example.com"],
    ["registries remove example.com", "registry logout", "example.com"],
    ["ps ls", "ps", "ls"],
  ] as const) {
    const found = allCommands.find(line.split(" "));
    assert.deepEqual([found.command.name, ...found.rest], [name, ...rest]);
  }
});

test("the commands for operators follow the grammar in CONTRIBUTING.md", () => {
  for (const command of commands.filter((one) => whyUnavailable(one, "package") === undefined)) {
    assert.doesNotMatch(command.name, / (?:list|show|remove|delete|create|on|off)$/);
    for (const [name, { value, takes }] of Object.entries(command.options ?? {})) {
      const about = `${command.name} --${name}`;
      assert.match(name, /^[a-z]+\d?(?:-[a-z]+)*$/, about);
      assert.doesNotMatch(name, /(?:^|-)(?:ms|seconds|minutes|hours|days)$/, `${about}: take a DURATION`);
      assert.ok(takes !== undefined || !["DURATION", "PORT"].includes(value ?? ""), `${about} needs takes`);
    }
  }
});
