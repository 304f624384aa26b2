// Runs the command that the arguments name, or prints its help.
import { allowSlowConnections } from "../../lib/base/connect-attempts.ts";
import { messageOf } from "../../lib/base/errors.ts";
import { installation } from "../../lib/base/installation.ts";
import { type Command, columns, helpOf, parseArguments, splitArguments, UsageError, usageOf } from "./command.ts";
import { loadCommands } from "./command-files.ts";
import { type CommandList, whyUnavailable } from "./command-list.ts";
import { printLine } from "./output.ts";

/** @returns the exit status. */
export async function runCommandLine(args: readonly string[], signal: AbortSignal): Promise<number> {
  allowSlowConnections();
  try {
    return await dispatch(args, signal);
  } catch (error) {
    printError(error);
    if (error instanceof UsageError) {
      process.stderr.write(`\nUsage:  ${usageOf(error.command)}\nMore:   weft ${error.command.name} --help\n`);
    }
    return 1;
  }
}

function printError(error: unknown): void {
  const output = messageOf(error);
  // Some messages already start with the command.
  const text = /^weft [a-z-]+/.test(output) ? output : `weft: ${output}`;
  process.stderr.write(`${text}\n`);
}

async function dispatch(args: readonly string[], signal: AbortSignal): Promise<number> {
  const [first = "help", second] = args;
  if (["help", "-h", "--help"].includes(first)) return await printHelp(args.slice(1));

  const commands = await loadCommands(first);
  const isGroup = !commands.isCommand(first) && commands.groupOf(first).length > 0;
  if (isGroup && isHelp(second)) return await printHelp([first]);
  const { command, rest } = commands.find(args);
  if (splitArguments(command, rest).own.some(isHelp)) {
    printCommandHelp(command, commands);
    return 0;
  }
  const reason = whyUnavailable(command, installation);
  if (reason !== undefined) throw new Error(reason);
  return (await command.run(parseArguments(command, rest), signal)) ?? 0;
}

/** Handles `weft help` and `weft help COMMAND`. */
async function printHelp(words: readonly string[]): Promise<number> {
  const { fullOverview, groupOverview, overview } = await import("./overview.ts");
  const [first = ""] = words;
  const commands = await loadCommands(first);
  const group = words.length === 1 && !commands.isCommand(first) ? commands.groupOf(first) : [];
  const [only, another] = group;
  if (first === "") process.stdout.write(overview(installation));
  else if (first === "--all") process.stdout.write(fullOverview(installation));
  else if (another !== undefined) process.stdout.write(groupOverview(group));
  else printCommandHelp(only ?? commands.find(words).command, commands);
  return 0;
}

function printCommandHelp(command: Command, commands: CommandList): void {
  process.stdout.write(helpOf(command));
  const below = commands.groupOf(command.name);
  if (below.length > 0) printLine(`\nCommands:\n${columns(below.map(({ name, summary }) => [name, summary]))}`);
}

function isHelp(word: string | undefined): boolean {
  return word === "--help" || word === "-h";
}
