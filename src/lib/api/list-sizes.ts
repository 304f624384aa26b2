// Refuses a request body with too many entries in a list or map, before anything else reads it. Pure.

import { invalid } from "../base/errors.ts";
import { inputLimits } from "../base/input-limits.ts";
import { foldedName } from "./go-json.ts";

const mountFields = ["mounts", "binds", "volumes", "volumesfrom", "tmpfs", "devices", "secrets", "configs"];
const networkFields = ["networks", "endpointsconfig", "ipam.config"];
const placementFields = ["constraints", "preferences", "platforms", "genericresources"];
const portFields = ["exposedports", "portbindings"];

/** The limits other than `inputLimits.entries`, by the end of a field's path. */
const limitsByField: readonly (readonly [end: string, limit: number])[] = [
  ["endpointspec.ports", inputLimits.servicePorts],
  ["cmd", inputLimits.words],
  ["labels", inputLimits.labels],
  ...portFields.map((field) => [field, inputLimits.containerPorts] as const),
  ...placementFields.map((field) => [field, inputLimits.placementRules] as const),
  ...mountFields.map((field) => [field, inputLimits.mounts] as const),
  ...networkFields.map((field) => [field, inputLimits.networks] as const),
];
const smallestLimit = Math.min(...limitsByField.map(([, limit]) => limit));

interface Excess {
  /** Such as `HostConfig.Mounts`. */
  readonly path: string;
  readonly count: number;
  readonly limit: number;
}

/**
 * Returns the body.
 * @param stored gives the object that the body replaces. What is too long there may stay, as long as it does not grow.
 * @throws {EngineError} `invalid`
 */
export function checkListSizes(body: unknown, stored: () => unknown = () => undefined): unknown {
  const excesses = excessesIn(body);
  if (excesses.length === 0) return body;

  const storedCounts = new Map(excessesIn(stored()).map(({ path, count }) => [foldedName(path), count]));
  const grown = excesses.find(({ path, count }) => count > (storedCounts.get(foldedName(path)) ?? 0));
  if (grown === undefined) return body;
  throw invalid(
    `${grown.path} has ${grown.count} entries, and the limit is ${grown.limit}: send fewer, or split the object`,
  );
}

function excessesIn(body: unknown): readonly Excess[] {
  const found: Excess[] = [];
  const fields: string[] = [];

  const visit = (value: unknown): void => {
    if (typeof value !== "object" || value === null) return;
    const names = Array.isArray(value) ? undefined : Object.keys(value);
    const items = Object.values(value);
    const limit = items.length > smallestLimit ? limitOf(fields) : smallestLimit;
    if (items.length > limit) {
      found.push({ path: fields.join("."), count: items.length, limit });
      return;
    }
    for (const [index, item] of items.entries()) {
      const name = names?.[index];
      if (name !== undefined) fields.push(name);
      visit(item);
      if (name !== undefined) fields.pop();
    }
  };
  visit(body);
  return found;
}

/** The most entries of the list or map with this path of fields. */
export function limitOf(fields: readonly string[]): number {
  const path = `.${foldedName(fields.join("."))}`;
  return limitsByField.find(([end]) => path.endsWith(`.${end}`))?.[1] ?? inputLimits.entries;
}
