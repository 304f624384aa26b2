// Names the ends of logged packets. Pure.
import type { IpAddress } from "../../../../lib/base/ip.ts";
import type { LoggedPacket, Netns } from "../../../kernel/mod.ts";
import { auditPrefixes } from "./audit-table.ts";
import {
  type FlowDirectory,
  type FlowEnd,
  type FlowEvent,
  formerMemberMs,
  outsideEnd,
  probeHopLimit,
} from "./model.ts";
import { firstEphemeralPort } from "./open-connections.ts";
import { type FlowVerdict, parseFlowPrefix } from "./report-rules.ts";

const protocolNames = new Map([
  [1, "icmp"],
  [6, "tcp"],
  [17, "udp"],
  [58, "icmp"],
  [132, "sctp"],
]);

/** How far the time of a packet may be off if the kernel does not give it. */
const timeErrorMs = 1000;

export type TimedPacket = LoggedPacket & { readonly atMs: number };

function protocolOf({ protocol }: LoggedPacket): string {
  return protocolNames.get(protocol) ?? `${protocol}`;
}

export function isUnknown(address: IpAddress, atMs: number, directory: FlowDirectory): boolean {
  return directory.workloadAt(address, atMs) === undefined && directory.classOf(address) === undefined;
}

/** Packets may go to a container that has gone, but they come from one that is there. */
export function lacksRecord({ source, destination, atMs }: TimedPacket, directory: FlowDirectory): boolean {
  if (isUnknown(source, atMs, directory)) return true;
  return isUnknown(destination, atMs, directory) && !directory.formerWorkloadAt(destination, atMs - formerMemberMs);
}

export interface AuditedContainer {
  readonly self: FlowEnd;
  readonly canScale: boolean;
  directory(): FlowDirectory;
  /** The verdict of its `weft.allow.from`. */
  verdictFor(call: { readonly source: IpAddress; readonly protocol: string; readonly port: number }): FlowVerdict;
}

export function containerEventsOf(packet: TimedPacket, container: AuditedContainer): readonly FlowEvent[] {
  const { prefix, source, atMs } = packet;
  const { self, canScale } = container;
  const call = { kind: "connection", to: self, protocol: protocolOf(packet), port: packet.destinationPort } as const;
  if (prefix === auditPrefixes.ownCall && canScale && packet.hopLimit !== probeHopLimit) {
    return (["to", "from"] as const).map((side) => ({ ...call, from: self, side, verdict: "allowed", connections: 1 }));
  }
  const directory = container.directory();
  if (prefix !== auditPrefixes.multicast || directory.classOf(source) !== undefined) return [];
  const from = directory.workloadAt(source, atMs) ?? { kind: "client", name: source };
  if (from.name === self.name && !canScale) return [];
  // The bridge's report has counted it.
  return [{ ...call, from, side: "from", verdict: container.verdictFor({ ...call, source }), connections: 0 }];
}

export function eventsOf(
  packet: TimedPacket,
  { ns, directory }: { readonly ns: Netns; readonly directory: FlowDirectory },
): readonly FlowEvent[] {
  const report = parseFlowPrefix(packet.prefix);
  if (report === undefined) return [];
  const { source, destination, atMs } = packet;
  const sender = {
    address: source,
    port: packet.sourcePort,
    workload: directory.workloadAt(source, atMs) ?? directory.formerWorkloadAt(source, atMs - timeErrorMs),
  };
  const receiver = {
    address: destination,
    port: packet.destinationPort,
    workload: directory.workloadAt(destination, atMs) ?? directory.formerWorkloadAt(destination, atMs - formerMemberMs),
  };
  const [client, server] = report.direction === "reply" ? [receiver, sender] : [sender, receiver];
  const { verdict } = report;
  if (report.kind === "overflow") {
    const from = client.workload;
    const isCovered = verdict === "allowed" && report.side === "to" && from?.limitsCalls === true;
    return [{ kind: "dropped", ...(from && { from }), needsNoRule: isCovered || verdict === "refused" }];
  }

  const isOngoing = report.weight === 0 && protocolOf(packet) === "tcp" && verdict !== "refused";
  if (isOngoing && [source, destination].some((address) => directory.isReused(address, atMs))) return [];
  // A connection that is under way while the table is being loaded can be tracked from its server's side.
  if (isOngoing && client.port < firstEphemeralPort && server.port >= firstEphemeralPort) return [];

  // The kernel admits only the peers whose records it has. These are missing while their host changes its address, and
  // before gossip has brought them. The client then tries again, and no rule is at fault.
  const protocol = protocolOf(packet);
  const ends = { client: client.address, server: server.address, protocol, port: server.port };
  const hasLackedRecord =
    verdict !== "allowed" && !report.isMulticast && directory.allows({ side: report.side, ...ends });
  if (hasLackedRecord && verdict === "refused") return [];

  const clientClass = client.workload === undefined ? directory.classOf(client.address) : undefined;
  // A packet from outside can arrive with any time to live.
  const isProbe = packet.hopLimit === probeHopLimit && sender.workload !== undefined;
  const connection = {
    kind: "connection",
    from: client.workload ?? { kind: clientClass === "host" ? "host" : "client", name: client.address },
    protocol,
    // Who routes directly to a container on the host's bridge is filtered by the rules for clients.
    side: report.side === "from" && ns === "host" && clientClass !== undefined ? "clients" : report.side,
    verdict: hasLackedRecord ? "allowed" : verdict,
    connections: report.weight,
    needsNoRule: isProbe || report.isMulticast === true,
  } as const;
  const { address, port } = server;
  // A packet with a container's address has been translated, so its port is not the published one.
  const hasPublishedPort = report.side === "clients" && server.workload === undefined;
  const publisher = hasPublishedPort ? directory.publisherOf(protocol, address, port) : undefined;
  if (publisher !== undefined) return [{ ...connection, to: publisher.identity, port: publisher.targetPort }];
  const to = server.workload ?? outsideEnd(client.workload, { address, addressClass: directory.classOf(address) });
  return [{ ...connection, to, port }];
}
