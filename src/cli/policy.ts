import type { CheckReport, ModeReport, PolicyNodeStatus, Suggestion } from "../api/mod.ts";
import { allVisible } from "../base/foreign-text.ts";
import { type Command, UsageError } from "./command.ts";
import { callDaemon } from "./daemon.ts";
import { durationText, sinceOption, sinceParameter } from "./flows.ts";
import { print, printLine, table } from "./output.ts";

/** Differs from the status of an error, so that a script can expect a refusal. */
const refusedStatus = 3;
const json = { about: "print JSON" };
const stackArgument = { name: "NAME", about: "a stack or a service" };

function modeCommand(mode: "audit" | "enforce", summary: string): Command {
  return {
    name: `policy ${mode}`,
    summary,
    details: `It sets the label weft.policy=${mode} without restarting tasks, and returns when all nodes follow it.
Run it on a manager. Containers of compose get the label from their file.`,
    takes: [stackArgument],
    options: { network: { about: "NAME is a network: change all services on it" } },
    example: `weft policy ${mode} shop`,
    run: async ({ words: [name], has }, signal) => {
      const request = { name, isNetwork: has("network"), mode };
      const report = (await callDaemon("/weft/policy/mode", process.env, signal, request)) as ModeReport;
      return printChange(mode === "audit" ? "Auditing" : "Enforcing the rules of", report, printLine);
    },
  };
}

const checkCommand: Command = {
  name: "policy check",
  summary: "Say whether the rules allow a connection, without sending anything",
  details: `The exit status is 0 if they allow it, and ${refusedStatus} if they refuse it or would without audit mode.
A DNS name is taken to have a public address.`,
  takes: [
    { name: "FROM", about: "a service, a running container, or the address of a client" },
    { name: "TO:PORT", about: "a service, container, DNS name or address, with a port such as 80, 53/udp or icmp" },
  ],
  options: { json },
  example: "weft policy check shop_api shop_db:5432",
  run: async ({ words: [from = "", callee = ""], has }, signal) => {
    const [, bracketed, plain, port] = /^(?:\[(.+)\]|([^:]+)):([^:]+)$/.exec(callee) ?? [];
    const to = bracketed ?? plain;
    if (to === undefined || port === undefined) throw new UsageError(checkCommand, `"${callee}": expected TO:PORT`);
    const query = new URLSearchParams({ from, to, port });
    const report = (await callDaemon(`/weft/policy/check?${query}`, process.env, signal)) as CheckReport;
    print(formatCheck(report, `${from} -> ${callee}`), report, has("json"));
    return report.verdict === "allowed" ? 0 : refusedStatus;
  },
};

export const policyCommands: readonly Command[] = [
  modeCommand("audit", "Record the flows of a stack, service or network, and refuse nothing"),
  {
    name: "policy suggest",
    summary: "Print the labels that allow what a stack has done during an audit",
    details: "Rules that it has are kept. Read the result: it allows whatever was seen, wanted or not.",
    takes: [{ ...stackArgument, about: "a stack, service, compose project or container" }],
    options: { apply: { about: "also set the labels on the services, and enforce them" }, since: sinceOption, json },
    example: "weft policy suggest shop --apply",
    run: async ({ words: [name = ""], has, value }, signal) => {
      const query = new URLSearchParams({ name, ...sinceParameter(value("since")) });
      const path = `/weft/policy/suggestion?${query}`;
      const response = await callDaemon(path, process.env, signal, has("apply") ? {} : undefined);
      const suggestion = allVisible(response as Suggestion & { readonly applied?: ModeReport });
      print(formatSuggestion(suggestion, Date.now()), suggestion, has("json"));
      if (suggestion.applied === undefined) return 0;
      const toError = (line: string) => process.stderr.write(`${line}\n`);
      const status = printChange("Enforcing the rules of", suggestion.applied, toError);
      toError("Copy the labels into the stack file, because the next deploy replaces them.");
      return status;
    },
  },
  modeCommand("enforce", "Refuse what the rules of a stack, service or network do not allow"),
  checkCommand,
  {
    name: "policy status",
    summary: "Wait until every node enforces the present rules, and list the nodes",
    details: "Run it on a manager. The exit status is 1 if a node has not confirmed within 5 seconds.",
    options: { json },
    example: "weft policy status",
    run: async ({ has }, signal) => {
      const report = (await callDaemon("/weft/policy/status", process.env, signal)) as Pick<ModeReport, "nodes">;
      const rows = report.nodes.map(({ node, state, reason }) => [node, state, reason]);
      print(table([["NODE", "STATE", "REASON"], ...rows]), report, has("json"));
      return report.nodes.some(isBehind) ? 1 : 0;
    },
  },
];

function isBehind({ state }: PolicyNodeStatus): boolean {
  return state === "behind";
}

/** @returns the exit status. */
function printChange(
  verb: string,
  { services, skippedJobs, nodes }: ModeReport,
  write: (line: string) => void,
): number {
  const count = nodes.filter(({ state }) => state === "enforcing").length;
  if (services.length > 0) write(`${verb} ${services.join(", ")} on ${count} ${count === 1 ? "node" : "nodes"}.`);
  for (const name of skippedJobs) write(`The job ${name} is unchanged, because a change would run it again.`);
  for (const { node, reason } of nodes.filter(isBehind)) write(`Not yet on ${node}: ${reason}`);
  return nodes.some(isBehind) ? 1 : 0;
}

const verdictTexts = {
  allowed: "allowed",
  audited: "would be refused, but passes in audit mode",
  refused: "refused",
  unreachable: "not possible, because they share no network",
} as const;

/** Pure. */
export function formatCheck({ verdict, network, steps }: CheckReport, connection: string): string {
  const lines = steps.flatMap(({ verdict: own, reason, remedy }) => [
    `  ${own === "allowed" ? "ok" : "no"}  ${reason}`,
    ...(remedy === undefined ? [] : [`      to allow it: ${remedy.command}`]),
  ]);
  const where = network === undefined ? "" : ` on network ${network}`;
  return [`${connection}${where}: ${verdictTexts[verdict]}`, ...lines, ""].join("\n");
}

/** A part of a stack file or compose file. Pure. */
export function formatSuggestion({ members, sinceMs, gaps, unwatched = [] }: Suggestion, nowMs: number): string {
  const watched =
    sinceMs === undefined
      ? "No flow has been recorded yet, so these labels allow nothing."
      : `From the flows of the last ${durationText(nowMs - sinceMs)}. What happens less often is missing.`;
  const services = members.flatMap(({ name, identity, labels }) => {
    const keys = [name, ...(identity.kind === "service" ? ["deploy"] : []), "labels"];
    const indent = (depth: number) => "  ".repeat(depth + 1);
    return [
      ...keys.map((key, depth) => `${indent(depth)}${key}:`),
      ...Object.entries(labels).map(([label, value]) => `${indent(keys.length)}${label}: ${JSON.stringify(value)}`),
    ];
  });
  const comments = [
    watched,
    ...gaps.map((gap) => `Incomplete: ${gap}.`),
    ...unwatched.map((name) => `${name} is not audited, and gets no labels.`),
  ];
  return [...comments.map((text) => `# ${text}`), "services:", ...services, ""].join("\n");
}
