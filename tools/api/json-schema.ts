// The contract of the routes below /weft as JSON Schema, from which the other files of this folder work.
import * as z from "zod";
import type { Operation } from "../../src/lib/api/schema.ts";
import { operations } from "../../src/server/api/contract/operations.ts";

export type Schema = z.core.JSONSchema.JSONSchema;

export const contract: ReadonlyMap<string, Operation> = new Map(Object.entries(operations));

/** Converts schemas, and collects the named objects to which they refer. */
export class SchemaConverter {
  readonly named = new Map<string, Schema>();

  convert(schema: z.ZodType): Schema {
    // Inside an array, a named object becomes a reference. As `input`, objects allow the fields of later releases.
    const { items, $defs = {} } = z.toJSONSchema(z.array(schema), { io: "input" });
    for (const [name, definition] of Object.entries($defs)) this.named.set(name, definition);
    return asSchema(items);
  }

  /** Replaces a reference by the object that it names. */
  resolve(schema: Schema): Schema {
    return this.named.get(nameOf(schema) ?? "") ?? schema;
  }
}

/** JSON Schema also allows a boolean or a list in some places. The contract uses neither as a type. */
export function asSchema(value: Schema["items"]): Schema {
  return typeof value === "object" && !Array.isArray(value) ? value : {};
}

export function nameOf({ $ref }: Schema): string | undefined {
  return $ref?.split("/").at(-1);
}

export function fieldsOf({ properties = {}, required = [] }: Schema) {
  return Object.entries(properties).map(([name, schema]) => ({
    name,
    required: required.includes(name),
    schema: asSchema(schema),
  }));
}

/** The members of a union, or the schema itself. */
export function variantsOf(schema: Schema): readonly Schema[] {
  if (Array.isArray(schema.type)) return schema.type.map((type) => ({ ...schema, type }));
  return schema.anyOf?.flatMap(variantsOf) ?? [schema];
}

/** The values of an enumeration or a constant. */
export function valuesOf(schema: Schema): readonly string[] {
  return (schema.enum ?? (schema.const === undefined ? [] : [schema.const])).map(String);
}

export interface Field {
  /** A path such as `nodes[].name`. `*` stands for the keys of a map. */
  readonly path: string;
  readonly required: boolean;
  readonly schema: Schema;
}

/** All fields and items below a schema. References are followed only by `resolve`. */
export function descendantsOf(parent: Schema, path: string, resolve = (schema: Schema) => schema): readonly Field[] {
  return variantsOf(parent)
    .map(resolve)
    .flatMap((variant) => [
      ...fieldsOf(variant).map(({ name, ...field }) => ({ ...field, path: `${path}.${name}` })),
      ...(variant.items ? [{ path: `${path}[]`, required: true, schema: asSchema(variant.items) }] : []),
      ...(variant.additionalProperties
        ? [{ path: `${path}.*`, required: true, schema: asSchema(variant.additionalProperties) }]
        : []),
    ])
    .flatMap((field) => [field, ...descendantsOf(field.schema, field.path, resolve)]);
}
