import { alwaysResolves } from "../../../core/network/mod.ts";
import { parseCidr } from "../../../lib/base/ip.ts";
import type { Service } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { addressClaim, networksOfService, reservedClaim } from "../../shared/state/claims.ts";
import { isOnRetiringSubnet } from "../../shared/state/network-subnets.ts";
import type { ClaimsView } from "../../shared/state/objects.ts";
import { addressOn } from "./addresses.ts";
import { inheritedName, leftBehindBy, namesOn, type RemovedVirtualIp } from "./inheritance.ts";

const maxRemembered = 10_000;
/** Stacks that share a network may have services of the same short name. */
const maxPerName = 8;

export interface InheritedVirtualIp {
  readonly networkId: string;
  readonly addr: string;
  readonly name: string;
}

/** The virtual IPs of removed services, in the leader's memory, for a service that gets their names later. */
export class RemovedVirtualIps {
  /** By network and name, the oldest first. */
  readonly #addresses = new Map<string, readonly RemovedVirtualIp[]>();

  remember(removed: Service): void {
    const entries = leftBehindBy(removed).flatMap((left) =>
      left.ownNames.map((name) => ({ key: keyOf(left.networkId, name), left })),
    );
    for (const [key, group] of Map.groupBy(entries, ({ key }) => key)) {
      const ofOtherStacks = (this.#addresses.get(key) ?? []).filter(({ stack }) => stack !== group[0]?.left.stack);
      this.#addresses.delete(key);
      this.#addresses.set(key, [...ofOtherStacks, ...group.map(({ left }) => left)].slice(-maxPerName));
    }
    for (const key of this.#addresses.keys()) {
      if (this.#addresses.size <= maxRemembered) break;
      this.#addresses.delete(key);
    }
  }

  /** Forgets the addresses that the service's names have had, and that are taken now. */
  forgetTaken(view: ClaimsView, service: Service): void {
    for (const key of keysOf(service)) {
      const free = (this.#addresses.get(key) ?? []).filter((left) => isFree(view, left));
      if (free.length === 0) this.#addresses.delete(key);
      else this.#addresses.set(key, free);
    }
  }

  forgetNetwork(networkId: string): void {
    const prefix = keyOf(networkId, "");
    for (const key of this.#addresses.keys()) if (key.startsWith(prefix)) this.#addresses.delete(key);
  }

  /** The free addresses that the service inherits. One that is made again under its name needs `weft.resolve=always`. */
  find(view: ClaimsView, service: Service): readonly InheritedVirtualIp[] {
    const { name: ownName, labels } = service.spec?.annotations ?? {};
    const candidates = new Set(keysOf(service).flatMap((key) => this.#addresses.get(key) ?? []));
    return [...candidates].flatMap((left) => {
      const name = isFree(view, left) ? inheritedName(view, service, left) : undefined;
      if (name === undefined || (name === ownName && !alwaysResolves(labels))) return [];
      return { networkId: left.networkId, addr: left.addr, name };
    });
  }
}

function isFree(view: ClaimsView, { networkId, addr }: RemovedVirtualIp): boolean {
  const { address } = parseCidr(addr);
  const network = view.get("network", networkId);
  if (network === undefined || addressOn(network, address) === undefined) return false;
  if (isOnRetiringSubnet(network, addr)) return false;
  return ![addressClaim, reservedClaim].some((claim) => view.isClaimed(claim(networkId, address)));
}

function keysOf(service: Service): readonly string[] {
  return networksOfService(service).flatMap(({ target }) =>
    namesOn(service, target).map((name) => keyOf(target, name)),
  );
}

function keyOf(networkId: string, name: string): string {
  return `${networkId} ${name}`;
}
