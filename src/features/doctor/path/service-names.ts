import type { Service } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { networksOfService, stackOf } from "../../../swarm/shared/mod.ts";

export interface Caller {
  /** The name of its service; undefined for a plain container. */
  readonly service: string | undefined;
  readonly networkIds: readonly string[];
}

/**
 * Finds the service that a container means by a name, such as `shop_db` for `db`. Pure.
 * The caller's own stack counts even without a shared network, because that may be the fault.
 */
export function serviceMeant(name: string, caller: Caller, services: readonly Service[]): string | undefined {
  const nameOf = (service: Service) => service.spec?.annotations?.name ?? "";
  const isName = (other: string) => other.toLowerCase() === name.toLowerCase();
  const networksWithAlias = (service: Service) =>
    networksOfService(service).filter(({ aliases }) => aliases.some(isName));

  const own = services.find((service) => nameOf(service) === caller.service);
  const stack = own && stackOf(own);
  const isInOwnStack = (service: Service) => Boolean(stack) && stackOf(service) === stack;

  const meant =
    services.find((service) => isInOwnStack(service) && networksWithAlias(service).length > 0) ??
    services.find((service) => isName(nameOf(service))) ??
    services.find((service) => networksWithAlias(service).some(({ target }) => caller.networkIds.includes(target)));
  return meant && nameOf(meant);
}
