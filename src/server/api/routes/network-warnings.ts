// The docker command and Compose drop the warning in the response to a network's creation. They print those for
// containers and services, so these repeat it.

import type { ContainerSpec } from "../../../core/engine/mod.ts";
import {
  checkWeftNames,
  type EndpointRequest,
  type IgnoredSetting,
  ignoredEndpointSettings,
  type Network,
  type NetworkSpec,
  type Networks,
  whyPortsAreIgnored,
} from "../../../core/network/mod.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { Pacer } from "../../../lib/base/pacer.ts";
import type { ServiceSpec } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import type { ServiceChange } from "../../../swarm/feature/mod.ts";
import { networksOfService } from "../../../swarm/shared/mod.ts";
import { containerDefaultAddressWarnings } from "./port-addresses.ts";

const networksPerTurn = 16;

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
  if (reason !== undefined) return [...warnings, `published ports have no effect: ${reason}`];

  const ofAddress = containerDefaultAddressWarnings(spec, { joined: joined.map((one) => one.network), networks });
  return [...warnings, ...ofAddress];
}

/** The same for a service's networks. An update leaves out the leftovers, which would be repeated with each release. */
export async function serviceNetworkWarnings(
  { before, after }: ServiceChange,
  networks: Networks,
): Promise<readonly string[]> {
  const warnings = [];
  const pacer = new Pacer(networksPerTurn);
  for (const { target, driverAttachmentOpts: driverOptions } of networksOfService(after)) {
    const network = await ifKnown(networks.findInSwarm(target));
    if (network !== undefined) warnings.push(...warningsOf({ network, request: { driverOptions } }, networks));
    await pacer.spent();
  }
  return (before === undefined ? warnings : warnings.filter(isWorthRepeating)).map(({ text }) => text);
}

function isWorthRepeating({ kind }: IgnoredSetting): boolean {
  return kind !== "leftover";
}

interface PlannedChanges {
  /** The networks that do not exist yet. */
  readonly created: readonly NetworkSpec[];
  readonly services: readonly { readonly spec: ServiceSpec; readonly isNew: boolean }[];
}

interface NetworkProblem {
  readonly network: string;
  readonly text: string;
  readonly isRefusal: boolean;
}

/** The refusals and warnings about networks that a deployment's writes would get, each once. */
export async function planNetworkProblems(
  { created, services }: PlannedChanges,
  networks: Networks,
): Promise<readonly NetworkProblem[]> {
  const problems = created.flatMap((spec) => previewProblems(spec, networks));

  const pacer = new Pacer(networksPerTurn);
  for (const { spec, isNew } of services) {
    for (const { target, driverAttachmentOpts: driverOptions } of networksOfService({ spec })) {
      await pacer.spent();
      const planned = created.find(({ name }) => name === target);
      const existing = planned === undefined ? await ifKnown(networks.findInSwarm(target)) : undefined;
      const joined = planned ?? existing?.spec;
      if (joined === undefined) continue;

      const ignored = [
        ...(existing === undefined ? [] : networks.ignoredSettings(existing)),
        ...ignoredEndpointSettings({ spec: joined }, { driverOptions }),
      ];
      const shown = isNew ? ignored : ignored.filter(isWorthRepeating);
      problems.push(...shown.map(({ text }) => ({ network: joined.name, text, isRefusal: false })));
    }
  }

  return [...new Map(problems.map((one) => [`${one.network} ${one.text}`, one])).values()];
}

function previewProblems(spec: NetworkSpec, networks: Networks): readonly NetworkProblem[] {
  try {
    checkWeftNames(spec);
    return networks.preview(spec).map(({ text }) => ({ network: spec.name, text, isRefusal: false }));
  } catch (error) {
    if (error instanceof EngineError) return [{ network: spec.name, text: error.message, isRefusal: true }];
    throw error;
  }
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
