// Lists what clients can rely on below /weft. Run as a program at a release, it adds the new lines to released.txt.
import { readFileSync, writeFileSync } from "node:fs";
import type { Operation } from "../../src/lib/api/schema.ts";
import { contract, descendantsOf, fieldsOf, SchemaConverter, valuesOf, variantsOf } from "./json-schema.ts";

const file = new URL("released.txt", import.meta.url);

export function readReleased(): readonly string[] {
  return readFileSync(file, "utf8").trimEnd().split("\n");
}

/** A line for each route, field and value. A change that could break a client makes a line disappear. */
export function guaranteesOf(operations: ReadonlyMap<string, Operation>): readonly string[] {
  return [...operations].flatMap(([name, operation]) => {
    const parts = (["query", "headers", "body", "response", "responseHeaders"] as const).flatMap((part) =>
      describe(operation, part),
    );
    return [`returns ${operation.stream ?? "json"}`, ...parts].map((line) => `${name} ${line}`);
  });
}

function describe(
  operation: Operation,
  part: Exclude<keyof Operation, "summary" | "upload" | "stream">,
): readonly string[] {
  const source = operation[part];
  const isRequest = !part.startsWith("response");
  if (source === undefined) return isRequest ? [`${part} requires nothing`] : [];
  const converter = new SchemaConverter();
  const root = { path: part, required: true, schema: converter.convert(source) };
  const resolve = converter.resolve.bind(converter);
  return [root, ...descendantsOf(root.schema, part, resolve)].flatMap(({ path, required, schema }) => {
    const variants = variantsOf(schema).map(resolve);
    const types = [...new Set(variants.map(({ type }) => String(type)))].sort((a, b) => a.localeCompare(b, "en"));
    const demands = variants
      .filter(({ properties }) => isRequest && properties !== undefined)
      .map((variant) => {
        const names = fieldsOf(variant)
          .filter((field) => field.required)
          .map(({ name }) => name);
        return `${path} requires ${names.sort((a, b) => a.localeCompare(b, "en")).join(", ") || "nothing"}`;
      });
    return [
      `${path}${required ? "" : "?"}: ${types.join(" or ")}`,
      ...variants.flatMap(valuesOf).map((value) => `${path} may be "${value}"`),
      ...demands,
    ];
  });
}

if (import.meta.main)
  writeFileSync(file, `${[...new Set([...readReleased(), ...guaranteesOf(contract)])].join("\n")}\n`);
