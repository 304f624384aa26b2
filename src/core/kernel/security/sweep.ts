import { unless } from "../../../lib/base/missing.ts";
import { isNotFound } from "../kernel.ts";
import { type KernelObject, type Netns, objectKey } from "../model.ts";
import type { MessageBuilder } from "../netlink/codec.ts";
import type { NetlinkSocket } from "../netlink/socket.ts";
import { decodePolicy, deletePolicyByIndex, dumpPolicies } from "../netlink/xfrm-policy.ts";
import { decodeState, deleteState, dumpStates } from "../netlink/xfrm-state.ts";
import type { Namespaces } from "../netns/namespaces.ts";
import type { Reconciler } from "../reconciler.ts";
import { isWithoutXfrm } from "./apply.ts";

/**
 * Removes unclaimed policies and states. Policies go first: a policy without a state is safer than a state without its
 * policy.
 */
export function sweepSecurity(
  { namespaces, units }: { readonly namespaces: Namespaces; readonly units: Pick<Reconciler, "isClaimed"> },
  ns: Netns,
  own: { readonly reqid: number; readonly mark: number },
): readonly KernelObject[] {
  const socket = openIfAble(namespaces, ns);
  if (socket === undefined) return [];
  const removed: KernelObject[] = [];
  const remove = (object: KernelObject, request: MessageBuilder) => {
    try {
      socket.request("sweep security associations", request);
      removed.push(object);
    } catch (error) {
      if (!isNotFound(error)) throw error;
    }
  };
  for (const message of socket.dump("list policies", dumpPolicies)) {
    const found = decodePolicy(message);
    if (found?.mark === undefined || found.mark.value !== own.mark) continue;
    const { source, destination, portHostOrder, reqid = 0, spi = 0 } = found;
    const policy = { source, destination, portHostOrder, mark: own.mark, reqid, spi };
    const object: KernelObject = { kind: "xfrm-policy", ns, policy };
    // A policy that only resembles a claimed one (other direction, wider selector) is not claimed.
    if (!found.isInPlace || !units.isClaimed(objectKey(object))) remove(object, deletePolicyByIndex(found));
  }
  for (const message of socket.dump("list security associations", dumpStates)) {
    const found = decodeState(message);
    if (found?.reqid !== own.reqid) continue;
    const { source, destination, spi, reqid, aeadKey } = found;
    const object: KernelObject = { kind: "xfrm-state", ns, state: { source, destination, spi, reqid, aeadKey } };
    if (!units.isClaimed(objectKey(object))) remove(object, deleteState(found));
  }
  return removed;
}

/** Opens the namespace's socket for xfrm; undefined if the kernel has no xfrm. */
export function openIfAble(namespaces: Namespaces, ns: Netns): NetlinkSocket | undefined {
  return unless(isWithoutXfrm, () => namespaces.get(ns).xfrm());
}
