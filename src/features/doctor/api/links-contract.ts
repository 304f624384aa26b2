import * as z from "zod";
import { type JsonOf, namedObject, type Operations } from "../../../lib/api/schema.ts";
import { finding } from "../reports/mod.ts";

const linkHost = namedObject("LinkHost", {
  id: z.string().describe("The node's ID; with a cluster store, the host's address."),
  name: z.string().describe("Its host name."),
  address: z.string().describe("The address for overlay traffic; the node's own address if it is not checked."),
  unchecked: z.string().nullable().describe("Why the node has not measured its links; null if it has."),
});

const probeCount = namedObject("ProbeCount", {
  sent: z.number().describe("The number of probes."),
  lost: z.number().describe("Those that got no answer. Either direction may have lost them."),
});

const linkProbes = namedObject("LinkProbes", {
  small: probeCount.describe("Pings of 100 bytes."),
  large: probeCount.describe("Pings of the full MTU."),
  tcp: probeCount.describe("TCP handshakes."),
});

const linkMinute = namedObject("LinkMinute", {
  time: z.string().describe("The start of the minute, in RFC 3339."),
  sent: z.number().describe("Probes of all kinds, from both ends, without those above the link's MTU."),
  lost: z.number().describe("Those that got no answer."),
  roundTripMs: z.number().nullable().describe("The median."),
});

const hostLink = namedObject("HostLink", {
  from: z.string().describe("A node's ID, like `to`. Each pair of nodes is listed once."),
  to: z.string().describe("The ID of the other node."),
  state: z
    .enum(["ok", "partly-checked", "lossy", "slow", "small-mtu", "broken", "unchecked"])
    .describe(
      "`ok`: probes from both ends come back. `partly-checked`: they do, but miss IPsec or plain VXLAN. `lossy`: some get lost. `slow`: they take much longer than usual. `small-mtu`: large ones get lost.",
    ),
  paths: z
    .array(z.enum(["vxlan", "direct", "ipsec", "wireguard", "wireguard-tcp", "relay"]))
    .describe("How packets travel. `direct` and `ipsec` apply only to networks with those options."),
  relay: z.string().nullable().describe("The name of the host that relays the WireGuard tunnel."),
  encryption: z
    .enum(["all", "some", "none"])
    .nullable()
    .describe("Which overlay networks are encrypted on this link; null if unknown, like the numbers."),
  roundTripMs: z.number().nullable().describe("In milliseconds."),
  mtuBytes: z.number().nullable().describe("The MTU for containers, up to that of the ingress network."),
  bytesPerSecond: z.number().nullable().describe("The VXLAN traffic that both ends send, without ICMP."),
  lossPercent: z
    .number()
    .nullable()
    .describe(
      "Of the latest probes. If a problem hits only one kind, of that kind. Packets above the link's MTU do not count.",
    ),
  probes: linkProbes.nullable().describe("The latest probes of both ends."),
  since: z.string().nullable().describe("When the link's problem began, in RFC 3339; null without one, or if unknown."),
  history: z
    .array(linkMinute)
    .describe("The last hour, oldest first. Each host reports it for its eight worst links, since weftd started."),
  notes: z.array(z.string()).describe("What was not checked, and why."),
  finding: z.number().nullable().describe("The index of the link's problem in `findings`."),
});
export type HostLink = JsonOf<typeof hostLink>;

const linksReport = namedObject("LinksReport", {
  hosts: z.array(linkHost),
  links: z.array(hostLink),
  findings: z.array(finding),
});
export type LinksReport = JsonOf<typeof linksReport>;

export const linkOperations = {
  "GET /weft/links": { summary: "Measure the links between hosts", response: linksReport },
} satisfies Operations;
