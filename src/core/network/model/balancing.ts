import type { TaskSettings } from "../labels/settings.ts";

/** The settings that a task's record in gossip has too, for nodes whose manager sends none. A new one is not added. */
export type Balancing = Pick<TaskSettings, "sourceAffinity" | "masquerade">;

/** The settings of a service without labels, and of a container that belongs to no service. */
export const usualBalancing: Balancing = { sourceAffinity: false, masquerade: false };

/** Takes the settings out of a record that has other fields too. */
export function balancingOf({ sourceAffinity, masquerade }: Balancing): Balancing {
  return { sourceAffinity, masquerade };
}
