import * as z from "zod";
import { type JsonOf, missingNode, namedObject, type Operations } from "../../../lib/api/schema.ts";
import { flow } from "../flow-log/api/contract.ts";
import { networkLabelsBody, policyModeBody } from "./bodies.ts";

const listedRules = namedObject("ListedRules", {
  side: z.enum(["clients", "from", "to"]).describe("Which of the labels `weft.allow.…` it is."),
  list: z.string().describe("The rules, as in the label."),
  note: z.string().describe("Empty for its own label. Otherwise `default`, or the network where the list applies."),
});

const policyEntry = namedObject("PolicyEntry", {
  kind: z.enum(["container", "service"]),
  name: z.string().describe("The name of the service or container."),
  stack: z.string().optional().describe("Its stack or Compose project."),
  node: z.string().optional().describe("The host of a container that runs on another node."),
  state: z.enum(["audited", "enforced", "open"]).describe("`enforced` if rules restrict at least one of its sides."),
  rules: z.array(listedRules),
  refusedConnections: z.number().describe("All denied connections, including those omitted from `refusals`."),
  warnings: z.array(z.string()).describe("Mistakes in its rules, in human-readable form."),
  refusals: z.array(flow).describe("The denied flows."),
});
export type PolicyEntry = JsonOf<typeof policyEntry>;

const policyList = namedObject("PolicyList", {
  missingNodes: z.array(missingNode).describe("The nodes whose flows or containers are not included."),
  warnings: z.array(z.string()).describe("In human-readable form."),
  entries: z.array(policyEntry),
});
export type PolicyList = JsonOf<typeof policyList>;

const policyNodeStatus = namedObject("PolicyNodeStatus", {
  node: z.string().describe("Its host name."),
  state: z
    .enum(["behind", "enforcing", "unable"])
    .describe("`unable`: the node cannot enforce policy, so it runs nothing that rules apply to."),
  reason: z.string().describe("Why it is not `enforcing`."),
});
export type PolicyNodeStatus = JsonOf<typeof policyNodeStatus>;

const networkReport = namedObject("NetworkReport", {
  labels: z.record(z.string(), z.string()).describe("The network's policy labels after the change."),
  nodes: z.array(policyNodeStatus),
  warnings: z.array(z.string()).describe("In human-readable form."),
});

const checkStep = namedObject("CheckStep", {
  side: z.enum(["clients", "from", "to"]).describe("Which of the labels `weft.allow.…` is checked."),
  verdict: z.enum(["allowed", "audited", "refused"]).describe("`audited`: it would be refused outside audit mode."),
  reason: z.string().describe("The rule that allows the connection, or the rules that do not."),
  remedy: z
    .object({ label: z.string(), command: z.string() })
    .optional()
    .describe("The label with an entry for the connection, as `NAME=VALUE`, and how to set it."),
});

const checkReport = namedObject("CheckReport", {
  verdict: z
    .enum(["allowed", "audited", "refused", "unreachable"])
    .describe("`unreachable`: the two share no network, or there is an `obstacle`."),
  obstacle: z.string().optional().describe("Why a client from outside cannot connect, whatever the rules say."),
  network: z.string().optional().describe("The network on which the connection is made."),
  steps: z.array(checkStep).describe("One for each side that has a say."),
});
export type CheckReport = JsonOf<typeof checkReport>;

const modeReport = namedObject("ModeReport", {
  services: z.array(z.string()).describe("The names of the services."),
  skippedJobs: z.array(z.string()).describe("Always empty."),
  nodes: z.array(policyNodeStatus),
  warnings: z.array(z.string()).optional().describe("In human-readable form."),
});
export type ModeReport = JsonOf<typeof modeReport>;

const suggestedLabels = namedObject("SuggestedLabels", {
  name: z.string().describe("The name in the stack file, or of a container that is in no stack."),
  identity: z
    .object({ kind: z.enum(["container", "service"]), id: z.string() })
    .describe("The service or container that gets the labels."),
  labels: z.record(z.string(), z.string()).describe("The labels to set."),
});

const suggestion = namedObject("Suggestion", {
  members: z.array(suggestedLabels),
  sinceMs: z.number().optional().describe("When the first flow was recorded; absent if there is none."),
  gaps: z.array(z.string()).describe("Why the rules may miss some traffic."),
  unwatched: z.array(z.string()).optional().describe("Members whose flows are not recorded. They get no labels."),
  notes: z.array(z.string()).optional().describe("Remarks on the suggested rules."),
});
export type Suggestion = JsonOf<typeof suggestion>;

const suggestionQuery = z.object({
  name: z.string().describe("A stack, service, Compose project or container."),
  since: z.string().optional().describe("Only flows seen since this time: RFC 3339 or Unix time."),
});

export const policyOperations = {
  "GET /weft/policy": {
    summary: "List services and containers with their rules and denied connections",
    query: z.object({
      name: z.string().optional().describe("A stack, service, Compose project or container."),
      since: z
        .string()
        .optional()
        .describe("Only flows seen since this time: RFC 3339 or Unix time. By default the last hour."),
    }),
    response: policyList,
  },
  "POST /weft/policy/network": {
    summary: "Change the policy labels of an overlay network",
    body: networkLabelsBody,
    response: networkReport,
  },
  "GET /weft/policy/status": {
    summary: "Wait until every node enforces the current rules",
    response: z.object({ nodes: z.array(policyNodeStatus) }),
  },
  "GET /weft/policy/check": {
    summary: "Check whether the rules allow a connection",
    query: z.object({
      from: z.string().describe("A service, container or address."),
      to: z.string().describe("A service, container, DNS name or address."),
      port: z.string().describe("A port such as `80`, `53/udp` or `icmp`."),
    }),
    response: checkReport,
  },
  "POST /weft/policy/mode": {
    summary: "Audit or enforce the rules of a stack, service or network",
    body: policyModeBody,
    response: modeReport,
  },
  "GET /weft/policy/suggestion": {
    summary: "Suggest rules from recorded flows",
    query: suggestionQuery,
    response: suggestion,
  },
  "POST /weft/policy/suggestion": {
    summary: "Apply and enforce the suggested rules",
    query: suggestionQuery,
    response: suggestion.extend({ applied: modeReport }),
  },
} satisfies Operations;
