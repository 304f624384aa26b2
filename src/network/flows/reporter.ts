import type { IpAddress } from "../../base/ip.ts";
import type { Log } from "../../base/log.ts";
import { flowLogGroup, type Kernel, type LoggedPacket, type Netns } from "../../kernel/mod.ts";
import { type FlowSide, type FlowVerdict, parseFlowPrefix } from "./report-rules.ts";

/** One end of a connection. `domain` is the name by which a container found an address. */
export interface FlowEnd {
  readonly kind: "service" | "container" | "host" | "domain" | "address" | "client";
  readonly name: string;
  /** The stack or Compose project, and the service's name in it. */
  readonly stack?: string | undefined;
  readonly service?: string | undefined;
}

export type FlowEvent =
  | {
      readonly kind: "connection";
      readonly from: FlowEnd;
      readonly to: FlowEnd;
      /** `dns` for the lookup of a name. */
      readonly protocol: string;
      readonly port: number;
      readonly side: FlowSide;
      readonly verdict: FlowVerdict;
      readonly connections: number;
    }
  /** Connections went unreported; those of `from`, if it is known. */
  | { readonly kind: "dropped"; readonly from?: FlowEnd };

export interface FlowWorkload extends FlowEnd {
  readonly id: string;
}

/** Network policy names the addresses of one namespace through this interface. */
export interface FlowDirectory {
  identityAt(address: IpAddress): FlowWorkload | undefined;
  publisherOf(
    protocol: string,
    hostAddress: IpAddress,
    hostPort: number,
  ): { readonly identity: FlowWorkload; readonly targetPort: number } | undefined;
  /** The DNS name for which a workload got this address. */
  nameOf(workloadId: string, address: IpAddress): string | undefined;
  isHost(address: IpAddress): boolean;
}

interface FlowReporterDependencies {
  readonly kernel: Pick<Kernel, "watchPacketLog">;
  readonly onFlows: (events: readonly FlowEvent[]) => void;
  readonly log: Log;
}

const protocolNames = new Map([
  [1, "icmp"],
  [6, "tcp"],
  [17, "udp"],
  [58, "icmp"],
  [132, "sctp"],
]);

/** Turns the kernel's reports into events with names. It names them at once, because addresses change their owners. */
export class FlowReporter {
  readonly #deps: FlowReporterDependencies;

  constructor(deps: FlowReporterDependencies) {
    this.#deps = deps;
  }

  /**
   * Reports what `flowReportRules` log in a namespace. Dispose the result before the namespace is removed. Never
   * throws, because policy must hold without a flow log too.
   */
  watch(ns: Netns, directory: () => FlowDirectory): Disposable {
    const { kernel, onFlows, log } = this.#deps;
    try {
      return kernel.watchPacketLog(ns, flowLogGroup, ({ packets, hasLostPackets }) => {
        const events = packets.flatMap((packet) => this.#eventOf(ns, directory(), packet) ?? []);
        if (hasLostPackets) events.push({ kind: "dropped" });
        if (events.length > 0) onFlows(events);
      });
    } catch (error) {
      log.error("cannot record flows", { namespace: ns, error });
      onFlows([{ kind: "dropped" }]);
      return new DisposableStack();
    }
  }

  /** Reports the lookup of a name. */
  lookup(from: FlowWorkload, name: string, verdict: FlowVerdict): void {
    const to = { kind: "domain", name } as const;
    this.#deps.onFlows([
      { kind: "connection", from, to, protocol: "dns", port: 0, side: "to", verdict, connections: 1 },
    ]);
  }

  #eventOf(ns: Netns, directory: FlowDirectory, packet: LoggedPacket): FlowEvent | undefined {
    const report = parseFlowPrefix(packet.prefix);
    if (report === undefined) return undefined;
    const [source, destination, port] =
      report.direction === "reply"
        ? [packet.destination, packet.source, packet.sourcePort]
        : [packet.source, packet.destination, packet.destinationPort];
    const unknown = (address: IpAddress, kind: "client" | "address"): FlowEnd => ({
      kind: directory.isHost(address) ? "host" : kind,
      name: address,
    });
    const sender = directory.identityAt(source);
    if (report.kind === "overflow")
      return sender === undefined ? { kind: "dropped" } : { kind: "dropped", from: sender };

    const { verdict, weight: connections } = report;
    // Who routes directly to a container on the host's bridge is judged by the rules for clients.
    const side = report.side === "from" && ns === "host" && sender === undefined ? "clients" : report.side;
    const protocol = protocolNames.get(packet.protocol) ?? `${packet.protocol}`;
    const from = sender ?? unknown(source, "client");
    const connection = { kind: "connection", from, protocol, side, verdict, connections } as const;
    const publisher = report.side === "clients" ? directory.publisherOf(protocol, destination, port) : undefined;
    if (publisher !== undefined) return { ...connection, to: publisher.identity, port: publisher.targetPort };

    const callee = directory.identityAt(destination);
    const domain = callee === undefined && sender !== undefined ? directory.nameOf(sender.id, destination) : undefined;
    const to = callee ?? (domain === undefined ? unknown(destination, "address") : { kind: "domain", name: domain });
    return { ...connection, to, port };
  }
}
