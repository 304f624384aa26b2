import { unless } from "../../lib/base/missing.ts";
import { errno } from "./ffi/errno.ts";
import { type FrameMatch, isExists, isNotFound, KernelError, type LinkInfo, type Redirect } from "./kernel.ts";
import { allLinks } from "./links.ts";
import { isOurs } from "./netlink/link.ts";
import type { NetlinkSocket } from "./netlink/socket.ts";
import {
  decodeRedirect,
  decodeReturn,
  deleteRedirect,
  deleteReturn,
  dumpRedirects,
  dumpReturns,
  newIngressQdisc,
  newRedirect,
  newReturns,
  returnsPerLink,
} from "./netlink/tc.ts";

export function ensureRedirect(socket: NetlinkSocket, redirect: Redirect, matches: readonly FrameMatch[]): void {
  ensureQdisc(socket, redirect.from);
  socket.request("add a tc filter (modules cls_bpf and act_mirred)", newRedirect(redirect, matches));
}

function ensureQdisc(socket: NetlinkSocket, linkIndex: number): void {
  unless(isExists, () => socket.request("add the qdisc clsact (module sch_ingress)", newIngressQdisc(linkIndex)));
}

export function setReturns(socket: NetlinkSocket, from: number, links: readonly LinkInfo[]): void {
  ensureQdisc(socket, from);
  const found = socket.dump("list tc filters", () => dumpReturns(from)).flatMap((one) => decodeReturn(one) ?? []);
  const stale = Map.groupBy(found, ({ to }) => to);

  for (const link of links) {
    if (stale.get(link.index)?.length === returnsPerLink) stale.delete(link.index);
    else addReturns(socket, from, link);
  }
  for (const { handle } of [...stale.values()].flat()) socket.request("remove a tc filter", deleteReturn(from, handle));
}

export function addReturns(socket: NetlinkSocket, from: number, link: Pick<LinkInfo, "index" | "name">): void {
  for (const filter of newReturns(from, link)) {
    socket.request("add a tc filter (modules cls_u32 and act_mirred)", filter);
  }
}

/** The qdisc stays, because other programs may have filters in it. */
export function removeRedirect(socket: NetlinkSocket, redirect: Redirect): void {
  // Without a qdisc the kernel would answer EINVAL.
  if (!redirectsFrom(socket, redirect.from).some(({ to }) => to === redirect.to)) return;
  unless(isNotFound, () => socket.request("remove a tc filter", deleteRedirect(redirect)));
}

/**
 * Removes the redirects that have none of these links at either end. Another link may still be listed, because the kernel
 * removes those of a namespace some time after the namespace.
 */
export function sweepRedirects(socket: NetlinkSocket, claimedNames: ReadonlySet<string>): void {
  const links = allLinks(socket);
  const claimed = new Set(links.flatMap(({ name, index }) => (claimedNames.has(name) ? index : [])));
  const found = links.flatMap((link) =>
    isOurs(link) || claimed.has(link.index) ? [] : redirectsFrom(socket, link.index),
  );
  for (const redirect of found) if (!claimed.has(redirect.to)) removeRedirect(socket, redirect);
}

export function redirectsFrom(socket: NetlinkSocket, linkIndex: number): readonly Redirect[] {
  try {
    return socket.dump("list tc filters", () => dumpRedirects(linkIndex)).flatMap((one) => decodeRedirect(one) ?? []);
  } catch (error) {
    // The kernel has no traffic control.
    if (error instanceof KernelError && error.errno === errno.EOPNOTSUPP) return [];
    throw error;
  }
}
