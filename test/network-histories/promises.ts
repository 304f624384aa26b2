// The promises that need no dockerd: listed ports answer, and services are reached as the manual says.
import type { View } from "./look.ts";
import { probesOf } from "./probes.ts";

/** The keys of the facts that break them. */
export function brokenPromises({ scene, facts }: View): readonly string[] {
  const dead = facts.keys().filter((key) => key.startsWith("dead-ports") && facts.get(key) !== "");
  const failed = probesOf(scene).filter(({ key, promised }) => promised !== undefined && facts.get(key) !== promised);
  return [...dead, ...failed.map(({ key }) => key)];
}
