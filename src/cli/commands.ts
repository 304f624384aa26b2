import { nearestName } from "../base/nearest-name.ts";
import { addressCommands } from "./address.ts";
import { backupCommands } from "./backup.ts";
import { bugReportCommand } from "./bugreport.ts";
import { type Command, columns } from "./command.ts";
import { dashboardCommand } from "./dashboard.ts";
import { dataCommands } from "./data.ts";
import { doctorCommands } from "./doctor.ts";
import { firewallCommand } from "./firewall.ts";
import { flowsCommand } from "./flows.ts";
import { forwardCommand } from "./forward.ts";
import { hostCommands } from "./host.ts";
import { httpCommands } from "./http.ts";
import { labCommands } from "./lab.ts";
import { peerCommands } from "./peer.ts";
import { policyCommands } from "./policy.ts";
import { rebalanceCommand } from "./rebalance.ts";
import { registryCommands } from "./registry.ts";
import { rotateKeysCommand } from "./rotate-keys.ts";
import { scriptCommands } from "./scripts.ts";
import { takeOverCommand } from "./take-over.ts";
import { underlayCommands } from "./underlay.ts";
import { volumeCommands } from "./volume.ts";

/** All commands, in the order of `weft help`. */
export const commands: readonly Command[] = [
  ...scriptCommands,
  ...labCommands,
  ...hostCommands,
  takeOverCommand,
  ...backupCommands,
  dashboardCommand,
  firewallCommand,
  forwardCommand,
  ...peerCommands,
  ...addressCommands,
  ...policyCommands,
  flowsCommand,
  ...underlayCommands,
  ...httpCommands,
  rebalanceCommand,
  ...volumeCommands,
  ...dataCommands,
  ...registryCommands,
  rotateKeysCommand,
  ...doctorCommands,
  bugReportCommand,
];

export interface Found {
  readonly command: Command;
  readonly rest: readonly string[];
}

/**
 * Finds the command that the arguments begin with.
 * @throws {Error} that lists the possible commands.
 */
export function findCommand(args: readonly string[]): Found {
  const [first = "", second = ""] = args;
  // Names with two words are searched first, because `demo cluster-store` is another command than `demo`.
  const two = commands.find(({ name }) => name === `${first} ${second}`);
  if (two !== undefined) return { command: two, rest: args.slice(2) };
  const one = commands.find(({ name }) => name === first);
  if (one !== undefined) return { command: one, rest: args.slice(1) };
  const group = groupOf(first);
  const [only] = group;
  // The group has only this command, so the rest are its options or arguments. It reports what is wrong with them.
  if (first === "registry" && second === "") return { command: commandOf("registry ls"), rest: [] };
  if (only === undefined) {
    const known = commands.map(({ name }) => name.split(" ")[0] ?? name);
    throw new Error(`unknown command "${first}"; ${orMeant(first, known)}'./weft help' lists them`);
  }
  const known = group.map(({ name }) => name.slice(first.length + 1));
  const words = known.join(", ");
  if (second === "" || second.startsWith("-")) throw new Error(`weft ${first}: expected one of: ${words}`);
  throw new Error(`unknown ${first} command "${second}": ${orMeant(second, known)}expected one of: ${words}`);
}

function orMeant(typed: string, known: readonly string[]): string {
  const meant = nearestName(typed, known);
  return meant === undefined ? "" : `did you mean "${meant}"? `;
}

/** Whether a word is a command by itself, even if there are others below it. */
export function isCommand(word: string): boolean {
  return commands.some(({ name }) => name === word);
}

/** The commands of a group, such as `lab`. */
export function groupOf(word: string): readonly Command[] {
  return commands.filter(({ name }) => name.startsWith(`${word} `));
}

function commandOf(name: string): Command {
  const found = commands.find((command) => command.name === name);
  if (found === undefined) throw new TypeError(`no command ${name}`);
  return found;
}

/** The text of `weft help`, or of a group, such as `weft lab --help`. Pure. */
export function overview(some: readonly Command[] = commands): string {
  const rows = some.map(({ name, summary }) => [name, summary] as const);
  const own = [
    ["help", "Show this list, or the help of a command"],
    ["version", "Show Weft's version and commit"],
  ] as const;
  const all = some === commands ? [...rows, ...own] : rows;
  const about = "Weft: one network for containers on many Linux hosts, driven by the docker command.\n\n";
  return `${some === commands ? about : ""}Usage:  weft COMMAND [OPTIONS] [ARGUMENTS]

Commands:
${columns(all)}

'weft COMMAND --help' shows the options of a command. The daemon has its own: 'weftd --help'.
`;
}
