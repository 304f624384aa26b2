import { explainRefusal } from "../explanations.ts";
import { bad, named, ok, type Path, type PortVerdict, type Step, untested } from "./step.ts";

/** Without a named port, one allowed port is enough: rules are there to close the others. */
export function isAllowedByPolicy({ from, to, verdicts = [] }: Path): Step {
  const name = "network policy";
  const open = verdicts.filter(({ report }) => report.verdict === "allowed" || report.verdict === "audited");
  const refused = verdicts.filter(({ report }) => report.verdict === "refused");
  const portsOf = (list: readonly PortVerdict[]) => list.map(({ port }) => port).join(", ");
  const [first] = refused;
  if (open.length > 0) {
    return ok(name, `passes port ${portsOf(open)}${first === undefined ? "" : `, and refuses ${portsOf(refused)}`}`);
  }
  if (first === undefined) return untested(name);
  const step = first.report.steps.find(({ verdict }) => verdict === "refused");
  return bad(name, "WEFT216", {
    what: `network policy refuses connections from ${named(from)} to port ${portsOf(refused)} of ${named(to)}`,
    ...explainRefusal(first.report),
    node: step?.side === "to" ? from.node : to.node,
  });
}
