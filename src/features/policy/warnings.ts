// The warnings about network policy that the docker command prints after a change.

import { isDeepStrictEqual } from "node:util";
import {
  fullServiceName,
  hasPolicy,
  openedSides,
  openingWarnings,
  type Participant,
  type Side,
  type Workload,
} from "../../core/network/mod.ts";
import type { Labels } from "../../lib/base/labels/model.ts";
import type { Service } from "../../lib/wire/gen/swarm_objects_pb.ts";
import type { ServiceChange } from "../../swarm/feature/mod.ts";
import { workloadOfService } from "../../swarm/shared/mod.ts";
import { unknownGatewayWarnings } from "../edge/mod.ts";
import { type Mistake, mistakeFinder, type Named } from "./mistakes.ts";
import { listContainers, listPeers, listServices, serviceReader, type WorkloadSources } from "./workloads.ts";

export async function loadMistakeFinder(
  sources: WorkloadSources,
  others: readonly Named[] = [],
): Promise<ReturnType<typeof mistakeFinder>> {
  const known = [
    ...(await listServices(sources)),
    ...listContainers(sources),
    ...(await listPeers(sources)),
    ...others,
  ];
  return mistakeFinder(known, sources.host.exists);
}

async function mistakesOf(sources: WorkloadSources, { identity, labels }: Workload): Promise<readonly Mistake[]> {
  if (!hasPolicy(labels)) return [];
  if (identity.kind === "service" || identity.stack === undefined)
    return (await loadMistakeFinder(sources))(identity, labels);
  // Compose may not have created the other containers yet, so only a likeness within the project shows a mistake.
  const project = listContainers(sources).filter((one) => one.identity.stack === identity.stack);
  return mistakeFinder(project, sources.host.exists)(identity, labels).filter(({ hasSuggestion }) => hasSuggestion);
}

export async function serviceWarnings(
  sources: WorkloadSources,
  { before, after }: ServiceChange,
): Promise<readonly string[]> {
  const workload = workloadOfService(after, () => undefined);
  const services = await sources.swarm.control().services();
  // A new one-off service is compared with the service that it stands for.
  const { name } = workload.identity;
  const standsIn = before === undefined && name !== after.spec?.annotations?.name;
  const former = standsIn ? services.find(({ spec }) => spec?.annotations?.name === name) : before;
  return [
    ...(former === undefined ? [] : await openingsOf(sources, { before: former, after })),
    ...(await mistakesOf(sources, workload)).map(({ text }) => text),
    ...unknownGatewayWarnings(after, services),
  ];
}

async function openingsOf(sources: WorkloadSources, { before, after }: Readonly<Record<keyof ServiceChange, Service>>) {
  const [old, next] = [before, after]
    .map((one) => workloadOfService(one, () => undefined))
    .map(({ labels, networks }) => ({ labels, networks }));
  // Most updates need no list of all networks.
  if (isDeepStrictEqual(old, next)) return [];
  const read = await serviceReader(sources);
  return openingWarnings(read(before), read(after));
}

export interface ContainerChange {
  readonly after: Participant;
  /** The policy labels that its Compose service had. */
  readonly former: Labels | undefined;
}

export interface ContainerReview {
  readonly warnings: readonly string[];
  readonly opened: readonly Side[];
}

export async function reviewContainer(
  sources: WorkloadSources,
  { after, former }: ContainerChange,
): Promise<ContainerReview> {
  const mistakes = (await mistakesOf(sources, after)).map(({ text }) => text);
  if (former === undefined) return { warnings: mistakes, opened: [] };
  // Compose gives a replacement a temporary name.
  const identity = { ...after.identity, name: fullServiceName(after.identity) ?? after.identity.name };
  const before = { ...after, identity, labels: former };
  return { warnings: [...openingWarnings(before, after), ...mistakes], opened: openedSides(before, after) };
}
