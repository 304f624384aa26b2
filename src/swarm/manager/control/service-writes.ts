// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import { create } from "@bufbuild/protobuf";
import { timestampFromDate } from "@bufbuild/protobuf/wkt";
import { Code, ConnectError } from "@connectrpc/connect";
import { EngineError } from "../../../lib/base/errors.ts";
import { checkLabelValues } from "../../../lib/base/labels/mistakes.ts";
import { type Service, ServiceSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { ContainerSpec_PullOptionsSchema, type ServiceSpec } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import { UpdateStatus_UpdateState, UpdateStatusSchema, VersionSchema } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { withAdoptedLabels } from "../../shared/adopted-labels.ts";
import { checkAtMostOneLabel } from "../../shared/at-most-one.ts";
import type { Features, ServiceRequest } from "../../shared/feature.ts";
import { checkHostAccessLabels } from "../../shared/host-access.ts";
import { checkPublishOnLabel } from "../../shared/limited-ports.ts";
import { byName } from "../../shared/state/indexes.ts";
import { checkNamedPorts } from "../../shared/state/named-ports.ts";
import { checkVersion, type Draft } from "../../shared/state/objects.ts";
import { isOneOff } from "../../shared/state/one-off.ts";
import { withoutRepeatedOverwrite } from "../../shared/state/overwrite-permission.ts";
import {
  presentVersionOf,
  withEarlierSpecs,
  withPreviousVersion,
  withVersion,
} from "../../shared/state/service-versions.ts";
import { changeForTasks } from "../../shared/state/spec-changes.ts";
import { checkUmaskLabel } from "../../shared/umask.ts";
import { withAdoptedVolumes } from "../../shared/volumes/adoption.ts";
import { checkVolumesLabel } from "../../shared/volumes/label-checks.ts";
import { checkSharing } from "../../shared/volumes/sharing.ts";
import { passOnVirtualIps } from "../allocator/former-virtual-ips.ts";
import { planRollback } from "../orchestrator/plan-rollback.ts";
import { checkScheduleLabels, isForcedUpdate } from "../orchestrator/schedule-labels.ts";
import { changedJobStatus } from "../orchestrator/schedules.ts";
import { cycleOf } from "../orchestrator/start-order.ts";
import { withOutgoingVersion } from "../orchestrator/working-version.ts";
import { withFixedAddresses } from "./fixed-addresses.ts";
import { isNameTaken } from "./lookups.ts";
import { checkServiceBandwidth } from "./service-bandwidth.ts";
import { checkIngressIsThere, type LocalNetwork, resolveNetworks } from "./service-networks.ts";
import { checkServicePolicy } from "./service-policy.ts";
import { checkPortsAreFree } from "./validation/endpoint-spec.ts";
import { checkReferencesExist, referencesOfService, servicesByReference } from "./validation/references.ts";
import { refusingAsInvalid } from "./validation/refusals.ts";
import { checkServiceSpec } from "./validation/service-spec.ts";

interface ServiceCreation {
  readonly id: string;
  readonly spec: ServiceSpec;
  readonly local: LocalNetwork;
  readonly now: Date;
  readonly features: Features;
}

/** Creates a service. The orchestrator creates its tasks. @throws {ConnectError} in swarmkit's words. */
export function createService(draft: Draft, { id, local, now, features, ...request }: ServiceCreation): void {
  const resolved = specToStore(draft, request.spec, { before: undefined, local, features });
  checkServiceSpec(resolved);
  const spec = withFixedAddresses(draft, resolved, "");
  checkPortsAreFree(draft, spec, "");
  checkIngressIsThere(draft, spec);
  checkReferencesExist(draft, spec);
  checkStartOrder(draft, spec);
  checkLabels(draft, spec, "");
  checkServicePolicy(draft, spec, undefined);
  const name = spec.annotations?.name ?? "";
  if (isNameTaken(draft, "service", name)) {
    const text = `name conflicts with an existing object: service ${name} already exists`;
    throw new ConnectError(text, Code.AlreadyExists);
  }
  const service = create(ServiceSchema, { id, spec, specVersion: create(VersionSchema) });
  admit(draft, { before: undefined, after: service, isRollback: false }, features);
  draft.put(
    "service",
    isJob(spec) ? { ...service, jobStatus: changedJobStatus(draft, { spec, nowMs: now.getTime() }) } : service,
  );
  complete(draft, { id, before: undefined }, features);
}

interface ServiceUpdate extends ServiceCreation {
  /** The version that the client has read. */
  readonly version: bigint;
  readonly rollback: "" | "previous";
}

/** Gives the service a new spec, or its previous one (reference: swarm-control-plane 12.7). */
export function updateService(draft: Draft, update: ServiceUpdate): void {
  const service = draft.get("service", update.id);
  if (service === undefined) throw new ConnectError(`service ${update.id} not found`, Code.NotFound);
  const spec = specToStore(draft, update.spec, { ...update, before: service });
  checkServiceSpec(spec);
  if (service.spec?.mode.case !== update.spec.mode.case) {
    throw new ConnectError("service mode change is not allowed", Code.Unimplemented);
  }
  if (service.spec?.annotations?.name !== update.spec.annotations?.name) {
    throw new ConnectError("renaming services is not supported", Code.Unimplemented);
  }
  const next =
    update.rollback === "previous" ? rolledBack(draft, service, update) : withSpec(draft, service, { ...update, spec });
  const nextSpec = withFixedAddresses(draft, next.spec ?? spec, update.id);
  // A rollback has to pass these checks too: its ports may be taken and its secrets deleted.
  checkPortsAreFree(draft, nextSpec, update.id);
  checkReferencesExist(draft, nextSpec);
  checkStartOrder(draft, nextSpec);
  checkLabels(draft, nextSpec, update.id);
  checkServicePolicy(draft, nextSpec, service);
  checkIngressIsThere(draft, nextSpec);
  checkVersion(service, update.version);
  const written = { ...next, spec: nextSpec };
  admit(draft, { before: service, after: written, isRollback: update.rollback !== "" }, update.features);
  if (!isJob(update.spec)) draft.put("service", written);
  else {
    const isForced = update.rollback === "" && isForcedUpdate(service.spec, spec);
    const change = { before: service, spec: nextSpec, isForced, nowMs: update.now.getTime() };
    draft.put("service", { ...written, jobStatus: changedJobStatus(draft, change) });
  }
  complete(draft, { id: service.id, before: service }, update.features);
}

/** A client's spec with the ids of its networks, and with those of its containers' labels that count. */
function specToStore(
  draft: Draft,
  sent: ServiceSpec,
  { before, local, features }: Pick<ServiceUpdate, "local" | "features"> & Pick<ServiceRequest, "before">,
): ServiceSpec {
  const resolve = (spec: ServiceSpec) => resolveNetworks(draft, spec, local);
  const refusalOf = (tried: ServiceSpec) => {
    const spec = resolve(tried);
    checkServiceSpec(spec);
    try {
      checkStartOrder(draft, spec);
      checkLabels(draft, spec, before?.id ?? "");
      admit(draft, { before, after: { ...(before ?? create(ServiceSchema)), spec }, isRollback: false }, features);
      return undefined;
    } catch (error) {
      if (error instanceof ConnectError) return error.rawMessage;
      if (error instanceof EngineError) return error.message;
      throw error;
    }
  };
  return resolve(withAdoptedLabels(sent, { stored: before?.spec, refusalOf }));
}

function admit(draft: Draft, request: ServiceRequest, features: Features): void {
  for (const feature of features) feature.admitService?.(draft, request);
}

function complete(
  draft: Draft,
  { id, before }: { readonly id: string; readonly before: Service | undefined },
  features: Features,
): void {
  for (const feature of features) {
    feature.completeWrite?.(draft, { kind: "service", id, before, after: draft.get("service", id) });
  }
}

/** @throws {ConnectError} if services would wait for each other. */
function checkStartOrder(draft: Draft, spec: ServiceSpec): void {
  const cycle = cycleOf(spec, (name) => draft.find(byName.service, name)[0]?.spec);
  if (cycle === undefined) return;
  const text = `label weft.start-after: circular dependency: ${cycle.join(" -> ")}`;
  throw new ConnectError(text, Code.InvalidArgument);
}

/** @throws {ConnectError} */
function checkLabels(draft: Draft, spec: ServiceSpec, serviceId: string): void {
  refusingAsInvalid(() => {
    checkLabelValues(spec.annotations?.labels);
    checkVolumesLabel(spec);
    checkSharing(draft, spec, serviceId);
    checkAtMostOneLabel(spec);
    checkScheduleLabels(spec, draft.nowMs);
    checkHostAccessLabels(spec);
    checkUmaskLabel(spec);
    checkServiceBandwidth(draft, spec, serviceId);
    checkNamedPorts(spec.annotations);
    checkPublishOnLabel(draft, spec, serviceId);
  });
}

/** The updated service; `version` is that of the service that was read, and identifies the new spec from then on. */
export function withSpec(draft: Draft, service: Service, update: Pick<ServiceUpdate, "spec" | "version">): Service {
  const spec = withoutRepeatedOverwrite(update.spec, service.spec);
  const view = {
    service,
    tasks: draft.tasksOf("service", service.id),
    node: (id: string) => draft.get("node", id),
    nowMs: draft.nowMs,
  };
  const isReplaced = changeForTasks(presentVersionOf(service).spec, spec) === "program";
  const changed = withVersion(isReplaced ? withOutgoingVersion(view) : service, { spec, index: update.version });
  return withEarlierSpecs(changed, (earlier) => withAdoptedVolumes(earlier, spec));
}

function rolledBack(draft: Draft, service: Service, { now, features }: ServiceUpdate): Service {
  const { previousSpec } = service;
  if (previousSpec === undefined) {
    throw new ConnectError(`service ${service.id} does not have a previous spec`, Code.FailedPrecondition);
  }
  const { spec } = planRollback(draft, { service, spec: previousSpec }, features);
  return {
    ...withPreviousVersion(service, { spec, isRequested: true }),
    updateStatus: create(UpdateStatusSchema, {
      state: UpdateStatus_UpdateState.ROLLBACK_STARTED,
      message: "manually requested rollback",
      startedAt: timestampFromDate(now),
    }),
  };
}

/** @throws {ConnectError} */
export function removeService(draft: Draft, id: string, features: Features): void {
  const service = draft.get("service", id);
  if (service === undefined) throw new ConnectError(`service ${id} not found`, Code.NotFound);
  admit(draft, { before: service, after: undefined, isRollback: false }, features);
  if (isOneOff(service.spec?.annotations)) removeOneOffFiles(draft, service);
  draft.delete("service", id);
  passOnVirtualIps(draft, service);
  complete(draft, { id, before: service }, features);
}

function removeOneOffFiles(draft: Draft, service: Service): void {
  for (const kind of ["secret", "config"] as const) {
    const isUsed = (fileId: string) =>
      draft
        .find(servicesByReference, fileId)
        .some(({ id, spec }) => id !== service.id && referencesOfService(spec, kind).some((one) => one.id === fileId));
    for (const { id } of referencesOfService(service.spec, kind))
      if (isOneOff(draft.get(kind, id)?.spec?.annotations) && !isUsed(id)) draft.delete(kind, id);
  }
}

/** Keeps a service's credentials if an update has none. */
export function withCredentials(spec: ServiceSpec, service: Service, from: "spec" | "previous-spec"): ServiceSpec {
  const { task } = spec;
  if (task?.runtime.case !== "container" || (task.runtime.value.pullOptions?.registryAuth ?? "") !== "") return spec;
  if (from === "previous-spec" && service.previousSpec === undefined) {
    throw new EngineError("internal", "service does not have a previous spec");
  }
  const runtime = (from === "spec" ? service.spec : service.previousSpec)?.task?.runtime;
  const registryAuth = runtime?.case === "container" ? (runtime.value.pullOptions?.registryAuth ?? "") : "";
  if (registryAuth === "") return spec;
  const pullOptions = create(ContainerSpec_PullOptionsSchema, { registryAuth });
  return { ...spec, task: { ...task, runtime: { case: "container", value: { ...task.runtime.value, pullOptions } } } };
}

export function isJob(spec: ServiceSpec): boolean {
  return spec.mode.case === "replicatedJob" || spec.mode.case === "globalJob";
}
