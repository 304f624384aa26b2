import type { FirewallPart } from "../firewall/wire.ts";
import type { Host } from "../model/host.ts";
import type { NetworksPart } from "../networks/wire.ts";
import type { PolicyPart } from "../policy/wire.ts";
import type { PortsPart } from "../portmapping/wire.ts";
import type { ServicesPart } from "../services/wire.ts";
import { meshPrefix, NodeMesh } from "./mod.ts";

export type IngressPart = ReturnType<typeof wireIngress>;

export function wireIngress(parts: Host & FirewallPart & PolicyPart & PortsPart & NetworksPart & ServicesPart) {
  const { config, isIpv6On, forwarding, hostBridges } = parts;
  const mesh = new NodeMesh({
    ...parts,
    relays: config.userlandProxy,
    forwardIpv6: async (signal) => isIpv6On() && (await forwarding.ensureIpv6(signal)),
    linksChanged: parts.bridgesChanged,
  });
  hostBridges.add({ names: () => mesh.links, subnets: () => [meshPrefix] });
  return { mesh };
}
