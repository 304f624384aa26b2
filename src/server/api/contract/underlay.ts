import * as z from "zod";
import { type JsonOf, namedObject, type Operations } from "../../../lib/api/schema.ts";
import { underlayBody } from "./bodies.ts";

const peerReport = namedObject("PeerReport", {
  nodeId: z.string().describe("The peer's node."),
  name: z.string().describe("Its host name."),
  address: z.string().describe("The address by which overlays know the peer's host."),
  isDown: z.boolean().describe("Whether the managers report the node as down."),
  path: z.enum(["direct", "none", "relayed", "tcp"]).describe("How packets reach it."),
  via: z.string().describe("The endpoint of a direct path, or the name of the relay."),
  latencyMs: z
    .number()
    .nullable()
    .describe("The round-trip time, including processing in both daemons; null without a path."),
  mtuBytes: z.number().nullable().describe("The MTU for containers, after VXLAN overhead; null without a path."),
  lastContactMs: z.number().nullable().describe("The time since the last response; null if this process has had none."),
  tried: z.array(z.string()).describe("The endpoints and the names of the relays that are tried."),
  relays: z.array(z.string()).describe("The names of the relays that are tried."),
});
export type PeerReport = JsonOf<typeof peerReport>;

export const hostTunnels = namedObject("HostTunnels", {
  device: z.string().describe("The name of the WireGuard interface."),
  runsIn: z.enum(["kernel", "wireguard-go"]).nullable().describe("Null while the device does not work."),
  fault: z.string().describe("Why the device does not work; empty if it does."),
  address: z.string().describe("The host's tunnel address; empty until the managers assign one."),
  port: z.number().describe("The tunnels' UDP port."),
  isRelay: z.boolean().describe("Whether it relays for other hosts."),
  isClosed: z.boolean().describe("Whether VXLAN packets from outside the tunnels are dropped."),
  peers: z.array(peerReport),
});
export type HostTunnels = JsonOf<typeof hostTunnels>;

const nodeTunnels = namedObject("NodeTunnels", {
  nodeId: z.string(),
  name: z.string().describe("The node's host name."),
  tunnels: hostTunnels.nullable().describe("Null if the node did not report them."),
  unknown: z.string().describe("Why the node did not report its tunnels; empty if it did."),
  unknownCode: z.string().optional().describe("The same as a code: `down`, `opening`, `failed`, or empty."),
});
export type NodeTunnels = JsonOf<typeof nodeTunnels>;

const underlayStatus = namedObject("UnderlayStatus", {
  isEnabled: z.boolean().describe("Whether the swarm has tunnels."),
  nodes: z.array(nodeTunnels),
});
export type UnderlayStatus = JsonOf<typeof underlayStatus>;

export const underlayOperations = {
  "GET /weft/underlay": { summary: "Show the tunnels between hosts", response: underlayStatus },
  "POST /weft/underlay/enable": {
    summary: "Enable the tunnels, or change their settings",
    body: underlayBody,
    response: z.object({}),
  },
  "POST /weft/underlay/disable": { summary: "Disable the tunnels", response: z.object({}) },
} satisfies Operations;
