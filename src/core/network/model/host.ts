import type { Endpoint, Network } from "./model.ts";

/** The networks and endpoints that this host has stored. */
export interface KnownRecords {
  network(id: string): Network | undefined;
  networks(): readonly Network[];
  endpoints(): readonly Endpoint[];
  endpointsOn(networkId: string): readonly Endpoint[];
}
