import type { Cidr, IpAddress, IpFamily } from "../../../../lib/base/ip.ts";
import type { DefaultPool } from "../../model/config.ts";

/** The addresses of a subnet and their use. Derived from stored records, never stored itself. */
export interface AddressUse {
  readonly subnet: Cidr;
  /** The range of dynamic addresses; the whole subnet if undefined. */
  readonly range: Cidr | undefined;
  isTaken(ip: IpAddress): boolean;
}

export interface Ipam {
  /**
   * The first free default block that overlaps nothing in `taken`. Blocks in `avoid` are used only if no other is free,
   * beginning with the widest: a VPN's route to half of all addresses must not make networks impossible.
   * @throws {EngineError} `invalid` `all predefined address pools have been fully subnetted`.
   */
  choosePool(pools: readonly DefaultPool[], family: IpFamily, taken: readonly Cidr[], avoid?: readonly Cidr[]): Cidr;
  /**
   * One address: `wanted` if given (`forbidden` `Address already in use`; `invalid` outside the subnet), otherwise
   * the next free one after `last`, wrapping around. Network and broadcast addresses are never used.
   * @throws {EngineError} `exhausted` when none is free.
   */
  chooseAddress(use: AddressUse, options: { readonly wanted?: IpAddress; readonly last?: IpAddress }): IpAddress;
}
