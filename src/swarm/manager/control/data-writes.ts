// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import { create } from "@bufbuild/protobuf";
import { Code, ConnectError } from "@connectrpc/connect";
import { nearestName } from "../../../lib/base/nearest-name.ts";
import {
  type Config,
  ConfigSchema,
  type Secret,
  SecretSchema,
  type Service,
} from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { ConfigSpec, SecretSpec, ServiceSpec } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import { type Annotations, AnnotationsSchema, type Driver } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { managersOnlyLabel } from "../../shared/state/managers-only.ts";
import { checkVersion, type Draft } from "../../shared/state/objects.ts";
import { isOnTrial, lastWorkedOf, withoutWorked } from "../../shared/state/service-versions.ts";
import { isUpdatePaused } from "../../shared/state/update-state.ts";
import { isNameTaken } from "./lookups.ts";
import { type DataKind, referencesOfService, servicesByReference } from "./validation/references.ts";
import { invalid } from "./validation/refusals.ts";

/** The size of a secret or config must be below these limits. */
const sizeLimitBytes: Readonly<Record<DataKind, number>> = { secret: 500 * 1024, config: 1000 * 1024 };
const maxNameLength = 64;

/** @throws {ConnectError} in swarmkit's words, like the other functions here. */
export function createSecret(draft: Draft, id: string, spec: SecretSpec): void {
  checkName(spec.annotations?.name ?? "");
  if (spec.driver !== undefined) throw refuseDriver(spec.driver);
  checkData(draft, "secret", spec);
  draft.put("secret", create(SecretSchema, { id, spec }));
}

export function createConfig(draft: Draft, id: string, spec: ConfigSpec): void {
  checkName(spec.annotations?.name ?? "");
  checkData(draft, "config", spec);
  draft.put("config", create(ConfigSchema, { id, spec }));
}

export interface DataUpdate {
  readonly kind: DataKind;
  readonly id: string;
  readonly version: bigint;
  readonly spec: SecretSpec | ConfigSpec;
}

/** An update may only change the labels. */
export function updateData(draft: Draft, { kind, id, version, spec }: DataUpdate): void {
  const stored = draft.get(kind, id);
  if (stored?.spec === undefined) throw new ConnectError(`${kind} ${id} not found`, Code.NotFound);
  const { name = "", indices = [] } = stored.spec.annotations ?? {};
  const hasOtherData = spec.data.length > 0 && !Buffer.from(spec.data).equals(stored.spec.data);
  if (hasOtherData || name !== spec.annotations?.name) throw invalid("only updates to Labels are allowed");
  checkVersion(stored, version);
  checkProtection(kind, spec, stored.spec);
  draft.put(kind, annotated(stored, create(AnnotationsSchema, { name, indices, labels: spec.annotations.labels })));
}

export function annotated<T extends Secret | Config>(object: T, annotations: Annotations): T {
  return { ...object, spec: { ...object.spec, annotations } };
}

export function removeData(draft: Draft, kind: DataKind, id: string): void {
  const object = draft.get(kind, id);
  if (object === undefined) throw new ConnectError(`${kind} ${id} not found`, Code.NotFound);
  const namesIt = (spec: ServiceSpec | undefined) => referencesOfService(spec, kind).some((one) => one.id === id);
  // After a failed update, tasks are made from the last version that has worked.
  const fallsBackToIt = (service: Service) =>
    isUpdatePaused(service.updateStatus?.state) && namesIt(lastWorkedOf(service)?.spec);
  const services = draft.find(servicesByReference, id);
  const users = services
    .filter((service) => namesIt(service.spec) || fallsBackToIt(service))
    .map(({ spec }) => spec?.annotations?.name ?? "")
    .sort();
  if (users.length > 0) {
    const name = object.spec?.annotations?.name ?? "";
    const list = `${users.length > 1 ? "services" : "service"}: ${users.join(", ")}`;
    throw invalid(`${kind} '${name}' is in use by the following ${list}`);
  }

  for (const service of services.filter(isOnTrial)) {
    const changed = withoutWorked(service, ({ spec }) => namesIt(spec));
    if (changed !== service) draft.put("service", changed);
  }
  draft.delete(kind, id);
}

/** Secrets never change, and features list them often. */
const shownSecrets = new WeakMap<Secret, Secret>();

/** A secret without its data. */
export function withoutData(secret: Secret): Secret {
  const { spec } = secret;
  if (spec === undefined) return secret;
  return shownSecrets.getOrInsertComputed(secret, () => ({ ...secret, spec: { ...spec, data: new Uint8Array() } }));
}

export function checkName(name: string): void {
  if (name === "") throw invalid("name must be provided");
  if (name.length <= maxNameLength && /^[a-zA-Z0-9]+(?:[a-zA-Z0-9\-_.]*[a-zA-Z0-9])?$/.test(name)) return;
  const rule = "only 64 [a-zA-Z0-9-_.] characters allowed, and the start and end character must be [a-zA-Z0-9]";
  throw invalid(`invalid name, ${rule}`);
}

export function checkSize(kind: DataKind, { length }: Uint8Array): void {
  const limit = sizeLimitBytes[kind];
  if (length > 0 && length < limit) return;
  throw invalid(`${kind} data must be larger than 0 and less than ${limit} bytes`);
}

function checkData(draft: Draft, kind: DataKind, spec: SecretSpec | ConfigSpec): void {
  checkSize(kind, spec.data);
  checkProtection(kind, spec);
  // swarmkit accepts any driver here and fails at the first task.
  if (spec.templating !== undefined && spec.templating.name !== "" && spec.templating.name !== "golang") {
    throw invalid(`unrecognized template type ${JSON.stringify(spec.templating.name)}, expected "golang"`);
  }
  const name = spec.annotations?.name ?? "";
  if (isNameTaken(draft, kind, name)) {
    throw new ConnectError(`${kind} ${name} already exists`, Code.AlreadyExists);
  }
}

/**
 * Refuses a new label that is meant to keep the data from services, and would not. Docker's replies for secrets and
 * configs have no place for a warning.
 */
function checkProtection(kind: DataKind, spec: SecretSpec | ConfigSpec, stored?: SecretSpec | ConfigSpec): void {
  const storedLabels = stored?.annotations?.labels ?? {};
  for (const name of Object.keys(spec.annotations?.labels ?? {})) {
    const isMeantToProtect = /^weft/i.test(name) && nearestName(name, [managersOnlyLabel]) !== undefined;
    if (!isMeantToProtect || Object.hasOwn(storedLabels, name)) continue;
    if (kind === "config") throw invalid(`label ${name} does not protect a config: create a secret instead`);
    if (name !== managersOnlyLabel) throw invalid(`label ${name} protects nothing: did you mean ${managersOnlyLabel}?`);
  }
}

function refuseDriver({ name }: Driver): ConnectError {
  if (name === "") return invalid("secret driver must have a name");
  return new ConnectError(`plugin ${JSON.stringify(name)} not found`, Code.Unknown);
}
