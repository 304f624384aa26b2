// Reads a host as users do: with the commands of `weft`, and with the dashboard. Both run in this process.
import { mock } from "node:test";
import { parseArguments } from "../../src/clients/cli/command.ts";
import { allCommands } from "../../src/clients/cli/commands.ts";
import { dashboardDaemon } from "../../src/clients/cli/dashboard.ts";
import { follow } from "../../src/clients/ui/follow.ts";
import type { Message, ReportName } from "../../src/clients/ui/model.ts";
import { rowsOf } from "../../src/clients/ui/page/map/rows.ts";
import { findProblems } from "../../src/clients/ui/page/problems.ts";
import { applyMessage, emptyState, indexOf } from "../../src/clients/ui/page/state.ts";
import { messageOf } from "../../src/lib/base/errors.ts";
import { Refusal } from "./model.ts";

const commands = [
  "doctor",
  "firewall",
  "http status",
  "lookups",
  "network inspect bridge",
  "network inspect ingress",
  "network ls",
  "policy ls",
  "ps",
  "schedules",
  "volume ls",
];

/** The messages that a page gets when it opens. */
const firstMessages: readonly (ReportName | Message["kind"])[] = ["ready", "doctor", "policy", "routes", "volumes"];
const timeoutMs = 120_000;

/** Runs the commands that list and inspect, against `DOCKER_HOST`, and discards their output. @throws {Refusal} */
export async function runCommands(further: readonly string[]): Promise<void> {
  const outputs = [process.stdout, process.stderr].map((stream) => mock.method(stream, "write", () => true));
  try {
    for (const line of [...commands, ...further]) await runCommand(line);
  } finally {
    for (const output of outputs) output.mock.restore();
    mock.reset();
  }
}

async function runCommand(line: string): Promise<void> {
  const { command, rest } = allCommands.find(line.split(" "));
  try {
    await command.run(parseArguments(command, rest), AbortSignal.timeout(timeoutMs));
  } catch (cause) {
    throw new Refusal(`weft ${line}: ${messageOf(cause)}`, { cause });
  }
}

/** Follows `DOCKER_HOST` until a page has all its data, and derives what the page draws. @throws {Refusal} */
export async function openDashboard(): Promise<void> {
  const awaited = new Set(firstMessages);
  const complete = new AbortController();
  let state = emptyState;
  const receive = (message: Message) => {
    state = applyMessage(state, message);
    awaited.delete(message.kind === "report" ? message.of : message.kind);
    if (awaited.size === 0) complete.abort();
  };
  await follow(dashboardDaemon, receive, AbortSignal.any([complete.signal, AbortSignal.timeout(timeoutMs)]));
  if (awaited.size > 0) throw new Refusal(`the dashboard did not get: ${[...awaited].join(", ")}`);

  const index = indexOf(state);
  findProblems(index, Date.now());
  rowsOf(index, "");
}
