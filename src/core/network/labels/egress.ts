// The service label `weft.egress`, and the names of the gateways that it means.

import { familyOf, type IpAddress, isSpecial, tryParseIp } from "../../../lib/base/ip.ts";
import type { Labels } from "../../../lib/base/labels/model.ts";
import { readLabel } from "../../../lib/base/labels/read.ts";
import { stackLabel } from "../../../lib/base/labels/stack.ts";

export type Egress =
  | { readonly kind: "address"; readonly address: IpAddress }
  /** The name in the service's own stack comes first. */
  | { readonly kind: "service"; readonly names: readonly string[] }
  | { readonly kind: "invalid" };

/** Containers and services cannot have a colon in their names, so none of them can pose as such a gateway. */
export const addressGatewayPrefix = "egress:";

export function egressOf(labels: Labels): Egress | undefined {
  const text = readLabel(labels, "weft.egress");
  if (text === undefined || text === "off") return undefined;

  const address = tryParseIp(text);
  if (address !== undefined && familyOf(address) === 4 && !isSpecial(address)) return { kind: "address", address };

  const name = /^service:([a-zA-Z0-9][\w.-]{0,62})$/.exec(text)?.[1];
  if (name === undefined) return { kind: "invalid" };

  const stack = labels[stackLabel];
  return { kind: "service", names: stack === undefined ? [name] : [`${stack}_${name}`, name] };
}

/** An invalid label, which only other managers accept, names no gateway. So nothing leaves. */
export function gatewayNamesOf(egress: Egress): readonly string[] {
  if (egress.kind === "address") return [addressGatewayName(egress.address)];
  return egress.kind === "service" ? egress.names : [];
}

/** The name of the gateway on the node that has the address. It is sent by gossip, so it never changes. */
export function addressGatewayName(address: IpAddress): string {
  return `${addressGatewayPrefix}${address}`;
}
