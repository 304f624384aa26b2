// Which service may get the virtual IP of a removed one. Pure.
//
// Clients such as nginx resolve a name only once. So the address goes to a service to which that name leads them now:
// one of the same stack, on the same network, that has the removed service's own name. A shared alias is not enough,
// because the address may have been resolved from the name. Policy is decided by tasks, whichever address has led there.

import { stackLabel } from "../../../lib/base/labels/stack.ts";
import { getOwn } from "../../../lib/base/records.ts";
import type { Service } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { networkClaim, networksOfService } from "../../shared/state/claims.ts";
import { fixedVirtualIp } from "../../shared/state/fixed-addresses.ts";
import type { ClaimsView } from "../../shared/state/objects.ts";

/** An address that a removed service leaves behind. */
export interface RemovedVirtualIp {
  readonly networkId: string;
  readonly addr: string;
  readonly stack: string | undefined;
  /** Whoever gets the address must have one of these. */
  readonly ownNames: readonly string[];
  /** All names that have resolved to it. */
  readonly names: readonly string[];
}

/** The service's name and aliases on a network; none if it is not there. */
export function namesOn(service: Service, networkId: string): readonly string[] {
  const attachment = networksOfService(service).find(({ target }) => target === networkId);
  return attachment === undefined ? [] : [nameOf(service), ...attachment.aliases];
}

/** A fixed address is not among them, because the operator says who gets it. */
export function leftBehindBy(removed: Service): readonly RemovedVirtualIp[] {
  const stack = stackOf(removed);
  const name = nameOf(removed);
  const ownNames = stack !== undefined && name.startsWith(`${stack}_`) ? [name, name.slice(stack.length + 1)] : [name];

  const current = (removed.endpoint?.virtualIps ?? [])
    .filter(({ networkId }) => fixedVirtualIp(removed.spec?.annotations, networkId) === undefined)
    .map(({ networkId, addr }) => ({ networkId, addr, name }));

  return [...current, ...removed.weftFormerVirtualIps].flatMap(({ networkId, addr, name: resolved }) => {
    const names = namesOn(removed, networkId);
    if (names.length === 0) return [];
    return { networkId, addr, stack, names, ownNames: resolved === name ? ownNames : [resolved] };
  });
}

/** The name by which the service inherits the address; undefined if it does not. */
export function inheritedName(view: ClaimsView, service: Service, left: RemovedVirtualIp): string | undefined {
  const names = namesOn(service, left.networkId);
  const name = left.ownNames.find((one) => names.includes(one));
  if (name === undefined || stackOf(service) !== left.stack) return undefined;

  // If the names have gone to several services, the address would lead some callers to the wrong one.
  const lacking = left.names.filter((one) => !names.includes(one));
  const hasLacking = (other: Service) =>
    stackOf(other) === left.stack && namesOn(other, left.networkId).some((one) => lacking.includes(one));
  return servicesUsing(view, left.networkId).some(hasLacking) ? undefined : name;
}

export function servicesUsing(view: ClaimsView, networkId: string): readonly Service[] {
  return view.holdersOf(networkClaim(networkId)).flatMap(({ id }) => view.get("service", id) ?? []);
}

function nameOf({ spec }: Service): string {
  return spec?.annotations?.name ?? "";
}

function stackOf({ spec }: Service): string | undefined {
  return getOwn(spec?.annotations?.labels, stackLabel);
}
