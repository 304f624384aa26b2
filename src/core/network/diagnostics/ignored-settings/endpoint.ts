import { endpointOptionErrors } from "../../drivers/endpoint-options.ts";
import type { EndpointRequest, Network } from "../../model/model.ts";
import { compareGateways, type GatewayCandidate, leadsOut } from "../../sandbox/gateway.ts";
import { type IgnoredSetting, isDeclaredDriver, leftover, mistake } from "./model.ts";
import { endpointOptions, networkOptions } from "./table.ts";
import { quoted, unknownOptions } from "./unknown-options.ts";

/** A warning for each setting of a container's or task's endpoint that has no effect on this network. Pure. */
export function ignoredEndpointSettings(
  { spec: { driver } }: Pick<Network, "spec">,
  { driverOptions, linkLocal = [] }: Pick<EndpointRequest, "driverOptions" | "linkLocal">,
): readonly IgnoredSetting[] {
  const keys = Object.keys(driverOptions);
  if (driver === "host" || driver === "null") {
    return keys.length === 0 ? [] : [leftover("driver options have no effect without an interface")];
  }
  if (!isDeclaredDriver(driver)) return [];

  const warnings = [
    ...unknownOptions(driverOptions, {
      isDeclared: (key) => endpointOptions.has(key) || networkOptions.has(key),
      candidates: [...endpointOptions.keys()],
    }),
    ...keys
      .filter((key) => networkOptions.has(key))
      .map((key) =>
        mistake(`the option ${quoted(key)} has no effect on a container: set it when you create the network`),
      ),
    // A container with these is refused, but a service is not.
    ...endpointOptionErrors(driverOptions).map(mistake),
  ];
  if (driver === "overlay" && linkLocal.length > 0)
    warnings.push(leftover("--link-local-ip has no effect on an overlay"));
  return warnings;
}

interface Joined {
  readonly network: Network;
  readonly request: Pick<EndpointRequest, "gatewayPriority">;
}

/**
 * Why a container on these networks gets no published ports; undefined if it does. They need a bridge that has one of
 * the container's default routes (sandbox/publish.ts). Pure.
 */
export function whyPortsAreIgnored(joined: readonly Joined[]): string | undefined {
  // A node chooses the subnet of a swarm's macvlan only when it needs the network.
  const isKnown = ({ network }: Joined) => isDeclaredDriver(network.spec.driver) && network.pools.length > 0;
  if (joined.length === 0 || !joined.every(isKnown)) return undefined;

  const open = joined.filter(({ network }) => leadsOutside(network));
  if (open.length === 0) return "none of the container's networks leads outside";

  // An overlay's containers get docker_gwbridge only if no other network has the default route.
  const candidates = open.filter(({ network }) => network.spec.driver !== "overlay").map(candidateOf);
  const ordered = candidates.toSorted(compareGateways);
  const [first] = ordered;
  const byFamily = [
    ordered.find(({ network }) => network.spec.enableIpv4),
    ordered.find(({ network }) => network.spec.enableIpv6),
  ];
  if (first === undefined || byFamily.some((one) => one?.network.spec.driver === "bridge")) return undefined;

  const { driver, name } = first.network.spec;
  return `the ${driver} network ${quoted(name)} has the default route; all ports are open at the container's address there`;
}

function leadsOutside(network: Network): boolean {
  if (network.spec.internal) return false;
  return network.spec.driver === "overlay" || leadsOut({ network, endpoint: undefined });
}

function candidateOf({ network, request }: Joined): GatewayCandidate {
  const families = Number(network.spec.enableIpv4) + Number(network.spec.enableIpv6);
  return { network, priority: request.gatewayPriority, families };
}
