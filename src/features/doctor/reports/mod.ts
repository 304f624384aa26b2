// The doctor's reports. These schemas are the API's contract, and the source of the doctor's own types.
import * as z from "zod";
import { type JsonOf, namedObject } from "../../../lib/wire/json/named-object.ts";

const remedyCommand = namedObject("RemedyCommand", {
  line: z.string().describe("A line for a shell. Replace words in capitals, such as NODE."),
  node: z.string().optional().describe("Set if it only works on this node."),
});
export type RemedyCommand = JsonOf<typeof remedyCommand>;

const failingCalls = namedObject("FailingCalls", {
  callers: z.array(z.string()).describe("Services, or `outside`."),
  callee: z.string().describe("A service, or the name or address of an outside server."),
  port: z.number().describe("The callee's TCP port; 0 if it is unknown."),
  replica: z.string().nullable().describe("The task, such as `web.2`, or the outside address at which they fail."),
  nodes: z.array(z.string()).describe("The hosts at which they fail. Empty if none stands out."),
  share: z.number().describe("The part of the connections or packets there that fail, from 0 to 1."),
  since: z.string().optional().describe("Since when a task with these calls has counted failures, in RFC 3339."),
  cause: z
    .string()
    .optional()
    .describe(
      "Set only if it is a fact: `policy`, `no-task`, `not-listening`, `ended-task` for an old address, `paused`, `file-limit` or `cpu-limit`.",
    ),
});

export const finding = namedObject("Finding", {
  code: z.string().describe("A code such as `WEFT101`, which stays the same in all releases."),
  severity: z
    .enum(["error", "warning"])
    .describe("`error`: traffic or the swarm is affected now. `warning`: it may be affected later."),
  what: z.string().describe("One sentence with the names of hosts and containers."),
  evidence: z.array(z.string()).describe("The evidence, one fact per line."),
  remedy: z.string().describe("A command or setting that fixes it."),
  commands: z.array(remedyCommand).optional().describe("The commands that `remedy` names. They may be alternatives."),
  node: z.string().describe("The host where the cause is."),
  network: z.string().optional().describe("The affected network, if there is only one."),
  service: z.string().optional().describe("The affected service, if the host knows it."),
  calls: failingCalls.optional().describe("Set if the finding is about calls that fail."),
  peers: z
    .array(z.string())
    .optional()
    .describe("The addresses of the other hosts, if the cause lies between them and the host that has found it."),
  foundOn: z
    .array(z.string())
    .optional()
    .describe(
      'In a report on several nodes: the hosts that have found it. "This host" in the texts means each of them.',
    ),
});
export type Finding = JsonOf<typeof finding>;

const note = namedObject("Note", finding.omit({ severity: true }).shape);
export type Note = JsonOf<typeof note>;

const notes = z
  .array(note)
  .optional()
  .describe("What fails, but may be intended or may pass. It does not change the exit status of `weft doctor`.");

const check = namedObject("Check", {
  name: z.string(),
  outcome: z.enum(["ok", "problem", "untested"]),
  detail: z.string().describe("What the check found, or why it could not run."),
});
export type Check = JsonOf<typeof check>;

const examinedNode = namedObject("ExaminedNode", {
  name: z.string(),
  state: z
    .enum(["examined", "down", "unsupported", "silent"])
    .describe("`unsupported`: it cannot be asked, like dockerd. `silent`: it should have responded."),
  detail: z.string().describe("Why it was not examined; empty if it was."),
});
export type ExaminedNode = JsonOf<typeof examinedNode>;

export const doctorReport = namedObject("DoctorReport", {
  node: z.string().describe("The name of the host that was examined."),
  time: z.string().describe("The time in RFC 3339."),
  tookMs: z.number(),
  findings: z.array(finding).describe("The most important one first; empty if nothing was found."),
  notes,
  checks: z.array(check).describe("Everything that was examined, in order."),
  nodes: z.array(examinedNode).optional().describe("With `allNodes` on a manager: all nodes of the swarm."),
});
export type DoctorReport = JsonOf<typeof doctorReport>;

export const serviceReport = namedObject("ServiceDoctorReport", {
  service: z.string().describe("The name of the service."),
  tookMs: z.number(),
  findings: z.array(finding).describe("The most important one first; empty if nothing was found."),
  notes,
  checks: z.array(check).describe("One for each task and each published port, among others."),
  untried: z
    .string()
    .nullable()
    .describe(
      "Why some task or port could not be tested. If this is set, an empty `findings` does not mean that the service works.",
    ),
});
export type ServiceDoctorReport = JsonOf<typeof serviceReport>;

export const networkReport = namedObject("NetworkDoctorReport", {
  network: z.string().describe("The name of the network."),
  tookMs: z.number(),
  findings: z.array(finding).describe("The most important one first; empty if nothing was found."),
  notes,
  checks: z.array(check).describe("One for each host on which it is built."),
  isComplete: z.boolean().describe("False if a node that should have answered has not."),
});
export type NetworkDoctorReport = JsonOf<typeof networkReport>;

const pathEnd = namedObject("PathEnd", {
  container: z.string(),
  name: z.string().optional().describe("The name in the texts, without a task's ID."),
  node: z.string(),
});
export type PathEnd = JsonOf<typeof pathEnd>;

const testedCaller = namedObject("TestedCaller", {
  container: z.string(),
  name: z.string().describe("The name in the texts, without a task's ID."),
  node: z.string(),
  outcome: z.enum(["ok", "problem", "untested"]),
  detail: z.string().describe("What became of its call, or why it was not tested."),
  lookupMs: z.number().optional().describe("For an outside server's name: how long the lookup took."),
  connectMs: z.number().optional().describe("For an outside server: the median time in which a connection opened."),
});
export type TestedCaller = JsonOf<typeof testedCaller>;

export const pathReport = namedObject("PathReport", {
  from: pathEnd,
  to: pathEnd,
  tookMs: z.number(),
  findings: z.array(finding).describe("The first one explains the others; empty if nothing was found."),
  notes,
  checks: z.array(check),
  callers: z
    .array(testedCaller)
    .optional()
    .describe("Each source, if there are several or the destination is an outside server."),
  untried: z
    .string()
    .nullable()
    .describe(
      "Why no test packets could be sent, or for an outside server not from all sources. If this is set, an empty `findings` does not mean that the path works.",
    ),
});
export type PathReport = JsonOf<typeof pathReport>;
