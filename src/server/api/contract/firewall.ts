import * as z from "zod";
import { type JsonOf, namedObject, type Operations } from "../../../lib/api/schema.ts";
import { hostTunnels } from "./underlay.ts";

const reach = namedObject("Reach", {
  who: z.enum(["containers", "direct", "host", "outside"]).describe("Those who try to connect."),
  verdict: z.enum(["no", "rules", "yes"]).describe("With `rules`, the rules named in `why` decide."),
  why: z.string().describe("In human-readable form."),
});
export type Reach = JsonOf<typeof reach>;

const portReport = namedObject("PortReport", {
  publish: z.string().describe("The published address, such as `0.0.0.0:8080/tcp`."),
  container: z.string().describe("The container that gets the connections."),
  network: z.string().describe("The network through which it gets them."),
  target: z.string().describe("The container's address, such as `172.17.0.2:80`."),
  reach: z.array(reach),
  warnings: z.array(z.string()).describe("Behaviour that an administrator may not expect."),
  taken: z
    .string()
    .optional()
    .describe(
      "Set if another program uses the port, so that it is unpublished or only partly published. Contains the reason, if known.",
    ),
});
export type PortReport = JsonOf<typeof portReport>;

const missedRule = namedObject("MissedRule", {
  text: z.string().describe("The rule as its firewall lists it."),
  reason: z
    .enum(["interface", "whole-mark"])
    .describe(
      "The rule names an incoming interface that first packets cannot be led back to, or compares a mark without a mask.",
    ),
});

const passedChain = namedObject("PassedChain", {
  hook: z.enum(["forward", "input"]).describe("Where the chain sees packets."),
  families: z.array(z.number()).describe("The chain's families: IPv4, IPv6 or both."),
  name: z
    .string()
    .describe("The chain's name, such as `nft inet firewalld filter_FORWARD` or `iptables-legacy filter FORWARD`."),
  policy: z.enum(["accept", "drop"]).describe("The verdict for packets that match no rule."),
  hasOurRule: z.boolean().describe("For forward chains: whether a Weft rule accepts allowed traffic."),
  blockedBy: z.string().optional().describe("The administrator's rule above Weft's that drops every packet."),
  missedRules: z
    .array(missedRule)
    .optional()
    .describe(
      "The administrator's rules above Weft's, or in DOCKER-USER, that miss packets which they match with Docker.",
    ),
  opening: z
    .string()
    .optional()
    .describe("The command that adds a rule like Weft's; absent if weftd adds it automatically."),
  isEmpty: z.boolean().describe("Whether the chain has no rules of its own."),
});

const closedOutput = namedObject("ClosedOutput", {
  name: z.string().describe("The chain's name, such as `nft ip filter OUTPUT`."),
  families: z.array(z.number()).describe("The chain's families: IPv4, IPv6 or both."),
  opening: z.string().describe("The command that allows the packet."),
});

const blockedPort = namedObject("BlockedPort", {
  port: z.string().describe("The published port, such as `8080/tcp`."),
  family: z.number().optional().describe("The family in which it is closed, if it is open in the other one."),
  opening: z.string().describe("The command that opens it to all."),
  hasRule: z.boolean().describe("Whether a rule names the port, as one that allows it to some clients does."),
});

export const firewallReport = namedObject("FirewallReport", {
  ports: z.array(portReport),
  chains: z.array(passedChain).describe("The chains of other firewalls that containers' packets pass."),
  userRules: z.number().describe("The number of rules in `inet user-weft`."),
  obeysInput: z.boolean().describe("Whether the host's input rules decide about published IPv4 ports."),
  directRouting: z.boolean().describe("Whether weftd has `--allow-direct-routing`."),
  closedOutputs: z
    .array(closedOutput)
    .optional()
    .describe("The output chains that drop the first packet of ports which obey the input rules."),
  blockedPorts: z
    .array(blockedPort)
    .optional()
    .describe("The published ports that the input rules close to an unknown client."),
  notes: z.array(z.string()).describe("Additional notes for the administrator."),
  tunnels: hostTunnels.optional().describe("Absent if the host has no tunnels."),
});
export type FirewallReport = JsonOf<typeof firewallReport>;

export const firewallOperations = {
  "GET /weft/firewall": {
    summary: "List this host's published ports, and who can reach each",
    response: firewallReport,
  },
} satisfies Operations;
