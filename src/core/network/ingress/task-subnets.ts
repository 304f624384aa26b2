import { type Cidr, containsCidr } from "../../../lib/base/ip.ts";
import { Pacer } from "../../../lib/base/pacer.ts";
import type { Kernel, KernelObject } from "../../kernel/mod.ts";
import { joined } from "../firewall/host-table.ts";
import { keepingFlows } from "../model/task-traffic.ts";
import type { ServiceState } from "../services/service-table.ts";
import type { MeshEntry } from "./entry.ts";
import { addressIn, takesIpv6 } from "./ipv6.ts";
import { meshElements, subnetKeys } from "./sandbox-table.ts";

const servicesPerTurn = 16;

interface TaskSubnetsDeps {
  readonly kernel: Pick<Kernel, "reconcile">;
  readonly entry: MeshEntry;
  /** The mesh's sandbox. */
  readonly path: string;
}

/**
 * Tells the mesh's table the subnets of each task's other networks. A client whose address is in one of them cannot
 * keep it. Each service is a unit, however many ports it has, because the kernel is slow to change a set of intervals.
 */
export class TaskSubnets {
  readonly #deps: TaskSubnetsDeps;
  readonly #serviceIds = new Set<string>();

  constructor(deps: TaskSubnetsDeps) {
    this.#deps = deps;
  }

  /** Call it before a port leads to the service's tasks. Idempotent. */
  async ensure(service: ServiceState, signal: AbortSignal): Promise<void> {
    const { kernel, entry, path } = this.#deps;
    const unit = unitOf(service.serviceId);
    const hasIpv6 = entry.hasIpv6 && service.backends.some(takesIpv6);
    this.#serviceIds.add(service.serviceId);

    if (hasIpv6) await entry.useIpv6(unit, signal);
    await kernel.reconcile(unit, subnetElements(service, { path, hasIpv6 }), signal);
    if (!hasIpv6) await entry.releaseIpv6(unit, signal);
  }

  /** Removes the subnets of all services but those that `isKept` accepts. */
  async prune(isKept: (serviceId: string) => boolean, signal: AbortSignal): Promise<void> {
    const { kernel, entry } = this.#deps;
    const pacer = new Pacer(servicesPerTurn);
    for (const serviceId of this.#serviceIds) {
      if (isKept(serviceId)) continue;
      await kernel.reconcile(unitOf(serviceId), [], signal);
      await entry.releaseIpv6(unitOf(serviceId), signal);
      this.#serviceIds.delete(serviceId);
      await pacer.spent();
    }
  }
}

/** Draining tasks are included, because they may have buckets until all their ports have been changed. Pure. */
export function subnetElements(
  service: ServiceState,
  { path, hasIpv6 }: { readonly path: string; readonly hasIpv6: boolean },
): readonly KernelObject[] {
  const tasks = keepingFlows(service.backends).filter(({ isWeft }) => isWeft);
  const families = hasIpv6 ? ([4, 6] as const) : ([4] as const);

  return families.flatMap((family) => {
    const element = meshElements(path, family);
    return tasks.flatMap(({ address, near }) => {
      const subnets = subnetKeys(family, outermost(near));
      return subnets.map((subnet) => element("learntNear", joined(addressIn(family, address), subnet)));
    });
  });
}

/** The intervals of a set must not overlap. */
function outermost(subnets: readonly Cidr[]): readonly Cidr[] {
  const isInside = (inner: Cidr, outer: Cidr) => outer.prefix < inner.prefix && containsCidr(outer, inner);
  return subnets.filter((inner) => !subnets.some((outer) => isInside(inner, outer)));
}

function unitOf(serviceId: string): string {
  return `mesh/subnets/${serviceId}`;
}
