// A service's rules and confinement go only by a value that says so. `http-routing/protection` guards its routes.

import { closedSides, policyLabels, type Side, sides } from "../../../core/network/mod.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import {
  confinementLabels,
  isLifted,
  type Loss,
  lostConfinement,
  protects,
} from "../../../lib/base/labels/protecting.ts";
import type { Service } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { ServiceSpec } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import { Mount_Type } from "../../../lib/wire/gen/swarm_types_pb.ts";
import {
  byName,
  containerOf,
  type Draft,
  effectiveNameOf,
  indexOf,
  isOneOff,
  labelledPortsOf,
  type RollbackPlan,
  type ServiceRequest,
  type View,
  withPolicyOf,
  workloadIn,
} from "../../../swarm/shared/mod.ts";
import { groupOf, ownerOf } from "../../http-routing/mod.ts";
import { describeLosses, lostRules, sideLoss } from "../lost-rules.ts";
import { type FormerService, formerLabelsOf, wasProtected, writeFormerLabels } from "./former-labels.ts";

/** @throws {EngineError} `conflict` if the request takes protection away without saying so. */
export function admitProtected(view: View, { before, after }: ServiceRequest): void {
  if (after === undefined) return;
  const refusal = before === undefined ? refusalOfNew(view, after) : refusalOfUpdate(view, { before, after });
  if (refusal !== undefined) throw new EngineError("conflict", refusal);
}

/** A refusal shall not keep a bad version running, so all present rules stay in a rollback if they must. */
export function planPolicyRollback(view: View, service: Service, previous: ServiceSpec): RollbackPlan {
  const violationOf = (spec: ServiceSpec) => refusalOfUpdate(view, { before: service, after: { ...service, spec } });
  const present = service.spec?.annotations?.labels ?? {};
  const spec = violationOf(previous) === undefined ? previous : withPolicyOf(previous, present);
  return { spec, violation: violationOf(spec) };
}

function refusalOfUpdate(view: View, { before, after }: Record<"before" | "after", Service>): string | undefined {
  return describeLosses(`service ${ownerOf(after).name} is protected`, [
    ...lostRules(workloadIn(view, before), workloadIn(view, after)),
    ...lostConfinement(labelledPortsOf(before.spec), labelledPortsOf(after.spec)),
  ]);
}

function refusalOfNew(view: View, service: Service): string | undefined {
  const annotations = service.spec?.annotations;
  if (isOneOff(annotations)) {
    const name = effectiveNameOf(annotations);
    const [original] = view.find(byName.service, name);
    return original && refusalOfUpdate(view, { before: original, after: service });
  }
  const refusals = predecessorsOf(view, service).map((former) => {
    const { name } = ownerOf(service);
    const subject = former.name === name ? name : `${name} has a volume or port of ${former.name}, which`;
    return describeLosses(`service ${subject} was protected when it was removed`, lossesSince(view, former, service));
  });
  return refusals.find((one) => one !== undefined);
}

function lossesSince(view: View, former: FormerService, service: Service): readonly Loss[] {
  const workload = workloadIn(view, service);
  const isLost = (side: Side) =>
    Object.hasOwn(former.labels, policyLabels[side]) &&
    !Object.hasOwn(workload.labels, policyLabels[side]) &&
    !closedSides(workload).includes(side);
  return [...sides.filter(isLost).map(sideLoss), ...lostConfinement(former, labelledPortsOf(service.spec))];
}

/** The removed service of this name, or else those whose volume or port it has, as after a rename. */
function predecessorsOf(view: View, service: Service): readonly FormerService[] {
  const { services } = formerLabelsOf(view, groupOf(ownerOf(service)));
  if (services.length === 0) return [];
  const { name, volumes, ports } = describeService(service);
  const same = services.filter((one) => one.name === name);
  const published = new Set(ports.map(({ publishedPort }) => publishedPort).filter((port) => port !== 0));
  const isInherited = (former: FormerService) =>
    former.volumes.some((volume) => volumes.includes(volume)) ||
    former.ports.some(({ publishedPort }) => published.has(publishedPort));
  return same.length > 0 ? same : services.filter(isInherited);
}

function describeService(service: Service): FormerService {
  const { labels, ports } = labelledPortsOf(service.spec);
  const isEnforced = !isLifted(labels, policyLabels.mode);
  const rules = sides.map((side) => policyLabels[side]).filter((name) => isEnforced && protects(labels, name));
  const confinement = confinementLabels.filter((name) => protects(labels, name));
  const mounts = containerOf(service.spec?.task)?.mounts ?? [];
  return {
    name: ownerOf(service).name,
    labels: Object.fromEntries([
      ...rules.map((name) => [name, "none"]),
      ...confinement.map((one) => [one, labels[one]]),
    ]),
    ports,
    volumes: mounts.flatMap(({ type, source }) => (type === Mount_Type.VOLUME && source !== "" ? source : [])),
  };
}

const protectedByStack = indexOf("service", (one) => (wasProtected(describeService(one)) ? [ownerOf(one).stack] : []));

/** Remembers what protected a stack's removed service, until it is back. */
export function rememberService(draft: Draft, { before, after }: Omit<ServiceRequest, "isRollback">): void {
  const service = before ?? after;
  if (service === undefined || (before && after) || isOneOff(service.spec?.annotations)) return;
  const owner = ownerOf(service);
  const former = formerLabelsOf(draft, groupOf(owner));
  if (after !== undefined) {
    const services = former.services.filter(({ name }) => name !== owner.name);
    if (services.length < former.services.length) writeFormerLabels(draft, groupOf(owner), { ...former, services });
    return;
  }
  if (owner.stack === "") return;
  const removed = describeService(service);
  const hasProtected = draft.find(protectedByStack, owner.stack, 1).length > 0;
  if (!hasProtected && ![removed, ...former.services].some(wasProtected)) return;
  const services = [...former.services.filter(({ name }) => name !== owner.name), removed];
  writeFormerLabels(draft, owner.stack, { ...former, services });
}
