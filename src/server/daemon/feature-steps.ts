import type { Feature, HostModules } from "../../swarm/feature/mod.ts";

/** Runs one step of each feature's start in turn, and adds the fields that it returns to the modules. */
export async function runStep<Modules extends object>(
  features: readonly Feature[],
  modules: Modules,
  step: (feature: Feature, modules: Modules) => Promise<object> | undefined,
): Promise<Modules> {
  let grown = modules;
  for (const feature of features) grown = { ...grown, ...(await step(feature, grown)) };
  return grown;
}

/** The same for `start`, which does not wait. */
export function startFeatures(features: readonly Feature[], modules: HostModules, stack: AsyncDisposableStack) {
  let grown = modules;
  for (const feature of features) grown = { ...grown, ...feature.start?.(grown, stack) };
  return grown;
}
