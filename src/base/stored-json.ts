import type * as z from "zod";
import { messageOf } from "./errors.ts";

/**
 * Parses a record that this or another release has stored. The schema only checks it: the result is the stored value
 * itself, so fields of later releases survive a rewrite. Defaults and transforms of the schema are therefore not
 * applied; give a field that older releases lack `.optional()`.
 * @param name the record's key or path, for the error.
 */
export function parseStored<Schema extends z.ZodType>(schema: Schema, text: string, name: string): z.input<Schema> {
  const damaged = (reason: string) => new SyntaxError(`cannot read the stored record "${name}": ${reason}`);
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw damaged(messageOf(error));
  }
  const issue = schema.safeParse(value).error?.issues[0];
  if (issue !== undefined) throw damaged([issue.path.join("."), issue.message].filter(Boolean).join(": "));
  return value as z.input<Schema>;
}
