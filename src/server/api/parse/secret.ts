// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { create } from "@bufbuild/protobuf";
import * as z from "zod";
import { decodeBody, text, textMap } from "../../../lib/api/go-json.ts";
import { EngineError, invalid } from "../../../lib/base/errors.ts";
import {
  type ConfigSpec,
  ConfigSpecSchema,
  type SecretSpec,
  SecretSpecSchema,
} from "../../../lib/wire/gen/swarm_specs_pb.ts";
import { optional } from "./swarm-fields.ts";

const driverBody = optional(z.object({ Name: text, Options: textMap }));
export const secretBody = z.object({
  Name: text,
  Labels: textMap,
  Data: text,
  Driver: driverBody,
  Templating: driverBody,
});

/** @throws {EngineError} in Docker's words; `unsupported` for external secrets. */
export function parseSecretSpec(json: unknown): SecretSpec {
  const body = decodeBody(secretBody, json, "SecretSpec");
  if (body.Driver !== undefined) {
    throw new EngineError(
      "unsupported",
      `secret drivers are not supported by this version of weftd: ${body.Driver.Name}`,
    );
  }
  return create(SecretSpecSchema, fieldsOf(body, "SecretSpec"));
}

/** @throws {EngineError} in Docker's words. */
export function parseConfigSpec(json: unknown): ConfigSpec {
  return create(ConfigSpecSchema, fieldsOf(decodeBody(secretBody, json, "ConfigSpec"), "ConfigSpec"));
}

function fieldsOf(body: z.output<typeof secretBody>, type: string) {
  const templating = body.Templating;
  return {
    annotations: { name: body.Name, labels: { ...body.Labels } },
    data: decodeData(body.Data, type),
    ...(templating === undefined ? {} : { templating: { name: templating.Name, options: { ...templating.Options } } }),
  };
}

/** Decodes base64 as Go does it: line ends are ignored, and the padding must be there. */
function decodeData(data: string, type: string): Uint8Array<ArrayBuffer> {
  const wrong = /[^A-Za-z0-9+/=\r\n]/.exec(data)?.index;
  const bare = data.replace(/[\r\n]/g, "");
  if (wrong === undefined && /^(?:.{4})*$/.test(bare) && /^[^=]*={0,2}$/.test(bare)) {
    return new Uint8Array(Buffer.from(bare, "base64"));
  }
  const reason = `illegal base64 data at input byte ${wrong ?? bare.length}`;
  throw invalid(
    `invalid JSON: json: cannot unmarshal string into Go struct field ${type}.Data of type []uint8: ${reason}`,
  );
}
