/**
 * The settings of a service that every node must know to balance it. They come from labels
 * (`base/labels/table.ts`), and go whole from a task's endpoint through gossip to the balancers. Stored endpoints
 * have these fields among their own, so a new one must be optional.
 */
export interface Balancing {
  /** Whether a client's connections stay with one task (service label `weft.affinity=source`). */
  readonly sourceAffinity: boolean;
  /** Whether the mesh hides the client's address (service label `weft.client-address=hide`). */
  readonly masquerade: boolean;
}

/** The settings of a service without labels, and of a container that belongs to no service. */
export const usualBalancing: Balancing = { sourceAffinity: false, masquerade: false };

/** Takes the settings out of a record that has other fields too. */
export function balancingOf({ sourceAffinity, masquerade }: Balancing): Balancing {
  return { sourceAffinity, masquerade };
}
