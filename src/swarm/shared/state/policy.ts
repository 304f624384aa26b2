// Network policy as the swarm's objects say it.

import {
  containerWorkload,
  hasPolicy,
  type Labels,
  needsPolicy,
  networkPolicyLabels,
  type Participant,
  type PolicyNetwork,
  type ServicePort,
  type ServiceWorkload,
  serviceWorkload,
  withPolicyLabels,
} from "../../../core/network/mod.ts";
import { portRangesOf } from "../../../lib/base/labels/port-addresses.ts";
import type { Network, Node, Service, Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { ServiceSpec } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import type { PortConfig } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { networksOfService } from "./claims.ts";
import { servicesByNetwork } from "./indexes.ts";
import type { View } from "./objects.ts";
import { effectiveNameOf } from "./one-off.ts";
import { isHostPort, servicePort } from "./ports.ts";

/** Why the node cannot enforce network policy; undefined if it can. */
export function policyProblemOf({ description }: Node): string | undefined {
  const problem = description?.weftPolicyProblem ?? "it runs dockerd";
  return problem === "" ? undefined : problem;
}

function networkIdsOf(spec: ServiceSpec | undefined): readonly string[] {
  return networksOfService({ spec }).map(({ target }) => target);
}

export function aliasesOf({ spec }: Service): readonly string[] {
  return networksOfService({ spec }).flatMap(({ aliases }) => aliases);
}

export function servicesOn(view: Pick<View, "find">, networkId: string): readonly Service[] {
  return view.find(servicesByNetwork, networkId);
}

/** The networks that the user has attached the service to. */
export function networksOf(view: Pick<View, "get">, spec: ServiceSpec | undefined): readonly Network[] {
  return networkIdsOf(spec).flatMap((id) => view.get("network", id) ?? []);
}

/** @param specOf finds the name and labels of a network by its id. */
export function workloadOfService(
  { id, spec, endpoint }: Service,
  specOf: (networkId: string) => PolicyNetwork | undefined,
): ServiceWorkload {
  const networks = networkIdsOf(spec).map((networkId) => {
    const { name = "", labels = {} } = specOf(networkId) ?? {};
    return { id: networkId, name, labels: networkPolicyLabels(labels) };
  });
  const [name, labels] = [effectiveNameOf(spec?.annotations), spec?.annotations?.labels ?? {}];
  return { ...serviceWorkload(id, name, labels), networks, meshPorts: meshPortsIn(endpoint?.ports ?? [], labels) };
}

export function workloadIn(view: Pick<View, "get">, service: Service): ServiceWorkload {
  return workloadOfService(service, (id) => view.get("network", id)?.spec?.annotations);
}

/** Stands for the members of a network that have no labels of their own. */
export function memberWithoutRules({ name, labels }: PolicyNetwork): Participant {
  return { ...containerWorkload("", `network ${name}`, {}), networks: [{ id: name, name, labels }] };
}

/** The spec with these policy labels in place of its own. */
export function withPolicyOf(spec: ServiceSpec, labels: Labels): ServiceSpec {
  const { annotations } = spec;
  return {
    ...spec,
    annotations: annotations && { ...annotations, labels: withPolicyLabels(annotations.labels, labels) },
  };
}

export function meshPortsIn(ports: readonly PortConfig[], labels: Labels): readonly ServicePort[] {
  const published = ports.filter((port) => !isHostPort(port) && port.publishedPort !== 0).map(servicePort);
  return published.map((port) => {
    const hostRanges = portRangesOf(labels, port);
    return hostRanges === undefined ? port : { ...port, hostRanges };
  });
}

/** Whether the task's service, or one of its networks, had a policy when the task was created. */
export function taskHasPolicy({ serviceAnnotations, networks }: Task): boolean {
  return needsPolicy({
    labels: serviceAnnotations?.labels ?? {},
    networks: networks.map(({ network }) => ({ labels: network?.spec?.annotations?.labels ?? {} })),
  });
}

/**
 * Whether the task needs a node that enforces policy. Callers of a service with rules do too, because their own node
 * vouches for their addresses. Looks at all services.
 */
export function taskNeedsPolicy(view: Pick<View, "list"> | undefined, task: Task): boolean {
  if (taskHasPolicy(task)) return true;
  const own = new Set(task.networks.map(({ network }) => network?.id));
  // A network may have got its rules while the task was waiting for a node.
  if (view?.list("network").some(({ id, spec }) => own.has(id) && hasPolicy(spec?.annotations?.labels ?? {})))
    return true;
  return (view?.list("service") ?? []).some(
    ({ id, spec }) =>
      hasPolicy(spec?.annotations?.labels ?? {}) &&
      (id === task.serviceId || networkIdsOf(spec).some((network) => own.has(network))),
  );
}
