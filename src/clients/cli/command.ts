import { type ParseArgsConfig, parseArgs } from "node:util";
import { messageOf } from "../../lib/base/errors.ts";
import { truth } from "../../lib/base/labels/grammars.ts";
import { nearestName } from "../../lib/base/nearest-name.ts";
import { getOwn } from "../../lib/base/records.ts";
import { renamedOption } from "./earlier-names.ts";
import { acceptValue, type OptionValue } from "./option-values.ts";
import { warn } from "./output.ts";

/** One command of `weft`: arguments, help text and action. */
export interface Command {
  /** The name, which has one or two words, such as `firewall` or `lab up`. */
  readonly name: string;
  /** Other names, which users guess. The help does not show them. */
  readonly aliases?: readonly string[];
  /** A line for `weft help`. It begins with a verb, as in "Restart weftd". */
  readonly summary: string;
  /** Further help text. */
  readonly details?: string;
  readonly takes?: readonly Argument[];
  readonly options?: Readonly<Record<string, Option>>;
  /** Whether options end where the last argument begins, because that is a command with options of its own. */
  readonly hasOptionsFirst?: boolean;
  /** The name of the program that gets all arguments unchanged. The command then has no options of its own. */
  readonly handsOn?: string;
  /** `host`: it does not work through the API, but on the Linux host where it runs. `sources`: it needs a checkout. */
  readonly needs?: "host" | "sources";
  readonly example: string;
  /** @returns the exit status; undefined means 0. */
  readonly run: (given: ParsedArguments, signal: AbortSignal) => Promise<number | undefined>;
}

export function allNeeding(needs: NonNullable<Command["needs"]>, commands: readonly Command[]): readonly Command[] {
  return commands.map((command) => ({ ...command, needs }));
}

/**
 * The rules for combining options and arguments. Options are named without dashes, arguments in capitals.
 * `requires` and `excludes` reject the command line. An option that is only superfluous gets a warning.
 */
interface Relations {
  readonly requires?: readonly string[];
  /** It is enough that one of two names the other. */
  readonly excludes?: readonly string[];
  /** Those that the command ignores if this one is given. Each gets a warning, and its own rules do not apply. */
  readonly overrides?: readonly string[];
  /** The command ignores this one, with a warning, unless all of these are given. */
  readonly ignoredWithout?: readonly string[];
}

export interface Argument extends Relations {
  readonly name: string;
  readonly about: string;
  readonly isOptional?: boolean;
  /** Whether any number of values is accepted. Only the last argument can have this. */
  readonly isRepeated?: boolean;
}

export interface Option extends Relations {
  readonly about: string;
  readonly isRequired?: boolean;
  readonly short?: string;
  /** The value's name in the help text; undefined for a flag. */
  readonly value?: string;
  /** Describes the values that are accepted. If it is missing, any text is. */
  readonly takes?: OptionValue;
  /** Whether a flag is on unless it is given as `--flag=false`. */
  readonly isDefault?: boolean;
  /** Whether it may be given several times. The values are then joined by commas. */
  readonly isRepeated?: boolean;
}

/** The parsed command line. */
export interface ParsedArguments {
  readonly words: readonly string[];
  has(option: string): boolean;
  /** Whether a flag is given as `--flag=false`. */
  isOff(option: string): boolean;
  value(option: string): string | undefined;
  /** The values of a repeated option. Unless it has `takes`, they may have commas themselves. */
  values(option: string): readonly string[];
}

/** An invalid command line. Its usage is printed with it. */
export class UsageError extends Error {
  readonly command: Command;

  constructor(command: Command, message: string) {
    super(`weft ${command.name}: ${message}`);
    this.command = command;
  }
}

/** @throws {UsageError} that names the wrong or missing word. */
export function parseArguments(command: Command, args: readonly string[], onWarning = warn): ParsedArguments {
  const { takes = [], options = {} } = command;
  if (command.handsOn !== undefined) return given(args, {});
  const { own, rest } = splitArguments(command, args);
  const { plain, switchedOff } = resolveSwitches(command, own);
  let parsed: ReturnType<typeof parseArgs<ParseArgsConfig>>;
  try {
    parsed = parseArgs({
      args: plain,
      options: optionTypes(command),
      allowPositionals: true,
      tokens: true,
    });
  } catch (error) {
    throw new UsageError(command, optionProblem(command, messageOf(error)));
  }
  const accepted = Object.entries(parsed.values)
    .filter(([name]) => !switchedOff.has(name))
    .map(([name, typed]) => [name, acceptValues(command, name, typed)] as const);
  const words = [...parsed.positionals, ...rest];
  const missing = takes.find(({ isOptional }, i) => isOptional !== true && words[i] === undefined);
  if (missing !== undefined) throw new UsageError(command, `${missing.name} is missing: ${missing.about}`);
  const extra = takes.at(-1)?.isRepeated === true ? undefined : words[takes.length];
  if (extra !== undefined) throw new UsageError(command, `unexpected argument ${quotedWord(extra)}`);
  const defaults = Object.entries(options)
    .filter(([name, { isDefault }]) => isDefault === true && !switchedOff.has(name))
    .map(([name]) => [name, true] as const);
  const line = given(words, Object.fromEntries([...defaults, ...accepted]), switchedOff);
  const typedNames = new Set(accepted.map(([name]) => name));
  for (const warning of checkCombination(command, line, typedNames)) onWarning(warning);
  for (const [name, option] of Object.entries(options)) {
    const values = (parsed.tokens ?? []).flatMap((one) =>
      one.kind === "option" && one.name === name ? one.value : [],
    );
    if (option.isRepeated !== true && new Set(values).size > 1) onWarning(repetitionWarning(name, option));
  }
  return line;
}

