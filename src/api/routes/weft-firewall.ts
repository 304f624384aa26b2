import { json, type Route } from "../call.ts";

/** Weft's own API for `weft firewall`. Docker has nothing below `/weft`. */
export const weftFirewallRoutes: readonly Route[] = [
  {
    method: "GET",
    path: "/weft/firewall",
    handle: async (call, { networks, swarm }) => {
      return json({ ...(await networks.firewall(call.gone)), tunnels: swarm.underlay.here() });
    },
  },
];
