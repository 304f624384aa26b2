// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import type { ContainerSpec, ServiceSpec } from "../../../../lib/wire/gen/swarm_specs_pb.ts";
import { indexOf } from "../../../shared/state/indexes.ts";
import { isForManagersOnly, managersOnlyLabel } from "../../../shared/state/managers-only.ts";
import type { View } from "../../../shared/state/objects.ts";
import { specsOf } from "../../../shared/state/service-versions.ts";
import { invalid } from "./refusals.ts";

/** Secrets and configs, which services refer to. */
export type DataKind = "secret" | "config";

/** A container's reference to a secret or config. */
interface DataReference {
  readonly id: string;
  readonly name: string;
  /** Where the file appears. A config for the runtime is not a file. */
  readonly target: "none" | "runtime" | { readonly fileName: string };
}

export function referencesOf(container: ContainerSpec, kind: DataKind): readonly DataReference[] {
  if (kind === "secret") {
    return container.secrets.map(({ secretId, secretName, target }) => ({
      id: secretId,
      name: secretName,
      target: target.case === "file" ? { fileName: target.value.name } : "none",
    }));
  }
  return container.configs.map(({ configId, configName, target }) => ({
    id: configId,
    name: configName,
    target: target.case === "file" ? { fileName: target.value.name } : (target.case ?? "none"),
  }));
}

export function referencesOfService(spec: ServiceSpec | undefined, kind: DataKind): readonly DataReference[] {
  const runtime = spec?.task?.runtime;
  return runtime?.case === "container" ? referencesOf(runtime.value, kind) : [];
}

/** By the ids of the secrets and configs that their specs name, also those to which a rollback can return. */
export const servicesByReference = indexOf("service", (service) =>
  specsOf(service)
    .flatMap((spec) => [...referencesOfService(spec, "secret"), ...referencesOfService(spec, "config")])
    .map(({ id }) => id),
);

/** Checks that each reference has an id, a name and a target of its own. @throws {ConnectError} in swarmkit's words. */
export function checkReferenceForms(kind: DataKind, references: readonly DataReference[]): void {
  const byTarget = new Map<string, string>();
  for (const { id, name, target } of references) {
    if (id === "" || name === "") throw invalid(`malformed ${kind} reference`);
    if (target === "none") throw invalid(`malformed ${kind} reference, no target provided`);
    if (target === "runtime") continue;
    const { fileName } = target;
    if (fileName === "") throw invalid(`malformed file ${kind} reference, invalid target file name provided`);
    const other = byTarget.get(fileName);
    if (other !== undefined) {
      throw invalid(`${kind} references '${other}' and '${name}' have a conflicting target: '${fileName}'`);
    }
    byTarget.set(fileName, name);
  }
}

/**
 * Checks that all referenced secrets and configs exist with these names, and that services may have them.
 * @throws {ConnectError} naming the missing ones.
 */
export function checkReferencesExist(view: View, spec: ServiceSpec): void {
  for (const kind of ["secret", "config"] as const) {
    const missing = referencesOfService(spec, kind)
      .filter(({ id, name }) => view.get(kind, id)?.spec?.annotations?.name !== name)
      .map(({ name }) => name);
    if (missing.length === 0) continue;
    throw invalid(`${missing.length > 1 ? `${kind}s` : kind} not found: ${missing.join(", ")}`);
  }
  const reserved = referencesOfService(spec, "secret").find(({ id }) => isForManagersOnly(view.get("secret", id)));
  if (reserved !== undefined) {
    const reason = `it has the label ${managersOnlyLabel}; create another secret for the service`;
    throw invalid(`secret ${reserved.name} cannot be given to a service, because ${reason}`);
  }
}
