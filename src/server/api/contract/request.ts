import { type ResponseIn, splitRoute } from "../../../lib/api/contract-routes.ts";
import type { JsonOf } from "../../../lib/api/schema.ts";
import type { operations } from "./operations.ts";

/** With the value 1, a manager creates an exec in a task on another node, whatever labels its service has. */
export const anyTaskHeader = "weft-any-task";

type Contract = typeof operations;

/** A method and a path, such as `GET /weft/doctor`. */
export type RouteName = keyof Contract;

export type ResponseOf<Name extends RouteName> = ResponseIn<Contract[Name]>;

interface PathInput {
  /** The value for `{id}` in the path. */
  readonly id?: string;
  readonly query?: unknown;
}

/** The values that a client gives to a route. */
export type InputOf<Name extends RouteName> = (Name extends `${string}{id}${string}`
  ? { readonly id: string }
  : { readonly id?: never }) &
  (Contract[Name] extends { query: infer Schema } ? { readonly query: JsonOf<Schema> } : { readonly query?: never }) &
  (Contract[Name] extends { body: infer Schema } ? { readonly body: JsonOf<Schema> } : { readonly body?: never });

/** The path and query string of a request. */
export function pathOf<Name extends RouteName>(name: Name, input: InputOf<Name>): string {
  const { id = "", query }: PathInput = input;
  const search = new URLSearchParams();
  for (const [key, values] of Object.entries(query ?? {})) {
    if (values === undefined) continue;
    // False is sent too, because some flags are on by default.
    for (const value of [values].flat()) search.append(key, String(typeof value === "boolean" ? Number(value) : value));
  }
  const path = splitRoute(name).path.replace("{id}", encodeURIComponent(id));
  return search.size === 0 ? path : `${path}?${search}`;
}
