import { openedSides, openingAttributes, type Side } from "../../core/network/mod.ts";
import {
  memberWithoutRules,
  type ObjectChange,
  type SwarmFeature,
  servicesOn,
  type View,
  workloadIn,
  workloadOfService,
} from "../../swarm/shared/mod.ts";
import { lockMigration, removeSpentLocks } from "./leader/lock-migration.ts";
import { protectNetwork } from "./leader/network-protection.ts";
import { publishNetworkRules } from "./leader/network-rules.ts";
import { updatePolicy } from "./leader/policy-writes.ts";
import { admitProtected, planPolicyRollback, rememberService } from "./leader/service-protection.ts";

export const policySwarmHooks: SwarmFeature = {
  migrations: [lockMigration],
  admitService: admitProtected,
  completeWrite(draft, change) {
    if (change.kind === "service") rememberService(draft, change);
    if (change.kind === "network") protectNetwork(draft, change);
  },
  planRollback: planPolicyRollback,
  updatePolicy,
  lead(term) {
    const loops = new DisposableStack();
    loops.use(publishNetworkRules(term));
    loops.use(removeSpentLocks(term));
    return loops;
  },
  eventAttributes: (change, { view }) => openingAttributes(openedBy(change, view)),
};

/** The sides of network policy that the change has opened, for a service or for members of a network. */
function openedBy(change: ObjectChange, view: Pick<View, "get" | "find">): readonly Side[] {
  if (change.before === undefined || change.after === undefined) return [];
  if (change.kind === "service") return openedSides(workloadIn(view, change.before), workloadIn(view, change.after));
  if (change.kind !== "network") return [];
  const [before, after] = [change.before.spec?.annotations, change.after.spec?.annotations];
  if (before === undefined || after === undefined) return [];
  const formerly = (id: string) => (id === change.id ? before : view.get("network", id)?.spec?.annotations);
  return [
    ...openedSides(memberWithoutRules(before), memberWithoutRules(after)),
    ...servicesOn(view, change.id).flatMap((one) =>
      openedSides(workloadOfService(one, formerly), workloadIn(view, one)),
    ),
  ];
}
