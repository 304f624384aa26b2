import * as z from "zod";
import { getOwn } from "../../base/records.ts";

// These schemas decode JSON as Go does: unknown fields are ignored, and null and missing fields have the zero value.
export const text = z
  .string()
  .nullish()
  .transform((value) => value ?? "");
export const flag = z
  .boolean()
  .nullish()
  .transform((value) => value ?? false);
export const integer = z
  .int()
  .nullish()
  .transform((value) => value ?? 0);
export const optionalInteger = z
  .int()
  .nullish()
  .transform((value) => value ?? undefined);
export const optionalFlag = z
  .boolean()
  .nullish()
  .transform((value) => value ?? undefined);
export const texts = z
  .array(z.string())
  .nullish()
  .transform((value): readonly string[] => value ?? []);
export const textMap = z
  .record(z.string(), z.string().nullable())
  .nullish()
  .transform(
    (value): Readonly<Record<string, string>> =>
      Object.fromEntries(Object.entries(value ?? {}).map(([key, item]) => [key, item ?? ""])),
  );
/** A set in Go's form: `{"80/tcp": {}}`. */
export const textSet = z
  .record(z.string(), z.object({}).nullable())
  .nullish()
  .transform((value): readonly string[] => Object.keys(value ?? {}));
/** A list of strings, or a single string. */
export const textOrTexts = z
  .union([z.string().transform((one) => [one]), z.array(z.string())])
  .nullish()
  .transform((value): readonly string[] | undefined => value ?? undefined);
/** A value that is kept as it was sent. */
export const anything = z.unknown().optional();

/** The names of an object's fields, by their folded names. */
const fieldNames = new WeakMap<z.core.$ZodType, ReadonlyMap<string, string>>();

/**
 * Renames the fields of a JSON value to the spelling in the schema. compat: Go's decoder accepts a field's name in any
 * case, and clients rely on it. If there are several spellings, the last one counts. Keys of maps are data and are not
 * changed.
 */
export function withFieldNames(schema: z.core.$ZodType, value: unknown): unknown {
  if (typeof value !== "object" || value === null || !hasFields(schema)) return value;
  if (schema instanceof z.ZodPipe) return withFieldNames(schema.in, value);
  if (schema instanceof z.ZodOptional || schema instanceof z.ZodNullable) return withFieldNames(schema.unwrap(), value);
  if (Array.isArray(value)) {
    return schema instanceof z.ZodArray ? value.map((item) => withFieldNames(schema.element, item)) : value;
  }
  const entries = Object.entries(value);
  if (schema instanceof z.ZodRecord) {
    return Object.fromEntries(entries.map(([key, item]) => [key, withFieldNames(schema.valueType, item)]));
  }
  if (!(schema instanceof z.ZodObject)) return value;
  const fields: Readonly<Record<string, z.core.$ZodType>> = schema.shape;
  const names = fieldNames.getOrInsertComputed(
    schema,
    () => new Map(Object.keys(fields).map((name) => [foldedName(name), name])),
  );
  return Object.fromEntries(
    entries.map(([key, item]) => {
      const name = names.get(foldedName(key));
      const field = name === undefined ? undefined : getOwn(fields, name);
      return name === undefined || field === undefined ? [key, item] : [name, withFieldNames(field, item)];
    }),
  );
}

const schemasWithFields = new WeakMap<z.core.$ZodType, boolean>();

/** Whether there can be anything to rename. Lists and maps of texts may be very long, and are not copied. */
function hasFields(schema: z.core.$ZodType): boolean {
  return schemasWithFields.getOrInsertComputed(schema, () => {
    if (schema instanceof z.ZodPipe) return hasFields(schema.in);
    if (schema instanceof z.ZodOptional || schema instanceof z.ZodNullable) return hasFields(schema.unwrap());
    if (schema instanceof z.ZodArray) return hasFields(schema.element);
    if (schema instanceof z.ZodRecord) return hasFields(schema.valueType);
    return schema instanceof z.ZodObject && Object.keys(schema.shape).length > 0;
  });
}

/** The same text for all spellings of a field's name. compat: Go also takes the long s for an s. */
export function foldedName(name: string): string {
  return name.toLowerCase().replaceAll("\u017f", "s");
}
