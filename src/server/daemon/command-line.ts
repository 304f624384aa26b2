import { withShownUrls } from "../../lib/base/shown-url.ts";
import { type Option, options } from "./options.ts";
import { type Given, parseValue, type Value } from "./values.ts";

const byName = new Map(options.map((option) => [option.name, option]));
const byShort = new Map(
  options.flatMap((option) => (option.short === undefined ? [] : [[option.short, option] as const])),
);

/** One use of a flag, or a word that is none. */
export type Argument =
  | { readonly kind: "flag"; readonly option: Option; readonly value: string }
  /** `problem` is in dockerd's words. */
  | { readonly kind: "invalid"; readonly word: string; readonly problem: string };

/** @throws {SyntaxError} in dockerd's words. */
export function parseCommandLine(args: readonly string[]): Given {
  return parseArguments(splitArguments(args));
}

/** @throws {SyntaxError} in dockerd's words. */
export function parseArguments(all: readonly Argument[]): Given {
  const given = new Map<string, Value>();
  for (const argument of all) {
    if (argument.kind === "invalid") throw new SyntaxError(argument.problem);
    const { option, value } = argument;
    given.set(option.name, parseValue(option, value, given.get(option.name)));
  }
  return given;
}

/** One spelling for all ways to give a flag, such as `--host=fd://` for `-H fd://`. */
export function formatArgument(argument: Argument): string {
  return argument.kind === "flag" ? `--${argument.option.name}=${argument.value}` : argument.word;
}

/**
 * Splits the command line as dockerd does (pflag): `--name value`, `--name=value`, `-n value`, `-nvalue`, and flags
 * without a value or with `=false`.
 */
export function splitArguments(args: readonly string[]): readonly Argument[] {
  const all: Argument[] = [];
  const rest = [...args];
  for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
    if (word.startsWith("--")) all.push(takeLong(word, rest));
    else if (word.startsWith("-") && word.length > 1) all.push(...takeShort(word, rest));
    else
      all.push({
        kind: "invalid",
        word,
        problem: `"weftd" accepts no arguments: ${JSON.stringify(withShownUrls(word))}`,
      });
  }
  return all;
}

/** Removes the flag's value from `rest`, if it is there. */
function takeLong(word: string, rest: string[]): Argument {
  const at = word.indexOf("=");
  const name = at < 0 ? word.slice(2) : word.slice(2, at);
  const option = byName.get(name);
  if (option === undefined) return { kind: "invalid", word, problem: `unknown flag: --${name}` };
  if (at >= 0) return { kind: "flag", option, value: word.slice(at + 1) };

  const value = option.kind === "flag" ? "true" : rest.shift();
  if (value === undefined) return { kind: "invalid", word, problem: `flag needs an argument: --${name}` };
  return { kind: "flag", option, value };
}

/** Splits short options such as `-D`, `-DH unix://…`, `-l debug` or `-ldebug`. */
function* takeShort(word: string, rest: string[]): Generator<Argument> {
  for (let i = 1; i < word.length; i++) {
    const letter = word[i] as string;
    const option = byShort.get(letter);
    if (option === undefined) {
      yield { kind: "invalid", word, problem: `unknown shorthand flag: '${letter}' in ${word}` };
      return;
    }
    if (option.kind === "flag") {
      yield { kind: "flag", option, value: "true" };
      continue;
    }
    const value = word.slice(i + 1).replace(/^=/, "") || rest.shift();
    if (value === undefined) yield { kind: "invalid", word, problem: `flag needs an argument: '${letter}' in ${word}` };
    else yield { kind: "flag", option, value };
    return;
  }
}
