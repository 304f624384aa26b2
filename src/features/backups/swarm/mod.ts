/**
 * Backups of a whole swarm in restic repositories: each kept volume from the node that has it, the managers' records,
 * and images that are in no registry. The leader decides when, and what counts as a good snapshot. Restores of volumes
 * and of the swarm start here too. Which copy of a volume a service then gets is decided in `manager/volumes/restores/`.
 */

export type { Report } from "./deps.ts";
export { type Inventory, readInventory } from "./read-inventory.ts";
export { Repository } from "./repository.ts";
