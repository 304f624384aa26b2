import type { Network } from "../../model/model.ts";
import { parseIpvlanOptions } from "../ipvlan/options.ts";
import { parseMacvlanOptions } from "../macvlan/options.ts";

/** How machines outside see the containers of a macvlan or ipvlan network. */
export interface ParentAttachment {
  /** Whether they do not see them at all, because there is no parent. */
  readonly isClosed: boolean;
  /**
   * Whether the kernel routes between container and parent. There are no neighbours then; everything goes to the
   * device.
   */
  readonly isRouted: boolean;
  /** Whether containers have the parent's hardware address. */
  readonly sharesMac: boolean;
}

/**
 * Whether a router outside leads to other networks, as Docker expects if nobody names a gateway. No container may get
 * the router's address. Pure.
 */
export function hasRouter(network: Pick<Network, "spec">): boolean {
  const wire = parentAttachmentOf(network);
  return wire !== undefined && !wire.isClosed && !wire.isRouted && !network.spec.internal;
}

/** How the network is connected to the outside; undefined for networks of other drivers. Pure. */
export function parentAttachmentOf({ spec }: Pick<Network, "spec">): ParentAttachment | undefined {
  if (spec.driver === "macvlan") {
    const { parent, mode } = parseMacvlanOptions(spec.options);
    return { isClosed: parent === undefined, isRouted: false, sharesMac: mode === "passthru" };
  }
  if (spec.driver === "ipvlan") {
    const { parent, mode } = parseIpvlanOptions(spec.options);
    return { isClosed: parent === undefined, isRouted: mode !== "l2", sharesMac: true };
  }
  return undefined;
}