/** Quotes a word of the command line for an error. A URL is left out, because it may be a secret. Pure. */
export function quotedWord(word: string): string {
  return word.includes("://") ? "(a URL)" : `"${word}"`;
}

/** Takes the value from each `--switch=false` or `--switch=yes`, which Docker's switches accept too. The last one counts. */
function resolveSwitches(command: Command, args: readonly string[]) {
  const { tokens } = parseArgs({ args: [...args], options: optionTypes(command), strict: false, tokens: true });
  const plain = [...args];
  const switchedOff = new Set<string>();
  for (const token of tokens) {
    if (token.kind !== "option") continue;
    const option = getOwn(command.options, token.name);
    if (option === undefined || option.value !== undefined) continue;

    const isOn = truth.parse(token.value ?? "true");
    if (isOn === undefined) {
      throw new UsageError(command, `--${token.name} takes no value but true or false`);
    }
    if (token.inlineValue) plain[token.index] = `--${token.name}`;
    if (isOn) switchedOff.delete(token.name);
    else switchedOff.add(token.name);
  }
  return { plain, switchedOff };
}

/** The option's values in the spelling that the command reads. @throws {UsageError} */
function acceptValues(command: Command, name: string, typed: unknown): unknown {
  const takes = getOwn(command.options, name)?.takes;
  if (takes === undefined) return typed;
  const accept = (text: unknown) => {
    const accepted = acceptValue(takes, String(text));
    if (accepted !== undefined) return accepted;
    throw new UsageError(command, `--${name} is ${JSON.stringify(text)}: expected ${takes.expected}`);
  };
  return Array.isArray(typed) ? typed.flatMap((text) => accept(text).split(",")) : accept(typed);
}

function optionTypes({ options = {} }: Command): ParseArgsConfig["options"] {
  const types = Object.entries(options).map(([name, { short, value, isRepeated = false }]) => {
    const type = value === undefined ? "boolean" : "string";
    return [name, { type, multiple: isRepeated, ...(short === undefined ? {} : { short }) }] as const;
  });
  return Object.fromEntries(types);
}

/** Separates the words that may be options of the command from the rest. */
export function splitArguments(command: Command, args: readonly string[]) {
  if (command.hasOptionsFirst !== true) return { own: args, rest: [] };
  const { tokens } = parseArgs({ args: [...args], options: optionTypes(command), strict: false, tokens: true });
  const positionals = tokens.filter(({ kind }) => kind === "positional");
  const end = positionals[(command.takes?.length ?? 0) - 1]?.index ?? args.length;
  return { own: args.slice(0, end), rest: args.slice(end) };
}

/** This is no error, because scripts may override an option by repeating it. The values may be secrets. */
function repetitionWarning(name: string, { value = "" }: Option): string {
  const advice = value.includes(",") ? `; for several, write --${name} ${value}` : "";
  return `--${name} was given more than once, and only its last value counts${advice}`;
}

/** @returns a warning for each option or argument that has no effect. */
function checkCombination(
  command: Command,
  { words, has, value }: ParsedArguments,
  typedNames: ReadonlySet<string>,
): readonly string[] {
  const { takes = [], options = {} } = command;
  for (const [name, { isRequired, about }] of Object.entries(options)) {
    if (isRequired === true && !value(name)) throw new UsageError(command, `--${name} is missing: ${about}`);
  }
  const present = new Map<string, Relations>([
    ...Object.entries(options).filter(([name]) => has(name)),
    ...takes.slice(0, words.length).map((argument) => [argument.name, argument] as const),
  ]);
  const warnings: string[] = [];
  for (const [name, { requires = [], excludes = [] }] of present) {
    if (getOwn(options, name)?.isDefault === true && !typedNames.has(name)) continue;
    const reason = whyIgnored(name, present);
    if (reason !== undefined) {
      warnings.push(`${spell(name)} is ignored ${reason}`);
      continue;
    }
    const excluded = excludes.find((other) => present.has(other));
    if (excluded !== undefined) {
      throw new UsageError(command, `${spell(name)} cannot be used with ${spell(excluded)}: leave one out`);
    }
    const missing = requires.find((other) => !present.has(other));
    if (missing !== undefined) {
      const about = (getOwn(options, missing) ?? takes.find((argument) => argument.name === missing))?.about;
      throw new UsageError(command, `${spell(name)} requires ${spell(missing)} (${about})`);
    }
  }
  return warnings;
}

