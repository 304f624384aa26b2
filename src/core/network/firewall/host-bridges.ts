import type { Cidr } from "../../../lib/base/ip.ts";

interface BridgeOwner {
  readonly names: () => readonly string[];
  readonly subnets: () => readonly Cidr[];
}

/** The host's interfaces that lead to containers. Each part that makes such interfaces adds itself. */
export class HostBridges {
  readonly #owners: BridgeOwner[] = [];
  readonly names = (): readonly string[] => this.#owners.flatMap((owner) => owner.names());
  readonly subnets = (): readonly Cidr[] => this.#owners.flatMap((owner) => owner.subnets());

  add(owner: BridgeOwner): void {
    this.#owners.push(owner);
  }
}
