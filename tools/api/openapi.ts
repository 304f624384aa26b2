import { stringify } from "yaml";
import * as z from "zod";
import { splitRoute } from "../../src/api/contract/mod.ts";
import { namedObject, type Operation } from "../../src/api/contract/schema.ts";
import { errorCodes } from "../../src/base/errors.ts";
import { packageVersion } from "../../src/base/installation.ts";
import { contract, fieldsOf, SchemaConverter } from "./json-schema.ts";

const error = namedObject("Error", { message: z.string(), code: z.enum(errorCodes).optional() });
const file = { "application/octet-stream": {} };

export const responseTexts = {
  json: "One JSON value",
  lines: "A stream with one JSON value in each line",
  file: "The file",
  connection: "With `Connection: Upgrade` and `Upgrade: tcp`, the connection becomes the byte stream",
} as const;

/** The text of docs/openapi.yaml. */
export function openApiFile(): string {
  const converter = new SchemaConverter();
  const paths = new Map<string, object>();
  for (const [name, operation] of contract) {
    const { method, path } = splitRoute(name);
    paths.set(path, { ...paths.get(path), [method.toLowerCase()]: describe(name, operation, converter) });
  }
  const responses = { Error: { description: "An error", content: jsonContent(error, converter) } };
  const document = {
    openapi: "3.1.0",
    info: { title: "Weft's own API", version: packageVersion(), description: "Made by tools/manual.ts. See api.md." },
    paths,
    components: { responses, schemas: converter.named },
  };
  return stringify(document, { aliasDuplicateObjects: false, lineWidth: 0 }).replaceAll(
    "#/$defs/",
    "#/components/schemas/",
  );
}

function jsonContent(schema: z.ZodType, converter: SchemaConverter): object {
  return { "application/json": { schema: converter.convert(schema) } };
}

function describe(name: string, operation: Operation, converter: SchemaConverter): object {
  const { summary, query, headers, body, upload, response, responseHeaders, stream } = operation;
  const fields = (schema: z.ZodObject | undefined) => (schema === undefined ? [] : fieldsOf(converter.convert(schema)));
  const parameters = [
    ...(name.includes("{id}") ? [{ in: "path", name: "id", required: true, schema: { type: "string" } }] : []),
    ...fields(query).map((field) => ({ in: "query", ...field })),
    ...fields(headers).map((field) => ({ in: "header", ...field })),
  ];
  const content = upload === true ? file : body && jsonContent(body, converter);
  return {
    operationId: name
      .toLowerCase()
      .replace(" /weft", "")
      .replace(/\W+(\w?)/g, (_, letter: string) => letter.toUpperCase()),
    summary,
    ...(parameters.length > 0 && { parameters }),
    requestBody: content && { required: true, content },
    responses: {
      [stream === "connection" ? 101 : 200]: {
        description: responseTexts[stream ?? "json"],
        headers: responseHeaders && new Map(fields(responseHeaders).map(({ name, ...header }) => [name, header])),
        content: stream === "file" ? file : response && jsonContent(response, converter),
      },
      default: { $ref: "#/components/responses/Error" },
    },
  };
}
