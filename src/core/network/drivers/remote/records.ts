import * as z from "zod";
import type { IpAddress } from "../../../../lib/base/ip.ts";
import { checkStored, field, schemaOf } from "../../../../lib/base/stored-json.ts";
import type { RecordCodec } from "../../../../lib/store/mod.ts";
import { cidrSchema } from "../../model/record-schemas.ts";
import type { JoinResponse } from "./codec.ts";

/**
 * The progress of a plugin's endpoint, `remote-endpoint/<id>`. Written before each call that changes it, so that a
 * crash neither repeats a call nor leaves the endpoint with the plugin.
 */
export interface RemoteEndpoint {
  readonly endpointId: string;
  readonly networkId: string;
  readonly plugin: string;
  readonly phase:
    | { readonly kind: "creating" }
    | { readonly kind: "joined"; readonly join: JoinResponse; readonly isWayOut: boolean };
}

const { string, boolean, stringAs } = field;
const ip = stringAs<IpAddress>().optional();
const join = schemaOf<JoinResponse>({
  source: string.optional(),
  prefix: string,
  name: string.optional(),
  gateway: ip,
  gateway6: ip,
  routes: z.array(schemaOf<JoinResponse["routes"][number]>({ destination: cidrSchema, gateway: ip })),
  refusesGateway: boolean,
});
const recordSchema = schemaOf<RemoteEndpoint>({
  endpointId: string,
  networkId: string,
  plugin: string,
  phase: z.union([
    z.object({ kind: z.literal("creating") }),
    z.object({ kind: z.literal("joined"), join, isWayOut: boolean }),
  ]),
});

export const remoteEndpointCodec: RecordCodec<RemoteEndpoint> = {
  version: 1,
  upgrade: (json) => checkStored(recordSchema, json),
};
