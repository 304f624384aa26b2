import * as z from "zod";
import { type JsonOf, namedObject, type Operations } from "../../../lib/api/schema.ts";
import { dataBody } from "./bodies.ts";

const versionReport = namedObject("VersionReport", {
  version: z.number().describe("The number of the new version."),
  services: z.array(z.string()).describe("The names of services that are updated to the new version."),
});
export type VersionReport = JsonOf<typeof versionReport>;

export const dataOperations = {
  "POST /weft/secrets/{id}/data": {
    summary: "Replace the data of a secret, by name or ID",
    body: dataBody,
    response: versionReport,
  },
  "POST /weft/configs/{id}/data": {
    summary: "Replace the data of a config, by name or ID",
    body: dataBody,
    response: versionReport,
  },
} satisfies Operations;
