import { shortName } from "../../../lib/base/task-name.ts";
import type { CheckReport } from "../../policy/mod.ts";
import type { CauseCode } from "../causes.ts";
import type { Callee } from "../explanations.ts";
import type { Check, Finding, PathEnd, PathReport } from "../model.ts";
import { remedyFields, type WithRemedy } from "../remedy.ts";
import type { LinkEvidence } from "./link-evidence.ts";
import type { DescribedContainer, HostDescription, Reach, Received } from "./responses.ts";

/** A container with its host. The clocks of all ends refer to the same moment. */
export interface End extends Omit<HostDescription, "container"> {
  readonly container: DescribedContainer;
}

type Endpoint = DescribedContainer["endpoints"][number];

/** Everything that was found out about the way from one container to another. */
export interface Path {
  readonly from: End;
  readonly to: End;
  /** The network that they share, with the end of each. */
  readonly shared: { readonly from: Endpoint; readonly to: Endpoint } | undefined;
  /** The results of the probes; undefined if none were sent. */
  readonly trip: Trip | undefined;
  /** The figures of the link between the two hosts. Absent within one host, and if they are not known. */
  readonly link?: LinkEvidence | undefined;
  /** How the other tasks behind the destination's virtual IP fare. Absent if there are none. */
  readonly otherTasks?: "answer" | "fail" | "unknown" | undefined;
  /**
   * Whether probes on another UDP port get through between the hosts. This is only tried if those on the tunnels' port
   * do not.
   */
  readonly isOtherPortOpen?: boolean;
  /** Absent if rules concern neither container. */
  readonly verdicts?: readonly PortVerdict[];
}

/** The probes as their sender and their receiver have seen them. */
export interface Trip {
  readonly reach: Reach;
  readonly received: Received;
}

/** The verdict of network policy on the connection to one TCP port. */
export interface PortVerdict {
  readonly port: number;
  readonly report: CheckReport;
}

export interface Step {
  readonly name: string;
  /** A description of what the check saw; undefined if it was not tested. */
  readonly seen: string | undefined;
  readonly finding: Finding | undefined;
}

export const ok = (name: string, seen: string): Step => ({ name, seen, finding: undefined });
export const untested = (name: string): Step => ({ name, seen: undefined, finding: undefined });
export const bad = (name: string, code: CauseCode, rest: WithRemedy<Omit<Finding, "code" | "severity">>): Step => {
  return { name, seen: undefined, finding: { code, severity: "error", ...rest, ...remedyFields(rest.remedy) } };
};
export const warning = (step: Step): Step => ({
  ...step,
  finding: step.finding && { ...step.finding, severity: "warning" },
});
export const nameOf = ({ container }: End) => shortName(container.name);
export const named = (end: End) => `${nameOf(end)} (${end.node})`;

export function calleeOf(end: End): Callee {
  return { name: nameOf(end), shown: named(end), node: end.node, container: end.container };
}

export type Examination = Omit<PathReport, "tookMs">;

export function endOf({ container, node }: End): PathEnd {
  return { container: container.name, name: shortName(container.name), node };
}

export function checkOf({ name, seen, finding }: Step): Check {
  if (finding !== undefined) return { name, outcome: "problem", detail: finding.what };
  if (seen !== undefined) return { name, outcome: "ok", detail: seen };
  return { name, outcome: "untested", detail: "does not apply, or an earlier problem prevents it" };
}
