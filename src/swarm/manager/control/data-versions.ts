import { create } from "@bufbuild/protobuf";
import {
  type Config,
  ConfigSchema,
  type Secret,
  SecretSchema,
  type Service,
} from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { ServiceSpec } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import { AnnotationsSchema } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { indexOf } from "../../shared/state/indexes.ts";
import type { ClaimsView, Draft, View } from "../../shared/state/objects.ts";
import { specsOf, withEarlierSpecs } from "../../shared/state/service-versions.ts";
import { isLive } from "../../shared/state/tasks.ts";
import type { VersionReport } from "../../shared/swarm.ts";
import { annotated, checkName, checkSize } from "./data-writes.ts";
import { isNameTaken, nameOf } from "./lookups.ts";
import { isJob, withSpec } from "./service-writes.ts";
import { type DataKind, referencesOf, servicesByReference } from "./validation/references.ts";

/**
 * `true` on a secret or config: an update with other data creates a new version. `docker stack deploy` sends such
 * updates.
 */
export const versionedLabel = "weft.versioned";
const versionLabel = "weft.version";
const versionOfLabel = "weft.version-of";

interface NewVersion {
  readonly kind: DataKind;
  /** Number of the current version. */
  readonly id: string;
  readonly newId: string;
  readonly data: Uint8Array;
  /** New labels; undefined keeps the old ones. */
  readonly labels?: Readonly<Record<string, string>>;
  /**
   * With `leave` the services are not touched, because the caller updates them itself and must not find them changed.
   */
  readonly services: "update" | "leave";
}

/**
 * Stores new data under a name. The old object becomes `NAME.vN`, and a rollback returns to it. Services that use any
 * version are updated to the new one, by their update settings. Unused versions are deleted.
 *
 * @throws {ConnectError}
 */
export function putVersion(draft: Draft, change: NewVersion): VersionReport {
  const { kind, id, newId, data } = change;
  const old = draft.get(kind, id) as Secret | Config;
  const name = nameOf(old);
  const { labels: had = {}, indices = [] } = old.spec?.annotations ?? {};
  const { [versionOfLabel]: _of, ...labels } = change.labels ?? had;
  const version = Number(had[versionLabel] ?? 1);
  if (Buffer.from(data).equals(old.spec?.data ?? new Uint8Array())) return { version, services: [] };
  checkSize(kind, data);
  const oldName = freeName(draft, kind, { name, version });
  checkName(oldName);
  const older = create(AnnotationsSchema, {
    name: oldName,
    indices,
    labels: { ...had, [versionLabel]: String(version), [versionOfLabel]: name },
  });
  const newer = create(AnnotationsSchema, { name, labels: { ...labels, [versionLabel]: String(version + 1) } });
  draft.put(kind, annotated(old, older));
  const templating = old.spec?.templating;
  const added = { id: newId, spec: { annotations: newer, data, ...(templating && { templating }) } };
  draft.put(kind, kind === "secret" ? create(SecretSchema, added) : create(ConfigSchema, added));
  const versions = new Set(versionsOf(draft, kind, name).map((one) => one.id));
  const users = new Set([id, ...versions].flatMap((one) => draft.find(servicesByReference, one)));
  const services = [...users].flatMap((service) => {
    // References to the old object get its new name, so that a rollback finds it.
    const renamed = (spec: ServiceSpec) =>
      withReference(spec, kind, (one) => (one === id ? { id, name: oldName } : undefined)) ?? spec;
    const next =
      change.services === "leave"
        ? undefined
        : withReference(service.spec, kind, (one) => (versions.has(one) ? { id: newId, name } : undefined));
    if (next === undefined && specsOf(service).every((spec) => renamed(spec) === spec)) return [];
    const before = { ...withEarlierSpecs(service, renamed), spec: service.spec && renamed(service.spec) };
    draft.put("service", next === undefined ? before : updatedTo(draft, before, next));
    return next === undefined ? [] : [nameOf(service)];
  });
  removeUnused(draft, kind, name);
  return { version: version + 1, services: services.sort() };
}

/** The service with a new spec. A job uses it from its next run; this change does not start one. */
function updatedTo(draft: Draft, service: Service, spec: ServiceSpec): Service {
  if (isJob(spec)) return { ...service, spec };
  return withSpec(draft, service, { spec, version: service.meta?.version?.index ?? 0n });
}

function freeName(
  view: ClaimsView,
  kind: DataKind,
  { name, version }: { readonly name: string; readonly version: number },
): string {
  for (let number = version; ; number++) {
    const free = `${name}.v${number}`;
    if (!isNameTaken(view, kind, free)) return free;
  }
}

function versionOf({ spec }: Secret | Config): readonly string[] {
  const name = spec?.annotations?.labels[versionOfLabel];
  return name === undefined ? [] : [name];
}

const byVersionOf = { secret: indexOf("secret", versionOf), config: indexOf("config", versionOf) };

const liveTasksByReference = indexOf("task", (task) => {
  const runtime = task.spec?.runtime;
  if (!isLive(task) || runtime?.case !== "container") return [];
  return [...referencesOf(runtime.value, "secret"), ...referencesOf(runtime.value, "config")].map(({ id }) => id);
});

/** The older versions. */
function versionsOf(view: View, kind: DataKind, name: string): readonly (Secret | Config)[] {
  return kind === "secret" ? view.find(byVersionOf.secret, name) : view.find(byVersionOf.config, name);
}

/** Older versions that no spec of a service names and no task uses. */
export function removeUnused(draft: Draft, kind: DataKind, name: string): void {
  for (const { id } of versionsOf(draft, kind, name)) {
    const isUsed = draft.find(servicesByReference, id, 1).length + draft.find(liveTasksByReference, id, 1).length > 0;
    if (!isUsed) draft.delete(kind, id);
  }
}

/** The spec with new references; undefined if there were none. */
function withReference(
  spec: ServiceSpec | undefined,
  kind: DataKind,
  replace: (id: string) => { readonly id: string; readonly name: string } | undefined,
): ServiceSpec | undefined {
  if (spec?.task?.runtime.case !== "container") return undefined;
  const { task } = spec;
  const container = spec.task.runtime.value;
  if (!referencesOf(container, kind).some(({ id }) => replace(id) !== undefined)) return undefined;
  const secrets = container.secrets.map((one) => {
    const to = kind === "secret" ? replace(one.secretId) : undefined;
    return to === undefined ? one : { ...one, secretId: to.id, secretName: to.name };
  });
  const configs = container.configs.map((one) => {
    const to = kind === "config" ? replace(one.configId) : undefined;
    return to === undefined ? one : { ...one, configId: to.id, configName: to.name };
  });
  return { ...spec, task: { ...task, runtime: { case: "container", value: { ...container, secrets, configs } } } };
}
