// Finds the lists and maps of a schema, and makes values in which one of them is long. Pure.
import * as z from "zod";
import { times } from "./model.ts";

/** A field's name, or `[]` and `{}` for an entry of a list and of a map. The path of a list or map ends with one of those. */
export type Path = readonly string[];

export function collectionsOf(schema: z.core.$ZodType, at: Path = []): readonly Path[] {
  if (schema instanceof z.ZodPipe)
    return collectionsOf(schema.in instanceof z.ZodTransform ? schema.out : schema.in, at);
  if (schema instanceof z.ZodOptional || schema instanceof z.ZodNullable) return collectionsOf(schema.unwrap(), at);
  if (schema instanceof z.ZodUnion) return schema.options.flatMap((option) => collectionsOf(option, at));
  if (schema instanceof z.ZodArray) return [[...at, "[]"], ...collectionsOf(schema.element, [...at, "[]"])];
  if (schema instanceof z.ZodRecord) return [[...at, "{}"], ...collectionsOf(schema.valueType, [...at, "{}"])];
  if (!(schema instanceof z.ZodObject)) return [];
  return Object.entries<z.core.$ZodType>(schema.shape).flatMap(([name, field]) => collectionsOf(field, [...at, name]));
}

/** Such as `HostConfig.Mounts[].VolumeOptions.Labels{}`. */
export function textOf(path: Path): string {
  return path.join(".").replace(/\.(?=\[|\{)/g, "");
}

/** How to fill a list or map with entries that are valid and differ. */
export interface Filler {
  readonly key?: (index: number) => string;
  readonly value?: (index: number) => unknown;
  /** Replaces the limit as the size, where each entry is work for the kernel or needs an object of its own. */
  readonly size?: number;
  /** The kind of the objects `growth0`, `growth1` … that the entries name. */
  readonly needs?: "network" | "overlay" | "secret" | "config" | "container";
  /** Whether the entries take ports or subnets, which only one object can have. */
  readonly isExclusive?: boolean;
}

/** Fillers by the end of a path's text. */
export type Fillers = ReadonlyMap<string, Filler>;

/** The filler with the longest match. */
export function fillerOf(fillers: Fillers, path: Path): Filler {
  const text = `.${textOf(path)}`;
  const [longest] = [...fillers.keys()].filter((end) => text.endsWith(`.${end}`)).sort((a, b) => b.length - a.length);
  return fillers.get(longest ?? "") ?? {};
}

interface Growth {
  readonly path: Path;
  readonly size: number;
  readonly fillers: Fillers;
}

/** `base` with `size` entries at the path. The lists and maps on the way have one. */
export function grown(base: unknown, growth: Growth, depth = 0): unknown {
  const { path, size, fillers } = growth;
  const part = path[depth];
  if (part === undefined) return base;
  if (part !== "[]" && part !== "{}") {
    const fields = new Map(Object.entries(base ?? {}));
    return Object.fromEntries(fields.set(part, grown(fields.get(part), growth, depth + 1)));
  }

  const { key = (index) => `key${index}`, value = (index) => `value${index}` } = fillerOf(
    fillers,
    path.slice(0, depth + 1),
  );
  const values = depth === path.length - 1 ? times(size, value) : [grown(value(0), growth, depth + 1)];
  return part === "[]" ? values : Object.fromEntries(values.map((one, index) => [key(index), one]));
}
