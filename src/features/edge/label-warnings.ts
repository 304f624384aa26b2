// Warnings about the service labels `weft.egress`, `weft.address` and `weft.affinity=label:KEY`.

import { affinityLabelOf, egressOf } from "../../core/network/mod.ts";
import { exclusiveAddressesOf } from "../../lib/base/labels/port-addresses.ts";
import { stackLabel } from "../../lib/base/labels/stack.ts";
import { nearestName } from "../../lib/base/nearest-name.ts";
import type { Node, Service } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { byName, nameOfService, unsupportedNodesWarning, type View } from "../../swarm/shared/mod.ts";

type Labels = Readonly<Record<string, string>>;

/** A gateway that does not exist is no error, because a deploy creates services in any order. */
export function unknownGatewayWarnings({ spec }: Service, view: Pick<View, "find" | "list">): readonly string[] {
  const { name: owner = "", labels = {} } = spec?.annotations ?? {};
  const egress = egressOf(labels);
  if (egress?.kind !== "service") return [];
  if (egress.names.some((name) => name !== owner && view.find(byName.service, name).length > 0)) return [];
  const names = view
    .list("service")
    .map(nameOfService)
    .filter((name) => name !== owner);
  const typed = egress.names.at(-1) ?? "";
  const prefix = `${labels[stackLabel] ?? ""}_`;
  const ofStack = names.filter((name) => name.startsWith(prefix)).map((name) => name.slice(prefix.length));
  const meant = nearestName(typed, [...ofStack, ...names]);
  const advice = meant === undefined ? "" : `: did you mean service:${meant}?`;
  return [`weft.egress of ${owner}: there is no service ${typed}, so no connection can leave${advice}`];
}

/** The warnings for a service whose labels some nodes do not follow. */
export function edgeLabelWarnings(labels: Labels, nodes: readonly Node[]): readonly string[] {
  const consequences = [
    egressOf(labels) && "tasks with weft.egress are not placed there",
    exclusiveAddressesOf(labels) && "the ports answer at their addresses too, in spite of weft.address",
    affinityLabelOf(labels) && "clients there ignore weft.affinity",
  ];
  return consequences.flatMap((text) => (text && unsupportedNodesWarning(nodes, text)) || []);
}
