import { openFileLimit } from "../../../lib/base/open-files.ts";
import type { FirewallPart } from "../firewall/wire.ts";
import type { Host } from "../model/host.ts";
import { ephemeralPorts } from "./ephemeral-ports.ts";
import { type HostListeners, systemListeners } from "./host-listeners.ts";
import { HostPorts } from "./host-ports.ts";
import { MovedAddresses } from "./moved-addresses.ts";
import { ReplyRouting } from "./reply-routing.ts";

export interface PortsPartOptions {
  /** The listeners of the host's programs. Tests with a fake kernel give their own. */
  readonly listeners?: HostListeners;
}

export type PortsPart = ReturnType<typeof wirePorts>;

export function wirePorts(parts: Host & PortsPartOptions & FirewallPart) {
  const { forwardRules, admittedReturns, hostBridges, listeners = systemListeners } = parts;
  const hostPorts = new HostPorts({ ...parts, listeners, ephemeral: ephemeralPorts(), maxOpenFiles: openFileLimit() });
  const replyRouting = new ReplyRouting({ ...parts, subnets: hostBridges.subnets, bridges: hostBridges.names });
  const movedAddresses = new MovedAddresses({ ...parts, subnets: hostBridges.subnets });
  const bridgesChanged = async (signal: AbortSignal) => {
    await forwardRules.bridgesChanged(signal);
    await replyRouting.update();
    await admittedReturns.update();
  };
  return { hostPorts, replyRouting, movedAddresses, bridgesChanged };
}
