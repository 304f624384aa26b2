import type { RecordCodec } from "../../../store/mod.ts";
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

export const remoteEndpointCodec: RecordCodec<RemoteEndpoint> = {
  version: 1,
  upgrade: (json) => {
    const record = json as RemoteEndpoint | null;
    if (typeof record?.endpointId !== "string" || typeof record.phase?.kind !== "string") {
      throw new TypeError("not a record of a plugin's endpoint");
    }
    return record;
  },
};
