// A node goes on at another address, as after a restart of the daemon. Its tasks continue.
import type { IpAddress } from "../base/ip.ts";
import type { Administration } from "../manager/mod.ts";
import type { InitRequest } from "../swarm/swarm.ts";
import { refusal } from "../swarm/texts.ts";
import { atTunnel } from "./addresses.ts";
import { newAddresses } from "./advertised-addresses.ts";
import { checkReached } from "./check-advertised-address.ts";
import type { LocalMembership } from "./local-membership.ts";
import { parseNewAddresses } from "./requests.ts";

/**
 * Moves the swarm's manager to the addresses that a user gives. After a failure everything is as before. One record has
 * the addresses, so a crash leaves either the old or the new ones.
 * @returns the node's id.
 */
export async function moveManager(
  membership: LocalMembership,
  administration: Pick<Administration, "goOnAlone">,
  request: InitRequest,
  signal: AbortSignal,
): Promise<string> {
  const { joined: before, options } = membership;
  if (before?.role !== "manager") throw refusal("notManager");
  if (membership.own.isLocked) throw refusal("locked");
  const next = { ...before, addresses: parseNewAddresses(request, before, options) };
  await checkReached(next.addresses, before.addresses, options, signal);
  await administration.goOnAlone(signal);
  try {
    await membership.moveTo(next);
    await membership.goOn(next, signal);
  } catch (error) {
    await membership.moveTo(before);
    await membership.takeUp(before, membership.closed);
    throw error;
  }
  await membership.registered(signal);
  return before.nodeId;
}

/**
 * Called when the host may have other addresses: a node that has lost its own goes on at the new one.
 * @param hidden the tunnel address at which the managers want this worker.
 */
export async function followHost(membership: LocalMembership, hidden?: IpAddress): Promise<void> {
  const { options, underlay, closed } = membership;
  underlay.refresh();
  try {
    await membership.change(async () => {
      const member = membership.joined;
      const { node } = membership.runtime;
      if (member === undefined || node === undefined || closed.aborted) return;
      const found = await newAddresses(member, node, membership.own.store?.objects, options);
      const tunnel = member.role === "worker" ? (hidden ?? (found && underlay.refuge)) : undefined;
      const addresses = tunnel === undefined ? found : atTunnel(member.addresses, tunnel);
      if (addresses === undefined || tunnel === node.advertiseAddress) return;
      options.log.info("this node goes on at another address", { from: node.advertiseAddress });
      const next = { ...member, addresses };
      await membership.moveTo(next);
      await membership.takeUp(next, closed);
    });
  } catch (error) {
    options.log.error("cannot follow this host to its new address", { error });
  }
}
