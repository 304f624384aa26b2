import { type IpAddress, tryParseIp } from "../../../lib/base/ip.ts";
import { addressGatewayPrefix } from "../labels/egress.ts";
import type { RemoteName } from "../model/swarm.ts";

export function passiveGatewayName(address: IpAddress): string {
  return `egress-standby:${address}`;
}

/** The address in the name of its active or passive gateway; undefined for other names. */
export function addressInGatewayName(name: string): IpAddress | undefined {
  return tryParseIp(/^egress(?:-standby)?:(.+)/.exec(name)?.[1] ?? "");
}

/** The value of `weft.egress` that a gateway's name stands for. */
export function describeGateway(name: string): string {
  return name.startsWith(addressGatewayPrefix) ? name.slice(addressGatewayPrefix.length) : `service:${name}`;
}

/** The name by which `TaskEndpoint.egress` means the endpoint. Aliases do not count, because anybody may choose them. */
export function gatewayNameOf({ name, serviceName }: RemoteName): string | undefined {
  if (serviceName !== "") return serviceName;
  return name.startsWith(addressGatewayPrefix) ? name : undefined;
}

/** Chooses a task's gateway among the records of its networks, which are in the order of their arrival. Pure. */
export function chooseGateway(
  records: readonly RemoteName[],
  { names, current }: { readonly names: readonly string[]; readonly current: IpAddress | undefined },
): RemoteName | undefined {
  for (const name of names) {
    const usable = records.filter((one) => gatewayNameOf(one) === name && one.phase === "active");
    if (usable.length === 0) continue;
    // The record of a lost node stays for a while after its floating address has moved.
    if (name.startsWith(addressGatewayPrefix)) return usable.at(-1);
    // A change ends the task's connections, so the current task of a service stays the gateway.
    const isLocal = ({ owner }: RemoteName) => owner === undefined;
    return usable.find(({ address }) => address === current) ?? usable.find(isLocal) ?? usable[0];
  }
  return undefined;
}
