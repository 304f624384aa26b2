import type * as z from "zod";
import { invalid } from "../base/errors.ts";
import { getOwn } from "../base/records.ts";
import { withFieldNames } from "../wire/json/go-fields.ts";

export * from "../wire/json/go-fields.ts";

/**
 * Decodes a request body. compat: an empty body and null count as a body without fields. `type` is Go's name for the
 * type.
 * @throws {EngineError} `invalid`, in Docker's words, if the value has another shape.
 */
export function decodeBody<T>(schema: z.ZodType<T>, value: unknown, type = ""): T {
  return decodeNamed(schema, withFieldNames(schema, value ?? {}), type);
}

/** The same for a value that `withFieldNames` has returned. */
export function decodeNamed<T>(schema: z.ZodType<T>, value: unknown, type = ""): T {
  const result = schema.safeParse(value, { reportInput: true });
  if (result.success) return result.data;
  const issue = result.error.issues[0];
  const path = issue?.path ?? [];
  const field = path.length === 0 ? "" : ` into Go struct field ${type}.${path.map(String).join(".")}`;
  // compat: the message format of encoding/json. The Go type is left out because it helps nobody.
  throw invalid(`invalid JSON: json: cannot unmarshal ${foundBy(issue)}${field} of type ${wanted(issue)}`);
}

function wanted(issue: z.core.$ZodIssue | undefined): string {
  if (issue?.code === "too_small") return "uint";
  if (issue?.code !== "invalid_type") return "string";
  return (
    getOwn(
      {
        boolean: "bool",
        array: "[]string",
        record: "map[string]string",
        object: "struct",
        number: "int64",
        int: "int64",
      },
      issue.expected as string,
    ) ?? String(issue.expected)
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
