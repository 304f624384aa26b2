import type { IpAddress } from "../../../lib/base/ip.ts";
import type { Duplicate } from "./figures.ts";

/** Sends probes through an overlay, which the other host's kernel answers. Nothing here waits or calls back. */
export interface LinkTransport {
  /** The data path addresses of the hosts that may have a path. */
  hosts(): readonly IpAddress[];
  /** Undefined if nothing on that host can be probed now. */
  pathTo(host: IpAddress): { readonly mtuBytes: number; readonly answersTcp: boolean } | undefined;
  /** Undefined if a probe could not leave this host. */
  send(host: IpAddress, probes: Probes): Sent<Answers | undefined> | undefined;
  /** Tries the host itself, outside the overlay. */
  checkHost(host: IpAddress, check: HostCheck): Sent<HostAnswers>;
  /** Asks by ARP whether another machine has this host's address. */
  checkOwnAddress(): Sent<Duplicate | undefined>;
}

export interface Probes {
  /** The size of each ping, with its IP header. One that exceeds the path's known MTU is sent with that size. */
  readonly pingBytes: readonly number[];
  readonly handshakes: number;
}

export interface Sent<T> extends Disposable {
  /** Returns what has arrived so far. Answers are undefined if the probes say nothing, because their target has gone. */
  read(): T;
}

export interface Answers {
  /** Names the path of a tunnel. Round trips on different ones are not compared. */
  readonly route?: string | undefined;
  /** For each ping; undefined without an answer. */
  readonly roundTripsMs: readonly (number | undefined)[];
  /** How many were answered at the first attempt. */
  readonly handshakes: number;
}

export interface HostCheck {
  /** Whether to ask who has its address. If two machines reply, the kernel sends to the other one from then on. */
  readonly withArp: boolean;
}

export interface HostAnswers {
  readonly isAnswering: boolean;
  readonly duplicate: Duplicate | undefined;
}