function whyIgnored(name: string, present: ReadonlyMap<string, Relations>): string | undefined {
  for (const [other, { overrides = [] }] of present) {
    if (overrides.includes(name)) return `with ${spell(other)}`;
  }
  const missing = present.get(name)?.ignoredWithout?.filter((other) => !present.has(other)) ?? [];
  return missing.length > 0 ? `without ${missing.map(spell).join(" and ")}` : undefined;
}

/** An option or argument as the usage shows it. */
function spell(name: string): string {
  return /^[a-z]/.test(name) ? `--${name}` : name;
}

/** The help text of an option or argument, with the rules for combining it. */
function describe({ about, isRequired, isDefault, requires = [], excludes = [] }: Option): string {
  return [
    about,
    ...(isRequired === true ? ["required"] : []),
    ...(isDefault === true ? ["on unless =false"] : []),
    ...(requires.length > 0 ? [`requires ${requires.map(spell).join(" and ")}`] : []),
    ...(excludes.length > 0 ? [`not with ${excludes.map(spell).join(" or ")}`] : []),
  ].join("; ");
}

function given(
  words: readonly string[],
  values: Readonly<Record<string, unknown>>,
  switchedOff: ReadonlySet<string> = new Set(),
): ParsedArguments {
  return {
    words,
    has: (option) => getOwn(values, option) !== undefined,
    isOff: (option) => switchedOff.has(option),
    value: (option) => getOwn(values, option)?.toString(),
    values: (option) => [getOwn(values, option) ?? []].flat().map(String),
  };
}

/** Shortens Node's message to its first sentence, because the rest does not help users. */
function optionProblem({ name, options = {} }: Command, message: string): string {
  const unknown = /^Unknown option '([^']+)'/.exec(message)?.[1];
  if (unknown === undefined) return message.split("\n")[0] ?? message;
  const renamed = renamedOption(name, unknown);
  if (renamed !== undefined) return renamed;

  const meant = nearestName(unknown.replace(/^-+/, ""), Object.keys(options));
  const suggestion = meant === undefined ? "" : `; did you mean --${meant}?`;
  return `unknown option "${unknown}"${suggestion}`;
}

const maxUsageLength = 92;

/** The command and its arguments in one line. If that would be long, it names only the required options. Pure. */
export function usageOf(command: Command): string {
  const { name, takes = [], handsOn } = command;
  const flags = Object.entries(command.options ?? {}).map(([option, { value, isRequired }]) => {
    const shown = `--${option}${value === undefined ? "" : ` ${value}`}`;
    return isRequired === true ? shown : `[${shown}]`;
  });
  const words = takes.map(({ name: word, isOptional, isRepeated }) => {
    const shown = isRepeated === true ? `${word}...` : word;
    return isOptional === true ? `[${shown}]` : shown;
  });
  const whole = ["weft", name, ...flags, ...words, ...(handsOn === undefined ? [] : ["[ARGUMENT...]"])].join(" ");
  if (whole.length <= maxUsageLength) return whole;
  return ["weft", name, ...flags.filter((flag) => !flag.startsWith("[")), "[OPTIONS]", ...words].join(" ");
}

/** The text that `--help` prints. Pure. */
export function helpOf(command: Command): string {
  const { summary, details, takes = [], handsOn, example } = command;
  const flags = Object.entries(command.options ?? {}).map(([name, option]) => {
    const { short, value } = option;
    const long = `--${name}${value === undefined ? "" : ` ${value}`}`;
    return [short === undefined ? long : `-${short}, ${long}`, describe(option)] as const;
  });
  const parts = [
    `Usage:  ${usageOf(command)}`,
    `${summary}.${details === undefined ? "" : `\n${details}`}`,
    ...(takes.length === 0 ? [] : [`Arguments:\n${columns(takes.map((one) => [one.name, describe(one)]))}`]),
    ...(flags.length === 0 ? [] : [`Options:\n${columns(flags)}`]),
    ...(handsOn === undefined ? [] : [`Arguments and options are those of ${handsOn}.`]),
    `Example:\n${example.replace(/^/gm, "  ")}`,
  ];
  return `${parts.join("\n\n")}\n`;
}

/** Writes rows in two columns. Pure. */
export function columns(rows: readonly (readonly [string, string])[]): string {
  const width = Math.max(...rows.map(([left]) => left.length));
  return rows.map(([left, right]) => `  ${left.padEnd(width)}  ${right}`).join("\n");
}
