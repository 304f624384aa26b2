import type { CauseCode } from "./causes.ts";

/** The response of `GET /weft/doctor`: what is wrong on this host. */
export interface DoctorReport {
  /** The name of the host that was examined. */
  readonly node: string;
  /** The time in RFC 3339. */
  readonly time: string;
  readonly tookMs: number;
  /** The most important one first; empty on a healthy host. */
  readonly findings: readonly Finding[];
  /** Everything that was examined, in order. */
  readonly checks: readonly Check[];
  /** All nodes of the swarm, if a manager was asked to cover them. */
  readonly nodes?: readonly ExaminedNode[];
}

/** The contract of `GET /weft/doctor` explains the states. */
export interface ExaminedNode {
  readonly name: string;
  readonly state: "examined" | "partly-examined" | "down" | "unsupported" | "silent";
  readonly detail: string;
}

/** The response of `GET /weft/doctor/service`: what keeps clients from a service. */
export interface ServiceReport {
  readonly service: string;
  readonly tookMs: number;
  readonly findings: readonly Finding[];
  readonly checks: readonly Check[];
  /** The reason why some task or port was not tested. */
  readonly untried: string | null;
}

/** The response of `GET /weft/doctor/path?from=A&to=B`: why one container does not reach another. */
export interface PathReport {
  readonly from: PathEnd;
  readonly to: PathEnd;
  readonly tookMs: number;
  /** The first one explains the others; empty if nothing was found. */
  readonly findings: readonly Finding[];
  readonly checks: readonly Check[];
  /**
   * The reason why no packets could be sent between them although they should. If this is set, missing findings do not
   * mean that all is well.
   */
  readonly untried: string | null;
}

export interface PathEnd {
  readonly container: string;
  /** The container's name without a task's id. */
  readonly name: string;
  readonly node: string;
}

/** One cause of problems. */
export interface Finding {
  /** The code stays the same in all releases. */
  readonly code: CauseCode;
  /** `error`: traffic or the swarm suffers now. `warning`: it will suffer, or may. */
  readonly severity: "error" | "warning";
  /** One sentence with the names of hosts and containers. */
  readonly what: string;
  /** The facts that prove it, one on each line. */
  readonly evidence: readonly string[];
  /** A command or setting that cures it. */
  readonly remedy: string;
  /** The commands that `remedy` names, in its order. */
  readonly commands?: readonly RemedyCommand[];
  /** The host where the cause is. */
  readonly node: string;
  /** The name of the network that suffers, if it is a single one. */
  readonly network?: string;
  /** The name of the service that suffers, if the host knows it. */
  readonly service?: string;
  /** The addresses of the other hosts, if the cause lies between them and the host that has found it. */
  readonly peers?: readonly string[];
  /** In a report on several nodes: the hosts that have found it. "This host" in the texts means each of them. */
  readonly foundOn?: readonly string[];
}

/** Sorts errors before warnings. */
export function bySeverity(a: Finding, b: Finding): number {
  return Number(a.severity !== "error") - Number(b.severity !== "error");
}

export interface RemedyCommand {
  /** A line for a shell. The user replaces words in capitals, such as NODE. */
  readonly line: string;
  /** Set if it only works on this node. */
  readonly node?: string;
}

export interface Check {
  readonly name: string;
  readonly outcome: "ok" | "problem" | "untested";
  /** Reports what the check saw, or why it could test nothing. */
  readonly detail: string;
}
