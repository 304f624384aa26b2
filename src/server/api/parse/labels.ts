// Takes the labels of a request for one of the swarm's objects.

import { invalid } from "../../../lib/base/errors.ts";
import { findInvalidLabels } from "../../../lib/base/labels/mistakes.ts";
import type { LabelledObject, Labels } from "../../../lib/base/labels/model.ts";
import { spellSentLabels } from "../../../lib/base/labels/stored-spellings.ts";
import { checkLabelNames } from "../../../lib/base/labels/unknown-names.ts";
import { getOwn } from "../../../lib/base/records.ts";
import type { Service } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { ServiceSpec } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import type { Annotations } from "../../../lib/wire/gen/swarm_types_pb.ts";

interface Annotated {
  readonly annotations?: Annotations | undefined;
}

interface SpecWrite {
  readonly object: LabelledObject;
  /** The object's spec before an update. */
  readonly stored?: Annotated | undefined;
}

/**
 * Checks the spec of a node, secret or config. Docker's replies for these have no place for a warning.
 * @throws {EngineError} `invalid` for a new name or value that would have no effect. An empty one asks for none.
 */
export function acceptLabels<Spec extends Annotated>(spec: Spec, { object, stored }: SpecWrite): Spec {
  const added = Object.entries(spec.annotations?.labels ?? {}).filter(
    ([name, text]) => text !== "" && getOwn(stored?.annotations?.labels, name) !== text,
  );
  checkLabelNames(spec.annotations?.labels ?? {}, object, isIn(stored?.annotations?.labels));
  const [wrong] = findInvalidLabels(Object.fromEntries(added), object);
  if (wrong !== undefined) throw invalid(`label ${wrong.name}: ${wrong.reason}`);
  // Ansible and Terraform replace a secret that does not read back as they have sent it.
  return object === "node" ? withSpeltLabels(spec, { object, stored }) : spec;
}

export function acceptServiceLabels(typed: ServiceSpec, stored?: ServiceSpec): ServiceSpec {
  const spec = withSpeltLabels(typed, { object: "service", stored });
  const { task } = spec;
  if (task?.runtime.case !== "container") return spec;

  const labels = spellSentLabels(task.runtime.value.labels, "container", containerLabelsOf(stored));
  return { ...spec, task: { ...task, runtime: { case: "container", value: { ...task.runtime.value, labels } } } };
}

function withSpeltLabels<Spec extends Annotated>(spec: Spec, { object, stored }: SpecWrite): Spec {
  const { annotations } = spec;
  if (annotations === undefined) return spec;
  const labels = spellSentLabels(annotations.labels, object, stored?.annotations?.labels);
  return { ...spec, annotations: { ...annotations, labels } };
}

interface ServiceWrite {
  readonly stored?: Service;
  readonly userAgent: string | undefined;
}

/** @throws {EngineError} `invalid` for an unknown label that neither the service nor its previous spec has. */
export function checkServiceLabelNames(spec: ServiceSpec, { stored, userAgent }: ServiceWrite): void {
  // `weft deploy` checks a whole project before its first change, and a rollback must be able to bring a label back.
  if (userAgent === "weft") return;

  const parts = [
    [ownLabelsOf, "service"],
    [containerLabelsOf, "service"],
    [volumeLabelsOf, "volume"],
  ] as const;
  for (const [labelsOf, object] of parts) {
    checkLabelNames(labelsOf(spec), object, isIn(labelsOf(stored?.spec), labelsOf(stored?.previousSpec)));
  }
}

/** Gives a function that tells whether one of the objects has a label. */
export function isIn(...objects: readonly (Labels | undefined)[]): (name: string) => boolean {
  return (name) => objects.some((labels) => labels !== undefined && Object.hasOwn(labels, name));
}

function volumeLabelsOf(spec: ServiceSpec | undefined): Labels {
  const mounts = spec?.task?.runtime.case === "container" ? spec.task.runtime.value.mounts : [];
  return Object.fromEntries(mounts.flatMap(({ volumeOptions }) => Object.entries(volumeOptions?.labels ?? {})));
}

function ownLabelsOf(spec: ServiceSpec | undefined): Labels {
  return spec?.annotations?.labels ?? {};
}

function containerLabelsOf(spec: ServiceSpec | undefined): Labels {
  return spec?.task?.runtime.case === "container" ? spec.task.runtime.value.labels : {};
}
