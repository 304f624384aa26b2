import { type Call, json, type RouteFor, type RouteHandler } from "./call.ts";
import type { JsonOf } from "./schema.ts";

/** The JSON value with which an `Operation` responds. */
export type ResponseIn<Operation> = Operation extends { response: infer Schema } ? JsonOf<Schema> : never;

/** The names of the fields, at any depth, that `Value` has and `Declared` lacks. */
type ExtraFields<Value, Declared> = Value extends string | number | boolean | null | undefined
  ? never
  : Value extends readonly (infer Item)[]
    ? ExtraFields<Item, Declared extends readonly (infer DeclaredItem)[] ? DeclaredItem : never>
    : {
        [K in keyof Value]-?: K extends keyof Declared ? ExtraFields<Value[K], NonNullable<Declared[K]>> : K;
      }[keyof Value];

/** Makes the compiler name a field that the contract lacks, so that no internal field is published by accident. */
type Exact<Value, Operation> = [ExtraFields<Value, ResponseIn<Operation>>] extends [never]
  ? unknown
  : { readonly missingInContract: ExtraFields<Value, ResponseIn<Operation>> };

/** The functions that make routes below `/weft`. The contract is only a type, so that weftd does not load it. */
export function contractRoutes<Contract, Modules>() {
  return {
    /** A route that responds with the JSON value that its contract describes. */
    jsonRoute<Name extends keyof Contract & string, Value extends ResponseIn<Contract[Name]>>(
      name: Name,
      respond: ((call: Call, modules: Modules) => Promise<Value> | Value) & NoInfer<Exact<Value, Contract[Name]>>,
    ): RouteFor<Modules> {
      return { ...splitRoute(name), handle: async (call, modules) => json(await respond(call, modules)) };
    },

    /** A route that makes its own reply. */
    streamRoute(name: keyof Contract & string, handler: RouteHandler<Modules>): RouteFor<Modules> {
      return { ...splitRoute(name), ...handler };
    },

    /** One line of a route's stream. The name only chooses the type. */
    jsonLine<Name extends keyof Contract, Value extends ResponseIn<Contract[Name]>>(
      _name: Name,
      value: Value & NoInfer<Exact<Value, Contract[Name]>>,
    ): string {
      return `${JSON.stringify(value)}\n`;
    },
  };
}

export function splitRoute(name: string): { readonly method: "GET" | "POST"; readonly path: string } {
  return { method: name.startsWith("GET ") ? "GET" : "POST", path: name.slice(name.indexOf("/")) };
}
