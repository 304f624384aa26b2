// The form of a rule that explains a difference, and the readings of facts that several rules need.
import { getOwn } from "../../../src/lib/base/records.ts";
import type { View } from "../look.ts";
import type { Step } from "../steps/step.ts";

export interface Difference {
  readonly key: string;
  readonly ours: string | undefined;
  readonly theirs: string | undefined;
}

export interface Circumstances {
  /** The steps so far. The last has just run. */
  readonly steps: readonly Step[];
  readonly ours: View;
  readonly theirs: View;
  /** Set if both sites have refused the last step: our facts before it. */
  readonly beforeRefusal: View["facts"] | undefined;
}

export interface Rule {
  readonly why: string;
  readonly key: RegExp;
  readonly step?: RegExp;
  readonly ours?: RegExp;
  readonly theirs?: RegExp;
  readonly when?: (difference: Difference, circumstances: Circumstances) => boolean;
  /** Set if the sites now differ for good. The containers that the step or fact names are then removed on both. */
  readonly remedy?: "remove the container" | "end the history";
}

/** The container that a fact is about, or else those of the last step. */
export function containersOf({ key }: Difference, steps: readonly Step[]): readonly string[] {
  return key.match(/\bc\d\b/) ?? steps.at(-1)?.line.match(/\bc\d\b(?!:)/g) ?? [];
}

export function callerOf({ key }: Pick<Difference, "key">): string {
  return key.split(" ")[1] ?? "";
}

export function onlyIn(list = "", other = ""): readonly string[] {
  return list.split(", ").filter((item) => item !== "" && !other.split(", ").includes(item));
}

export function defaultNetworkOf(routes = ""): string {
  return /\/0 via \S+ (\w+)/.exec(routes)?.[1] ?? "";
}

export function bridgeOption({ scene }: View, network: string, option: string): string | undefined {
  const options = scene.networks.find(({ Name }) => Name === network)?.Options ?? {};
  return getOwn(options, `com.docker.network.bridge.${option}`);
}

export function driverOfDefaultRoute({ facts, scene }: View, container: string, family: 4 | 6): string | undefined {
  const network = defaultNetworkOf(facts.get(`routes ${container} IPv${family}`));
  return scene.networks.find(({ Name }) => Name === network)?.Driver;
}

export function leadsOutByBridge(view: View, container: string, family: 4 | 6): boolean {
  return driverOfDefaultRoute(view, container, family) === "bridge";
}
