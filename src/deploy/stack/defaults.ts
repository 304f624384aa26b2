// The labels that a service gets unless its file sets them. A default that could break a script belongs to a year, which
// a project chooses with `x-weft-defaults`. Nothing else reads the year to decide what a service does. Pure.
import type { LabelName } from "../../base/labels/table.ts";
import type { ComposeService, DefaultsYear, Project } from "../compose/model.ts";
import type { Labels } from "./model.ts";

export interface ServiceFacts {
  readonly project: Project;
  readonly service: ComposeService;
  /** Those of the file, and the one for its volumes. */
  readonly labels: Labels;
  /** A new label runs a deployed job again, so jobs get only those that they need. */
  readonly isJob: boolean;
  /** Whether another service waits for it to complete, as for a migration. */
  readonly isAwaited: boolean;
  readonly isRouted: boolean;
  /** A `VOLUME` of the image is not known yet, and can still make it stop first. */
  readonly stopsFirst: boolean;
}

interface Default {
  /** The first year that has it. Without one, it is for every project. */
  readonly year?: DefaultsYear;
  readonly label: LabelName;
  /** False if it is not for this service. */
  readonly value: (facts: ServiceFacts) => string | false;
}

const defaults: readonly Default[] = [
  // With Compose, `docker exec` and `docker logs` work for every container of the project.
  { label: "weft.remote-commands", value: () => "true" },
  // With Compose, a name exists before its container is healthy.
  { label: "weft.resolve", value: ({ isJob }) => !isJob && "always" },

  { year: 2027, label: "weft.blue-green", value: ({ isRouted }) => isRouted && "5m" },
  { year: 2027, label: "weft.rollback", value: ({ isAwaited }) => isAwaited && "skip" },
  { year: 2027, label: "weft.sticky-clients", value: ({ isRouted }) => isRouted && "true" },
  { year: 2027, label: "weft.standby-assets", value: ({ isRouted }) => isRouted && "true" },
  { year: 2027, label: "weft.log-slow-requests", value: ({ isRouted }) => isRouted && "true" },
  {
    year: 2027,
    label: "weft.logs.keep",
    value: ({ isJob, isAwaited, labels }) => (!isJob || isAwaited || "weft.schedule" in labels) && "7d",
  },
];

/** @returns the labels of every project, and those of the project's year. */
export function defaultLabelsOf(facts: ServiceFacts): { readonly common: Labels; readonly ofYear: Labels } {
  const labelsOf = (rows: readonly Default[]) =>
    Object.fromEntries(
      rows.flatMap(({ label, value }) => {
        const text = !Object.hasOwn(facts.labels, label) && value(facts);
        return text === false ? [] : [[label, text]];
      }),
    );
  const { defaultsYear = 0 } = facts.project;
  return {
    common: labelsOf(defaults.filter(({ year }) => year === undefined)),
    ofYear: labelsOf(defaults.filter(({ year }) => year !== undefined && year <= defaultsYear)),
  };
}
