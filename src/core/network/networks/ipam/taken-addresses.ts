import {
  type Cidr,
  familyOf,
  formatCidr,
  type IpAddress,
  ipFromBigInt,
  ipToBigInt,
  networkOf,
} from "../../../../lib/base/ip.ts";
import type { Endpoint } from "../../model/model.ts";

/** The addresses of one network's endpoints. Finding a free one costs the same for any number of them. */
export class TakenAddresses {
  readonly #counts = new Map<IpAddress, number>();
  /** For each subnet, the address up to which nothing is free. */
  readonly #fullUpTo = new Map<string, IpAddress>();

  has(ip: IpAddress): boolean {
    return this.#counts.has(ip);
  }

  /** The address up to which nothing is free. The subnet's lowest free address comes after it. */
  fullUpTo(subnet: Cidr): IpAddress | undefined {
    return this.#fullUpTo.get(subnetOf(subnet));
  }

  add(endpoint: Endpoint): void {
    for (const { address } of addressesOf(endpoint)) this.#counts.set(address, (this.#counts.get(address) ?? 0) + 1);
  }

  delete(endpoint: Endpoint): void {
    for (const cidr of addressesOf(endpoint)) {
      const count = this.#counts.get(cidr.address) ?? 0;
      if (count > 1) this.#counts.set(cidr.address, count - 1);
      else {
        this.#counts.delete(cidr.address);
        this.reopen(cidr);
      }
    }
  }

  /** Notes that this address was the lowest free one of its subnet. */
  gave(cidr: Cidr): void {
    if (this.has(cidr.address)) this.#fullUpTo.set(subnetOf(cidr), cidr.address);
  }

  /** Notes that this address may be free again. */
  reopen(cidr: Cidr): void {
    const full = this.fullUpTo(cidr);
    if (full === undefined) return;
    const value = ipToBigInt(cidr.address);
    if (value > ipToBigInt(full)) return;
    this.#fullUpTo.set(subnetOf(cidr), ipFromBigInt(value - 1n, familyOf(cidr.address)));
  }
}

function subnetOf(cidr: Cidr): string {
  return formatCidr(networkOf(cidr));
}

function addressesOf({ ipv4, ipv6 }: Endpoint): readonly Cidr[] {
  return [ipv4, ipv6].filter((cidr) => cidr !== undefined);
}
