import * as z from "zod";
import { namedObject } from "../wire/json/named-object.ts";

export { type JsonOf, namedObject } from "../wire/json/named-object.ts";

/** The contract of one route. The reference page and the OpenAPI file are made from it. */
export interface Operation {
  readonly summary: string;
  readonly query?: z.ZodObject;
  readonly headers?: z.ZodObject;
  readonly body?: z.ZodObject;
  /** Whether the request's body is a file. */
  readonly upload?: boolean;
  readonly response?: z.ZodType;
  readonly responseHeaders?: z.ZodObject;
  /** Set if the response is not one JSON value. With `lines`, each line is a `response`. */
  readonly stream?: "lines" | "file" | "connection" | "multiplex";
}

export type Operations = Readonly<Record<`${"GET" | "POST"} /weft/${string}`, Operation>>;

export const missingNode = namedObject("MissingNode", {
  node: z.string().describe("Its host name."),
  reason: z.string().describe("Why its part is missing."),
});
