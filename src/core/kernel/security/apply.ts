import { unless } from "../../../lib/base/missing.ts";
import { isFeatureDisabled } from "../disabled-features.ts";
import { errno } from "../ffi/errno.ts";
import { isExists, isNotFound, KernelError } from "../kernel.ts";
import { type KernelObject, objectKey } from "../model.ts";
import type { NetlinkSocket } from "../netlink/socket.ts";
import { deletePolicy, putPolicy } from "../netlink/xfrm-policy.ts";
import { decodeState, deleteState, getState, isSameState, newState, type StateRecord } from "../netlink/xfrm-state.ts";
import type { Namespaces } from "../netns/namespaces.ts";
import { type Appliers, describeStep, type StepContext, type StepOf } from "../ops.ts";

/** How often to try, because a packet without a state can make the kernel create a temporary one at that moment. */
const maxAttempts = 5;

/** Applies steps for security associations and policies. */
export function securityAppliers(
  namespaces: Namespaces,
): Pick<Appliers, "xfrm-state.ensure" | "xfrm-state.remove" | "xfrm-policy.ensure" | "xfrm-policy.remove"> {
  return {
    "xfrm-state.ensure": (step, context) => {
      if (isFeatureDisabled("esp")) throw new KernelError(describeStep(step), errno.EPROTONOSUPPORT, "there is no ESP");
      ensureState(namespaces.get(step.object.ns).xfrm(), step, context);
      return undefined;
    },
    "xfrm-state.remove": (step) => {
      ifThere(() => removeState(namespaces.get(step.object.ns).xfrm(), step));
      return undefined;
    },
    // The policy is always written, because the kernel replaces the old one atomically.
    "xfrm-policy.ensure": (step) => {
      const { ns, policy } = step.object;
      namespaces.get(ns).xfrm().request(describeStep(step), putPolicy(policy));
      return undefined;
    },
    "xfrm-policy.remove": (step) => {
      const { ns, policy } = step.object;
      ifThere(() => namespaces.get(ns).xfrm().request(describeStep(step), deletePolicy(policy)));
      return undefined;
    },
  };
}

/**
 * The kernel cannot change the key of a state (XFRM_MSG_UPDSA changes everything else). So the old one is deleted and
 * ours added 20 µs later. A packet in between finds a policy without a state and is dropped, never sent in clear.
 */
function ensureState(
  socket: NetlinkSocket,
  step: StepOf<"xfrm-state.ensure">,
  { isClaimed }: Pick<StepContext, "isClaimed">,
): void {
  const { state } = step.object;
  const name = describeStep(step);
  for (let attempt = 1; ; attempt++) {
    try {
      socket.request(name, newState(state));
      return;
    } catch (error) {
      if (!isExists(error) || attempt === maxAttempts) throw error;
    }
    const found = stateInPlace(socket, step);
    if (found === undefined) continue;
    if (isSameState(found, state)) return;
    if (found.reqid !== state.reqid) {
      const detail = `another program has a security association to ${state.destination} with this SPI (reqid ${found.reqid}, from ${found.source})`;
      throw new KernelError(name, errno.EEXIST, detail);
    }
    // This is unlikely (1 in 4 thousand million), and the next key has another number.
    const others: KernelObject = { ...step.object, state: { ...state, source: found.source } };
    if (found.source !== state.source && isClaimed(objectKey(others))) {
      const detail = `the security association from ${found.source} has the same SPI until keys are rotated`;
      throw new KernelError(name, errno.EEXIST, detail);
    }
    unless(isNotFound, () => socket.request(name, deleteState(state)));
  }
}

/** The kernel finds a state by destination and SPI. An existing one may belong to somebody else and prevent ours. */
function removeState(socket: NetlinkSocket, step: StepOf<"xfrm-state.remove">): void {
  const { state } = step.object;
  const found = stateInPlace(socket, step);
  if (found?.reqid !== state.reqid || found.source !== state.source) return;
  socket.request(describeStep(step), deleteState(state));
}

function stateInPlace(
  socket: NetlinkSocket,
  step: StepOf<"xfrm-state.ensure" | "xfrm-state.remove">,
): StateRecord | undefined {
  return unless(isNotFound, () => decodeState(socket.get(describeStep(step), getState(step.object.state))));
}

/** Runs a removal. Without the namespace, or without xfrm in the kernel, there is nothing to remove. */
function ifThere(remove: () => void): void {
  try {
    remove();
  } catch (error) {
    if (!isNotFound(error) && !isWithoutXfrm(error)) throw error;
  }
}

/** Whether the kernel has no xfrm (EPROTONOSUPPORT): it has no such netlink protocol and found no module for it. */
export function isWithoutXfrm(error: unknown): boolean {
  return error instanceof KernelError && error.errno === errno.EPROTONOSUPPORT;
}
