import type { IpAddress, MacAddress } from "../../../lib/base/ip.ts";
import type { Netns } from "../model.ts";

/** Packets that were sent. Their answers wait in the kernel and wake nobody. It keeps its namespace alive. */
export interface SentProbes<T> extends Disposable {
  /** All answers so far. */
  read(): T;
}

export interface PingRequest {
  readonly to: IpAddress;
  /** With the IP header. */
  readonly sizesBytes: readonly number[];
  readonly hopLimit: number;
}

/** `late`: the kernel had to send its first packet again. A refusal is an answer too. */
export type HandshakeState = "waiting" | "answered" | "late" | "failed";

export interface ArpRequest {
  readonly linkIndex: number;
  readonly linkMac: MacAddress;
  readonly address: IpAddress;
  /**
   * Without one, the request is a probe (RFC 5227 s2.1.1). Probe only for an address of this host: a machine that is
   * starting gives its address up if it sees another one probe for it.
   */
  readonly sender: IpAddress | undefined;
}

/** The root queue of a link. */
export interface QueueCounters {
  readonly queuedPackets: number;
  readonly droppedPackets: number;
}

/** Probes that another machine's kernel answers. Each method throws `KernelError` if a packet cannot be sent. */
export interface KernelProbes {
  /** IPv4 only. Answers are the round trips in milliseconds, which a busy process does not lengthen. */
  sendPings(ns: Netns, request: PingRequest): SentProbes<readonly (number | undefined)[]>;
  /** Begins a TCP connection. */
  sendHandshake(ns: Netns, to: IpAddress, portHostOrder: number): SentProbes<HandshakeState>;
  /** Finds all machines on a link of the host that have an IPv4 address. */
  sendArpRequest(request: ArpRequest): SentProbes<readonly MacAddress[]>;
  /** Undefined if there is no such link on the host, or it has no queue. */
  queueCounters(linkIndex: number): QueueCounters | undefined;
}
