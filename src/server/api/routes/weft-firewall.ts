import type { Route } from "../modules.ts";
import { firewallJson } from "../shapes/firewall.ts";
import { jsonRoute } from "./contract-route.ts";

/** Weft's own API for `weft firewall`. Docker has nothing below `/weft`. */
export const weftFirewallRoutes: readonly Route[] = [
  jsonRoute("GET /weft/firewall", async (call, { networks, swarm }) => {
    return { ...firewallJson(await networks.firewall(call.gone)), tunnels: swarm.underlay.here() };
  }),
];
