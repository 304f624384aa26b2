import { type BridgeDefaults, bridgeName } from "../drivers/bridge/desired.ts";
import { parseBridgeOptions } from "../drivers/bridge/options.ts";
import type { Driver } from "../drivers/driver.ts";
import type { Network } from "../model/model.ts";
import { ingressSandboxId } from "../model/scope.ts";
import type { Catalogue } from "../networks/catalogue/catalogue.ts";
import { NetworkPolicy } from "../policy/network-policy.ts";
import { brNetfilter } from "../policy/support.ts";
import type { SettingsTable } from "../services/settings-table.ts";
import type { NetworksOptions } from "./options.ts";

export function newNetworkPolicy(
  options: NetworksOptions,
  catalogue: Catalogue,
  defaults: BridgeDefaults,
): NetworkPolicy {
  const { kernel, onFlows = () => {}, bridgeModule = brNetfilter } = options;
  const known = new WeakMap<Network, { readonly bridges: readonly string[]; readonly isOurs: boolean }>();
  const bridgeOf = (network: Network) =>
    known.getOrInsertComputed(network, () => {
      const name = bridgeName(network, defaults);
      const isNamed = parseBridgeOptions(network.spec.options).bridgeName !== undefined;
      return {
        bridges: [name],
        isOurs: !isNamed || kernel.links("host").some((link) => link.name === name && link.isOurs),
      };
    });
  return new NetworkPolicy({ ...options, catalogue, bridgeOf, bridgeModule, onFlows });
}

/** Starts the policy, and keeps it informed of services' settings and other nodes of this host's addresses. */
export async function startNetworkPolicy(components: {
  readonly policy: NetworkPolicy;
  readonly settings: SettingsTable;
  readonly catalogue: Catalogue;
  readonly driver: (name: string) => Driver;
}): Promise<void> {
  const { policy, settings, catalogue, driver } = components;
  for (const { serviceId, workload } of settings.all()) policy.setService(serviceId, workload);
  settings.changes.listen((ids) => {
    for (const id of ids) policy.setService(id, settings.get(id)?.workload);
  });
  policy.hostsChanged.listen(() => {
    for (const endpoint of catalogue.endpointsOf(ingressSandboxId)) {
      const network = catalogue.network(endpoint.networkId);
      if (network !== undefined) driver(network.spec.driver).announceAgain?.(network, endpoint);
    }
  });
  await policy.start();
}
