// Decides which nodes accept overlay packets only on the interface with their address in the swarm. Pure.
import { packageVersion } from "../base/installation.ts";
import { readLabel } from "../base/labels/read.ts";
import { linkTowards } from "./addresses.ts";
import type { Member, SwarmNode } from "./model.ts";
import { compareVersions } from "./refusals.ts";

export const dataPathOnlyLabel = "weft.data-path-only";

/** A new node gets the label if all present ones have it, and if that interface leads to all others. */
export function isDataPathOnly(member: Member, members: readonly Member[]): boolean {
  const { host, node, address } = member;
  if (node !== undefined) return hasLabel(node);
  // Packages that are older than this program may not know the label.
  if (host === undefined || compareVersions(host.package.version, packageVersion()) < 0) return false;
  const link = host.addresses.find((one) => one.address === address)?.link;
  const fits = (other: Member) =>
    (other.node === undefined || hasLabel(other.node)) &&
    other.address !== undefined &&
    linkTowards(host, other.address, 0) === link;
  return link !== undefined && members.every((other) => other === member || fits(other));
}

function hasLabel({ Spec }: SwarmNode): boolean {
  return readLabel(Spec.Labels, dataPathOnlyLabel) === true;
}
