import * as z from "zod";
import { invalid } from "../errors.ts";

export * from "../../wire/json/go-fields.ts";

/**
 * Decodes a request body. compat: an empty body and null count as a body without fields. `type` is Go's name for the
 * type.
 * @throws {EngineError} `invalid`, in Docker's words, if the value has another shape.
 */
export function decodeBody<T>(schema: z.ZodType<T>, value: unknown, type = ""): T {
  const result = schema.safeParse(withFieldNames(schema, value ?? {}), { reportInput: true });
  if (result.success) return result.data;
  const issue = result.error.issues[0];
  const path = issue?.path ?? [];
  const field = path.length === 0 ? "" : ` into Go struct field ${type}.${path.map(String).join(".")}`;
  // compat: the message format of encoding/json. The Go type is left out because it helps nobody.
  throw invalid(`invalid JSON: json: cannot unmarshal ${foundBy(issue)}${field} of type ${wanted(issue)}`);
}

/**
 * Renames the fields of a JSON value to the spelling in the schema. compat: Go's decoder accepts a field's name in any
 * case, and clients rely on it. If there are several spellings, the last one counts. Keys of maps are data and are not
 * changed.
 */
export function withFieldNames(schema: z.core.$ZodType, value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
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
  const names = new Map(Object.keys(fields).map((name) => [foldedName(name), name]));
  return Object.fromEntries(
    entries.map(([key, item]) => {
      const name = names.get(foldedName(key));
      const field = name === undefined ? undefined : fields[name];
      return name === undefined || field === undefined ? [key, item] : [name, withFieldNames(field, item)];
    }),
  );
}

/** The same text for all spellings of a field's name. compat: Go also takes the long s for an s. */
export function foldedName(name: string): string {
  return name.toLowerCase().replaceAll("\u017f", "s");
}

function wanted(issue: z.core.$ZodIssue | undefined): string {
  if (issue?.code === "too_small") return "uint";
  if (issue?.code !== "invalid_type") return "string";
  return (
    {
      boolean: "bool",
      array: "[]string",
      record: "map[string]string",
      object: "struct",
      number: "int64",
      int: "int64",
    }[issue.expected as string] ?? String(issue.expected)
  );
}

/**
 * compat: the message shows a wrong number. It does not show a value that stands in the place of a text, because that
 * may be a secret.
 */
function foundBy(issue: z.core.$ZodIssue | undefined): string {
  const isNumber = typeof issue?.input === "number" && wanted(issue).includes("int");
  return isNumber ? `number ${issue.input}` : kindOf(issue?.input);
}

function kindOf(value: unknown): string {
  if (value === null || value === undefined) return "null";
  if (typeof value === "boolean") return "bool";
  return Array.isArray(value) ? "array" : typeof value;
}
