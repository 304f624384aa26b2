// A service can publish a port of the routing mesh that another one still has, if its label names that one. Each node
// leads the port to the service whose tasks have got it last. These get no connections until they listen there, so the
// port stays open while it changes hands. Pure.
import { readLabel } from "../../lib/base/labels/read.ts";
import { stackLabel } from "../../lib/base/labels/stack.ts";
import { getOwn } from "../../lib/base/records.ts";
import type { Node, Service } from "../../lib/wire/gen/swarm_objects_pb.ts";
import type { ServiceSpec } from "../../lib/wire/gen/swarm_specs_pb.ts";
import { runsDockerd } from "./node-release.ts";
import { publishedTcpPortsIn } from "./state/called-ports.ts";
import { ingressPortClaim } from "./state/claims.ts";
import type { ClaimsView } from "./state/objects.ts";
import { isIngressPort } from "./state/ports.ts";

/** dockerd expects one service for a port. */
export function canTakeOverPorts(nodes: readonly Node[]): boolean {
  return !nodes.some(runsDockerd);
}

/** Both must be in the same stack or in none, so that no Compose file can take the visitors of another project. */
export function takesPortsFrom(taker: ServiceSpec | undefined, giver: ServiceSpec | undefined): boolean {
  const stackOf = (spec: ServiceSpec | undefined) => getOwn(spec?.annotations?.labels, stackLabel);
  const named = readLabel(taker?.annotations?.labels, "weft.takes-ports-from")?.split(",") ?? [];
  return stackOf(taker) === stackOf(giver) && named.some((name) => name.trim() === giver?.annotations?.name);
}

/** The TCP ports of the service's tasks behind the published ports that it is taking over. */
export function takenPortsOf(view: ClaimsView, { id, spec }: Service): readonly number[] {
  if (spec === undefined || readLabel(spec.annotations?.labels, "weft.takes-ports-from") === undefined) return [];

  const isGiver = (other: { readonly id: string }) =>
    other.id !== id && takesPortsFrom(spec, view.get("service", other.id)?.spec);
  const taken = publishedTcpPortsIn(spec).filter(
    (port) => isIngressPort(port) && view.holdersOf(ingressPortClaim(port.protocol, port.publishedPort)).some(isGiver),
  );
  return [...new Set(taken.map(({ targetPort }) => targetPort))];
}
