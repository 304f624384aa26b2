// The docker command and Compose drop the warning in the response to a network's creation. They print those for
// containers and services, so these repeat it.
import type { ContainerSpec } from "../../../core/engine/mod.ts";
import {
  type EndpointRequest,
  type IgnoredSetting,
  ignoredEndpointSettings,
  type Network,
  type Networks,
  whyPortsAreIgnored,
} from "../../../core/network/mod.ts";
import type { ServiceChange } from "../../../features/policy/mod.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { networksOfService } from "../../../swarm/shared/mod.ts";

interface Joined {
  readonly network: Network;
  readonly request: Pick<EndpointRequest, "driverOptions" | "linkLocal">;
}

/** Warnings about the settings of a new container's networks and endpoints that have no effect. */
export async function containerNetworkWarnings(spec: ContainerSpec, networks: Networks): Promise<readonly string[]> {
  const joined = [];
  for (const request of spec.endpoints) {
    const network = await ifKnown(networks.find(request.network));
    if (network !== undefined) joined.push({ network, request });
  }

  const warnings = joined.flatMap((one) => warningsOf(one, networks)).map(({ text }) => text);
  const knowsAll = joined.length === spec.endpoints.length;
  const reason = knowsAll && spec.host.publish.length > 0 ? whyPortsAreIgnored(joined) : undefined;
  return reason === undefined ? warnings : [...warnings, `published ports have no effect: ${reason}`];
}

/** The same for a service's networks. An update leaves out the leftovers, which would be repeated with each release. */
export async function serviceNetworkWarnings(
  { before, after }: ServiceChange,
  networks: Networks,
): Promise<readonly string[]> {
  const warnings = [];
  for (const { target, driverAttachmentOpts: driverOptions } of networksOfService(after)) {
    const network = await ifKnown(networks.findInSwarm(target));
    if (network !== undefined) warnings.push(...warningsOf({ network, request: { driverOptions } }, networks));
  }
  return warnings.filter(({ kind }) => before === undefined || kind !== "leftover").map(({ text }) => text);
}

function warningsOf({ network, request }: Joined, networks: Networks): readonly IgnoredSetting[] {
  const warnings = [...networks.ignoredSettings(network), ...ignoredEndpointSettings(network, request)];
  return warnings.map(({ kind, text }) => ({ kind, text: `network ${network.spec.name}: ${text}` }));
}

/** A worker knows only some of the swarm's networks, and somebody may have removed one meanwhile. */
async function ifKnown(finding: Promise<Network>): Promise<Network | undefined> {
  try {
    return await finding;
  } catch (error) {
    if (error instanceof EngineError) return undefined;
    throw error;
  }
}
