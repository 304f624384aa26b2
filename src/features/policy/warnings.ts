// The warnings about network policy that the docker command prints after a change.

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
import type { ServiceChange } from "../../swarm/feature/mod.ts";
import { byName, workloadIn, workloadOfService } from "../../swarm/shared/mod.ts";
import { unknownGatewayWarnings } from "../edge/mod.ts";
import { type Named, namesAmong, serviceNamesIn } from "./known-names.ts";
import { type Mistake, mistakeFinder } from "./mistakes.ts";
import { listContainers, listPeers, type WorkloadSources } from "./workloads.ts";

export async function loadMistakeFinder(
  sources: WorkloadSources,
  others: readonly Named[] = [],
): Promise<ReturnType<typeof mistakeFinder>> {
  const { swarm } = sources;
  const known = [
    ...(swarm.info().controlAvailable ? [serviceNamesIn(swarm.control().view())] : []),
    namesAmong([...listContainers(sources), ...(await listPeers(sources)), ...others]),
  ];
  return mistakeFinder(known, sources.host.exists);
}

async function mistakesOf(sources: WorkloadSources, { identity, labels }: Workload): Promise<readonly Mistake[]> {
  if (!hasPolicy(labels)) return [];
  if (identity.kind === "service" || identity.stack === undefined)
    return (await loadMistakeFinder(sources))(identity, labels);
  // Compose may not have created the other containers yet, so only a likeness within the project shows a mistake.
  const project = listContainers(sources).filter((one) => one.identity.stack === identity.stack);
  return mistakeFinder([namesAmong(project)], sources.host.exists)(identity, labels).filter(
    ({ hasSuggestion }) => hasSuggestion,
  );
}

export async function serviceWarnings(
  sources: WorkloadSources,
  { before, after }: ServiceChange,
): Promise<readonly string[]> {
  const workload = workloadOfService(after, () => undefined);
  const view = sources.swarm.control().view();
  // A new one-off service is compared with the service that it stands for.
  const { name } = workload.identity;
  const standsIn = before === undefined && name !== after.spec?.annotations?.name;
  const former = standsIn ? view.find(byName.service, name)[0] : before;
  return [
    ...(former === undefined ? [] : openingWarnings(workloadIn(view, former), workloadIn(view, after))),
    ...(await mistakesOf(sources, workload)).map(({ text }) => text),
    ...unknownGatewayWarnings(after, view),
  ];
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
