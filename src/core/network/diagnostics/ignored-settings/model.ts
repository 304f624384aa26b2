import type { NetworkSpec, Scope } from "../../model/model.ts";

/** The built-in drivers of which users can create networks. A plugin's options are its own. */
export const declaredDrivers = ["bridge", "overlay", "macvlan", "ipvlan"] as const;
export type DeclaredDriver = (typeof declaredDrivers)[number];

export function isDeclaredDriver(driver: string): driver is DeclaredDriver {
  return declaredDrivers.some((one) => one === driver);
}

/** A network as it was requested, with the settings of its `--config-from`, and the scope that it has got. */
export interface RequestedNetwork {
  readonly spec: NetworkSpec;
  readonly scope: Scope;
  /** Set for a macvlan or ipvlan network of the swarm whose settings the managers keep. */
  readonly hasManagedAddresses?: boolean;
}

export interface IgnoredSetting {
  /**
   * `mistake`: the user has meant something else. `leftover`: it does not fit, as in a file that was written for another
   * kind of network. `pending`: it takes effect once the host allows it.
   */
  readonly kind: "mistake" | "leftover" | "pending";
  readonly text: string;
}

export function mistake(text: string): IgnoredSetting {
  return { kind: "mistake", text };
}

export function leftover(text: string): IgnoredSetting {
  return { kind: "leftover", text };
}

/** An option or flag. The texts are Markdown for the manual. */
export interface Setting {
  readonly drivers: readonly DeclaredDriver[];
  /** A value; empty for a flag that has none. */
  readonly example: string;
  readonly effect: string;
  readonly exceptions?: readonly Exception[];
  /** Set if the nodes get it with `--scope swarm`. They take all other settings from their `--config-from` network. */
  readonly reachesNodes?: true;
}

export interface Flag extends Setting {
  /** The values that a network was given; none if it has the default. */
  readonly valuesIn: (spec: NetworkSpec) => readonly string[];
}

/** A case in which a setting is accepted, as Docker accepts it, but does not do what it asks for. */
export interface Exception {
  /** Continues "has no effect", in warnings and in the manual. */
  readonly when: string;
  readonly advice?: string;
  readonly applies: (network: RequestedNetwork, value: string) => boolean;
}
