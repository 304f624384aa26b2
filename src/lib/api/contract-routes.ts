import { type Call, json, type RouteHandler } from "./call.ts";
import { type ResponseOf, type RouteName, splitRoute } from "../../server/api/contract/mod.ts";
import type { ApiModules, Route } from "../../server/api/modules.ts";

/** The names of the fields, at any depth, that `Value` has and `Declared` lacks. */
type ExtraFields<Value, Declared> = Value extends string | number | boolean | null | undefined
  ? never
  : Value extends readonly (infer Item)[]
    ? ExtraFields<Item, Declared extends readonly (infer DeclaredItem)[] ? DeclaredItem : never>
    : {
        [K in keyof Value]-?: K extends keyof Declared ? ExtraFields<Value[K], NonNullable<Declared[K]>> : K;
      }[keyof Value];

/** Makes the compiler name a field that the contract lacks, so that no internal field is published by accident. */
type Exact<Value, Name extends RouteName> = [ExtraFields<Value, ResponseOf<Name>>] extends [never]
  ? unknown
  : { readonly missingInContract: ExtraFields<Value, ResponseOf<Name>> };

/** A route below `/weft` that responds with the JSON value that its contract describes. */
export function jsonRoute<Name extends RouteName, Value extends ResponseOf<Name>>(
  name: Name,
  respond: ((call: Call, modules: ApiModules) => Promise<Value> | Value) & NoInfer<Exact<Value, Name>>,
): Route {
  return { ...splitRoute(name), handle: async (call, modules) => json(await respond(call, modules)) };
}

/** A route below `/weft` that makes its own reply. */
export function streamRoute(name: RouteName, handler: RouteHandler<ApiModules>): Route {
  return { ...splitRoute(name), ...handler };
}

/** One line of a route's stream. The name only chooses the type. */
export function jsonLine<Name extends RouteName, Value extends ResponseOf<Name>>(
  _name: Name,
  value: Value & NoInfer<Exact<Value, Name>>,
): string {
  return `${JSON.stringify(value)}\n`;
}
