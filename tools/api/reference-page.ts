import type * as z from "zod";
import { statuses } from "../../src/lib/api/errors.ts";
import type { Operation } from "../../src/lib/api/schema.ts";
import { type Example, readExamples } from "./examples.ts";
import {
  asSchema,
  contract,
  descendantsOf,
  nameOf,
  type Schema,
  SchemaConverter,
  valuesOf,
  variantsOf,
} from "./json-schema.ts";
import { responseTexts } from "./openapi.ts";

/** The text of docs/api.md. */
export function apiPage(): string {
  const converter = new SchemaConverter();
  const index = [...contract].map(([name, { summary }]) => `| ${linkTo(name)} | ${summary} |`);
  const examples = readExamples();
  const routes = [...contract].flatMap(([name, operation]) => [
    `### ${name}`,
    ...describe(operation, converter),
    ...exampleOf(name, { operation, example: examples.get(name) }),
  ]);
  const objects = [...converter.named]
    .sort(([a], [b]) => a.localeCompare(b, "en"))
    .flatMap(([name, schema]) => [`### ${name}`, ...tableOf(schema)]);
  const codes = Object.entries(statuses)
    .filter(([, status]) => status >= 400)
    .map(([code, status]) => `| \`${code}\` | ${status} |`);
  return `# Weft's own API

The \`weft\` command and the dashboard use these routes, and so can your programs. weftd serves them alongside Docker's API,
on the same sockets and with the same permissions. Swarm-wide routes require a manager. Send JSON with
\`Content-Type: application/json\`. This page and [openapi.yaml](openapi.yaml) are generated from \`src/server/api/contract\` and the contracts of the features.

    sudo curl --unix-socket /run/weft/docker.sock http://localhost/weft/doctor

Released routes and fields are stable. Later releases may add fields and values, so tolerate unknown ones.

The examples are calls to a test swarm. Lists show only their first entry, and long texts are cut.

## Errors

An error is \`{"message": "…", "code": "not-found"}\`. Programs should read the code, because messages may change.
There is no code if the daemon does not know the route (status 404).

| code | status |
|---|---|
${codes.join("\n")}

## Routes

| route | what it does |
|---|---|
${index.join("\n")}

${[...routes, "## Objects", ...objects].join("\n\n")}
`;
}

function describe(operation: Operation, converter: SchemaConverter): readonly string[] {
  const { summary, query, headers, body, upload, response, responseHeaders, stream } = operation;
  const part = (title: string, source: z.ZodType | undefined) => {
    if (source === undefined) return [];
    const schema = converter.convert(source);
    const table = tableOf(schema);
    if (schema.type !== "object") return [`${title}: ${typeOf(schema)}`, ...table];
    return table.length === 0 ? [`${title}: \`{}\``] : [`${title}:`, ...table];
  };
  return [
    `${summary}.`,
    ...part("Query", query),
    ...part("Headers", headers),
    ...(upload === true ? ["Body: The file."] : part("Body", body)),
    ...(stream === undefined ? [] : [`Response: ${responseTexts[stream]}.`]),
    ...part(stream === "lines" ? "Each line" : "Response", response),
    ...part("Response headers", responseHeaders),
  ];
}

function exampleOf(
  name: string,
  { operation, example }: { readonly operation: Operation; readonly example: Example | undefined },
): readonly string[] {
  if (example === undefined) return [];
  const { path, body, response } = example;
  const lines = [
    `${name.replace(/ .*/, "")} ${path}`,
    ...(operation.upload === true ? ["(the file)"] : []),
    ...(body === undefined ? [] : [formatJson(body)]),
    ...(response === undefined ? [] : ["", formatJson(response)]),
  ];
  return ["Example:", `\`\`\`text\n${lines.join("\n")}\n\`\`\``];
}

const maxLineLength = 110;

/** Breaks only the objects and lists that do not fit into a line. */
function formatJson(value: unknown, indent = ""): string {
  const oneLine = JSON.stringify(value, undefined, 1).replace(/,\n */g, ", ").replace(/\n */g, "");
  if (typeof value !== "object" || value === null || indent.length + oneLine.length <= maxLineLength) return oneLine;
  if (Array.isArray(value)) return `[${value.map((entry) => formatJson(entry, indent)).join(", ")}]`;

  const inner = `${indent}  `;
  const fields = Object.entries(value).map(([key, field]) => `${JSON.stringify(key)}: ${formatJson(field, inner)}`);
  const lines: string[] = [];
  for (const field of fields) {
    const joined = `${lines.at(-1)}, ${field}`;
    const fits = lines.length > 0 && !joined.includes("\n") && inner.length + joined.length <= maxLineLength;
    if (fits) lines[lines.length - 1] = joined;
    else lines.push(field);
  }
  return `{\n${lines.map((line) => inner + line).join(",\n")}\n${indent}}`;
}

/** One table, or none if the schema has no fields of its own. */
function tableOf(parent: Schema): readonly string[] {
  const rows = descendantsOf(parent, "")
    .filter(({ path }) => /\w$/.test(path))
    .map(({ path, required, schema }) => {
      return `| \`${path.replace(/^\./, "")}\` | ${typeOf(schema)}${required ? "" : " (optional)"} | ${schema.description ?? ""} |`;
    });
  return rows.length === 0 ? [] : [["| name | type | notes |", "|---|---|---|", ...rows].join("\n")];
}

function typeOf(schema: Schema): string {
  const types = variantsOf(schema).flatMap((variant) => {
    const name = nameOf(variant);
    if (name !== undefined) return linkTo(name);
    if (variant.items) return `list of ${typeOf(asSchema(variant.items))}`;
    if (variant.additionalProperties) return `map of ${typeOf(asSchema(variant.additionalProperties))}`;
    const values = valuesOf(variant);
    return values.length > 0 ? values.map((value) => `\`${value || '""'}\``) : String(variant.type ?? "any value");
  });
  return [...new Set(types)].join(" or ");
}

function linkTo(heading: string): string {
  return `[${heading}](#${heading
    .toLowerCase()
    .replace(/[^\w -]/g, "")
    .replace(" ", "-")})`;
}
