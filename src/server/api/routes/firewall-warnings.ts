// Warnings about published ports that a host's firewall closes.
import type { ContainerSpec } from "../../../core/engine/mod.ts";
import { type PlannedPort, plannedPortAt } from "../../../core/network/mod.ts";
import type { ApiModules } from "../modules.ts";

export function containerFirewallWarnings(
  { host }: ContainerSpec,
  { networks }: ApiModules,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const ports = host.publish.map(({ protocol, hostPortFirst: hostPort, hostAddress }): PlannedPort => {
    return hostAddress === undefined ? { protocol, hostPort } : plannedPortAt({ protocol, hostPort, hostAddress });
  });
  return networks.firewallWarnings(host.publishAll ? [...ports, { protocol: "tcp", hostPort: 0 }] : ports, signal);
}
