import type { Network } from "../../../core/network/mod.ts";
import type { ApiModules } from "../modules.ts";

/**
 * Finds networks by id, then name, then id prefix. The networks are listed only once, for responses that name many.
 * The name of an overlay that this worker does not have yet is no prefix.
 */
export async function networkFinder(modules: ApiModules): Promise<(term: string) => Network | undefined> {
  const networks = await modules.networks.list();
  const namesElsewhere = new Set(modules.networks.attachableElsewhere().map(({ spec }) => spec.name));
  return (term) => {
    const exact = networks.find(({ id }) => id === term) ?? networks.find(({ spec }) => spec.name === term);
    if (exact !== undefined || term === "" || namesElsewhere.has(term)) return exact;
    return networks.find(({ id }) => id.startsWith(term));
  };
}
