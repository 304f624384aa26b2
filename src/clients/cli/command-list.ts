import type { Installation } from "../../lib/base/installation.ts";
import { nearestName } from "../../lib/base/nearest-name.ts";
import { type Command, quotedWord } from "./command.ts";
import { removedCommand, renamedCommand } from "./earlier-names.ts";

export interface Found {
  readonly command: Command;
  readonly rest: readonly string[];
}

/** Docker's commands have these too. */
const verbAliases: ReadonlyMap<string, string> = new Map([
  ["list", "ls"],
  ["remove", "rm"],
]);

/** Finds commands by what a user has typed. */
export class CommandList {
  readonly #commands: readonly Command[];
  readonly #byName: ReadonlyMap<string, Command>;

  constructor(commands: readonly Command[]) {
    this.#commands = commands;
    this.#byName = new Map(commands.flatMap((command) => namesOf(command).map((name) => [name, command] as const)));
  }

  /**
   * Finds the command that the arguments begin with.
   * @throws {Error} that lists the possible commands.
   */
  find(args: readonly string[]): Found {
    const [typed = "", second = ""] = args;
    const renamed = renamedCommand(typed) ?? removedCommand(typed, second);
    if (renamed !== undefined) throw new Error(renamed);

    const first = this.#firstWordFor(typed);
    // Names with two words are searched first, because `demo cluster-store` is another command than `demo`.
    const two = this.#byName.get(`${first} ${verbAliases.get(second) ?? second}`);
    if (two !== undefined) return { command: two, rest: args.slice(2) };
    const one = this.#byName.get(first);
    if (one !== undefined) {
      // A command without arguments, such as `weft releases`, may be followed by the verb that others need.
      const hasVerb = one.summary.startsWith("List") && one.takes === undefined && ["ls", "list"].includes(second);
      return { command: one, rest: args.slice(hasVerb ? 2 : 1) };
    }
    if (first === "registry" && second === "") return this.find(["registry", "ls"]);

    const group = this.groupOf(first);
    if (group.length === 0) {
      const known = this.#commands.map(({ name }) => firstWordOf(name));
      throw new Error(`unknown command "${first}"; ${orMeant(first, known)}'weft help' lists them`);
    }
    const known = group.map(({ name }) => name.slice(first.length + 1));
    const expected = `expected one of: ${known.join(", ")}`;
    if (second === "" || second.startsWith("-")) throw new Error(`weft ${first}: ${expected}`);
    throw new Error(`unknown ${first} command ${quotedWord(second)}: ${orMeant(second, known)}${expected}`);
  }

  /** Whether a word is a command by itself, even if there are others below it. */
  isCommand(word: string): boolean {
    return this.#commands.some(({ name }) => name === word);
  }

  /** The commands of a group, such as `lab`. */
  groupOf(word: string): readonly Command[] {
    return this.#commands.filter(({ name }) => name.startsWith(`${word} `));
  }

  /** A noun may be in the singular or the plural, as in `weft volumes ls`. */
  #firstWordFor(typed: string): string {
    const known = new Set(this.#byName.keys().map(firstWordOf));
    const forms = [typed, `${typed}s`, typed.replace(/s$/, ""), typed.replace(/es$/, ""), typed.replace(/ies$/, "y")];
    return forms.find((form) => known.has(form) && (form === typed || this.#isNoun(form))) ?? typed;
  }

  #isNoun(word: string): boolean {
    const withoutVerbs = ["releases", "schedules", "lookups", "traffic", "flows", "logs"];
    return this.groupOf(word).length > 0 || withoutVerbs.includes(word);
  }
}

/** Says why an installation lacks a command; undefined if it has it. */
export function whyUnavailable({ name, needs }: Command, installation: Installation): string | undefined {
  if (needs === "sources" && installation !== "checkout") {
    return "this command needs Weft's sources: run './weft' in a checkout";
  }
  if (needs === "host" && installation === "client") {
    return `weft ${name} works on the Linux host where it runs, and this is only Weft's client: run it on the host`;
  }
  return undefined;
}

export function namesOf({ name, aliases = [] }: Command): readonly string[] {
  return [name, ...aliases];
}

export function firstWordOf(name: string): string {
  return name.replace(/ .*/, "");
}

function orMeant(typed: string, known: readonly string[]): string {
  const meant = nearestName(typed, known);
  return meant === undefined ? "" : `did you mean "${meant}"? `;
}
