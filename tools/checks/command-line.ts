// Finds the `weft` commands in a text, and parses as much of each as the text has.

import { type Command, parseArguments } from "../../src/clients/cli/command.ts";
import { allCommands } from "../../src/clients/cli/commands.ts";
import { messageOf } from "../../src/lib/base/errors.ts";

export interface Text {
  readonly text: string;
  /** A `script` has whole commands. A `fragment` may leave arguments out. In a `sentence`, other words follow them. */
  readonly kind: "script" | "fragment" | "sentence";
}

/** Stands for a value that is only known at run time. */
export const unknownValue = "VALUE";

const start = /(?<=^|[\s"'`(]|\.\/)(?<!(?:inet|ip|bridge|table|hostname|echo|install|remove|purge|cd) )weft (?=[a-z])/g;
const shellWords = /^(?: *(?:"[^"]*"|'[^']*'|\$\([^)]*\)|(?!\d>)[^\s"'|&;<>#)]))*/;
const shellWord = /(?:"[^"]*"|'[^']*'|\$\([^)]*\)|\S)+/g;
const endOfClause = /[,;:.?](?:\s|$)|["'`()\n]| (?:and|or|then|weft|docker) /;

export function commandProblems({ text, kind }: Text): readonly string[] {
  return [...text.matchAll(start)].flatMap((match) => {
    const rest = text.slice(match.index + match[0].length);
    const line = (kind === "sentence" ? rest.split(endOfClause)[0] : shellWords.exec(rest)?.[0]) ?? "";
    const words = (line.match(shellWord) ?? []).map((word) => word.replace(/["']/g, ""));
    try {
      parse(words, kind === "script" && words.includes("…") ? "fragment" : kind);
      return [];
    } catch (error) {
      return `"weft ${line}": ${messageOf(error)}`;
    }
  });
}

function parse(words: readonly string[], kind: Text["kind"]): void {
  const [first = "", second = kind === "script" ? "" : unknownValue] = words;
  if (["help", "version"].includes(first) || words.includes("--help")) return;
  if (allCommands.groupOf(first).length > 0 && (isPlaceholder(second) || second.endsWith(unknownValue))) return;
  const { command, rest } = allCommands.find(words);
  if (kind === "script") {
    parseArguments(withPlaceholders(command), rest, (warning) => {
      throw new Error(warning);
    });
    return;
  }
  const given = rest.filter((word) => word !== "…");
  const lacksValue = command.options?.[given.at(-1)?.replace(/^--|^.*/, "") ?? ""]?.value !== undefined;
  parseArguments(withoutRequirements(command, kind), lacksValue ? [...given, unknownValue] : given, () => {});
}

function isPlaceholder(word: string): boolean {
  return /^[A-Z]+\b|[…$]/.test(word);
}

function withPlaceholders(command: Command): Command {
  const options = Object.entries(command.options ?? {}).map(([name, { takes, ...option }]) => [
    name,
    { ...option, takes: takes && { ...takes, fits: (text: string) => isPlaceholder(text) || takes.fits(text) } },
  ]);
  return { ...command, options: Object.fromEntries(options) };
}

function withoutRequirements(command: Command, kind: Text["kind"]): Command {
  const options = Object.entries(command.options ?? {}).map(([name, option]) => [
    name,
    { ...option, isRequired: false, requires: [], takes: undefined },
  ]);
  const takes = kind === "sentence" ? [{ name: "WORD", about: "", isRepeated: true }] : (command.takes ?? []);
  return {
    ...command,
    options: Object.fromEntries(options),
    takes: takes.map((argument) => ({ ...argument, isOptional: true, requires: [] })),
  };
}
