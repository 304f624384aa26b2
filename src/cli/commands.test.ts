import assert from "node:assert/strict";
import { test } from "node:test";
import { type Command, helpOf, parseArguments, UsageError } from "./command.ts";
import { commands, findCommand, overview } from "./commands.ts";

/** Makes as many words as the command needs. */
const needed = ({ takes = [] }: Command) => takes.filter(({ isOptional }) => isOptional !== true).map(() => "word");

for (const command of commands) {
  const { name, takes = [], options = {}, handsOn, example } = command;

  test(`weft ${name} --help tells of it alone, with usage, options and an example that it takes`, () => {
    const help = helpOf(command);
    assert.ok(help.startsWith(`Usage:  weft ${name}`), help);
    for (const { name: argument, about } of takes) assert.ok(help.includes(argument) && help.includes(about), argument);
    for (const [option, { about }] of Object.entries(options)) {
      assert.ok(help.includes(`--${option}`) && help.includes(about), option);
    }
    for (const other of commands) {
      assert.ok(other === command || !help.includes(`${other.summary}\n`), `it tells of ${other.name} too`);
    }
    assert.ok(help.includes(example));
    assert.ok(overview().includes(`  ${name} `));
    // The example ends at a redirection. In `eval "$(…)"` only the command inside counts.
    const [, words = ""] = /weft ([^<)]+)/.exec(example) ?? [];
    const found = findCommand(words.trim().split(/\s+/));
    assert.equal(found.command, command);
    parseArguments(command, found.rest);
  });

  test(`weft ${name} refuses what it does not know, with its own usage`, () => {
    assert.equal(findCommand(name.split(" ")).command, command);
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
    refuses([...needed(command), "--no-such"], new RegExp(`^weft ${name}: unknown option "--no-such"$`));
    if (takes.at(-1)?.isRepeated !== true) {
      refuses([...takes.map(() => "word"), "more"], /: unexpected argument "more"$/);
    }
    for (const [at, word] of needed(command).entries()) {
      const { name: argument = "", about = "" } = takes[at] ?? {};
      refuses(
        Array(at).fill(word),
        new RegExp(`: ${argument.replace(/[[\]]/g, "\\$&")} is missing: ${about.slice(0, 20)}`),
      );
    }
  });
}

test("a command that is not there is distinguished from one that is half said", () => {
  assert.throws(
    () => findCommand(["dmeo"]),
    /^Error: unknown command "dmeo"; did you mean "demo"\? '.\/weft help' lists them$/,
  );
  assert.throws(
    () => findCommand(["lab", "upp"]),
    /unknown lab command "upp": did you mean "up"\? expected one of: up, env, status, down/,
  );
  assert.equal(findCommand(["doctor"]).command.name, "doctor");
  assert.equal(findCommand(["doctor", "encryption"]).command.name, "doctor encryption");
  assert.equal(findCommand(["registry"]).command.name, "registry ls");
});
