import { type Claim, type Claims, tags } from "../claims.ts";
import type { KernelObject, Link, Netns } from "../model.ts";
import { nsKey, objectKey } from "../model.ts";
import { type LinkRecord, unitOf } from "../netlink/link.ts";
import { mainTable } from "../netlink/route.ts";
import type { PolicyRecord } from "../netlink/xfrm-policy.ts";
import { linkKey } from "../plan.ts";
import type { DriftEvent } from "./events.ts";

/** The facts that decide whether a change concerns us. */
export interface Ours {
  readonly claims: Pick<Claims, "withKey" | "tagged" | "of" | "units">;
  /** Whether a netlink port is one of this process's nftables sockets. */
  isOwnPort(port: number): boolean;
  /** Whether a netlink port is the one of this process's socket for security associations in that namespace. */
  isOwnSecurityPort(ns: Netns, port: number): boolean;
  /** Whether a bridge with this index has another name than the given one; undefined if not known. */
  isOtherLink(ns: Netns, index: number, name: string): boolean | undefined;
}

/**
 * The claims that a batch of events makes doubtful. Pure. Only a link's last state in the batch counts: a link that
 * we create starts down and without a bridge.
 */
export function claimsToVerify(events: readonly DriftEvent[], ours: Ours): ReadonlySet<Claim> {
  const doubted = new Set<Claim>();
  const doubt = (claims: Iterable<Claim>) => {
    for (const claim of claims) if (!claim.leaving) doubted.add(claim);
  };
  const lastOfLink = new Map<string, LinkRecord>();
  for (const event of events) {
    if (event.kind === "lost") {
      for (const unit of ours.claims.units()) doubt([...ours.claims.of(unit).values()].filter(lostWith(event.of)));
      continue;
    }
    if (isLeftToItsUsers(event, ours)) continue;
    switch (event.kind) {
      case "link": {
        const key = linkKey(event.ns, event.record.name);
        if (event.change === "other") lastOfLink.set(key, event.record);
        else {
          const links = [...ours.claims.tagged(tags.link(key))].filter((claim) => !claim.leaving);
          doubt(links);
          // Changes of a foreign link do not affect ours.
          if (links.length > 0) doubt(ours.claims.tagged(tags.on(key)));
          if (event.change === "gone") lastOfLink.delete(key);
        }
        break;
      }
      case "address-gone": {
        const { address, prefix } = event.address;
        for (const claim of ours.claims.tagged(tags.address(event.ns, `${address}/${prefix}`))) {
          doubt([claim]);
          if (claim.leaving || claim.object.kind !== "address") continue;
          // The address's routes and the secondary addresses of its subnet disappear without an event. If IPv6 was
          // switched off, so do all addresses of the link.
          const on = [...ours.claims.tagged(tags.on(linkKey(event.ns, claim.object.link)))];
          doubt(on.filter(({ object: { kind } }) => kind === "address" || kind === "route" || kind === "sysctl"));
        }
        break;
      }
      case "route-gone": {
        const { destination, table } = event.route;
        const text = `${destination.address}/${destination.prefix}`;
        doubt(ours.claims.tagged(tags.route(event.ns, table, text)));
        // The missing route may also be one that the kernel added with an address.
        if (table === mainTable) doubt(ours.claims.tagged(tags.subnet(event.ns, text)));
        break;
      }
      // Adding something removes nothing.
      case "route-new":
        break;
      case "rule-gone":
        doubt(ours.claims.withKey(objectKey({ kind: "rule", ns: event.ns, rule: event.rule })));
        break;
      case "peer-gone":
        doubt(ours.claims.tagged(tags.peer(event.ns, event.address)));
        break;
      case "forwarding":
        for (const key of forwardingKeys[event.family]) {
          const claims = [...ours.claims.withKey(objectKey({ kind: "sysctl", ns: event.ns, key, value: "" }))];
          doubt(claims.filter(({ object }) => object.kind === "sysctl" && (object.value !== "0") !== event.isOn));
        }
        break;
      case "table": {
        if (event.port === 0 || ours.isOwnPort(event.port)) break;
        const table = { family: event.family, name: event.name, body: "" };
        doubt(ours.claims.withKey(objectKey({ kind: "nft-table", ns: event.ns, table })));
        break;
      }
      case "security-state":
        if (!ours.isOwnSecurityPort(event.ns, event.port)) {
          doubt(ours.claims.tagged(tags.securityState(event.ns, event.state)));
        }
        break;
      case "security-policy":
        if (!ours.isOwnSecurityPort(event.ns, event.port)) {
          const { now } = event;
          const claims = [...ours.claims.tagged(tags.securityPolicy(event.ns, event.policy))];
          doubt(claims.filter(({ object }) => now === undefined || !isPolicy(object, now)));
        }
        break;
      case "sysctl":
        doubt(ours.claims.withKey(objectKey({ kind: "sysctl", ns: "host", key: event.key, value: "" })));
        break;
      case "netns":
        doubt(ours.claims.withKey(objectKey({ kind: "netns", path: event.path })));
        break;
    }
  }
  for (const event of events) {
    if (event.kind !== "link") continue;
    const key = linkKey(event.ns, event.record.name);
    const record = lastOfLink.get(key);
    if (record === undefined) continue;
    lastOfLink.delete(key);
    const claims = [...ours.claims.tagged(tags.link(key))];
    doubt(claims.filter((claim) => claim.object.kind === "link" && differs(claim.object, event.ns, record, ours)));
    // A link has our mark but an unknown name, so somebody has renamed it.
    const unit = claims.length === 0 ? unitOf(record) : undefined;
    if (unit !== undefined) doubt([...ours.claims.of(unit).values()].filter(({ object }) => object.kind === "link"));
  }
  return doubted;
}

const forwardingKeys = {
  4: ["net.ipv4.ip_forward", "net.ipv4.conf.all.forwarding"],
  6: ["net.ipv6.conf.all.forwarding"],
} as const;

/**
 * Whether the change is left alone: processes that control the inside of a namespace may change it on purpose. Our
 * tables are restored all the same, because firewall scripts begin with `flush ruleset` and do not mean them.
 */
function isLeftToItsUsers(event: Exclude<DriftEvent, { kind: "lost" }>, { claims }: Ours): boolean {
  if (event.kind === "sysctl" || event.kind === "netns" || event.kind === "table" || event.ns === "host") return false;
  for (const { object } of claims.withKey(objectKey({ kind: "netns", path: event.ns.path }))) {
    if (object.kind === "netns" && object.yields === true) return true;
  }
  return false;
}

function differs(
  object: { readonly ns: Netns; readonly link: Link },
  ns: Netns,
  record: LinkRecord,
  ours: Ours,
): boolean {
  const { link } = object;
  if (!record.up) return true;
  if (link.type === "loopback") return false;
  if (link.mtuBytes !== undefined && record.mtuBytes !== link.mtuBytes) return true;
  // This is the other end of a pair. Its name and namespace are the peer's.
  const isPeer = link.type === "veth" && (nsKey(object.ns) !== nsKey(ns) || link.name !== record.name);
  if (isPeer) return record.mac !== link.peer.mac;
  if (!("master" in link) || link.master === undefined) return false;
  return record.master === undefined || ours.isOtherLink(ns, record.master, link.master) === true;
}

/** Whether the policy in the kernel is the wanted one, whoever made it. */
function isPolicy(object: KernelObject, now: PolicyRecord): boolean {
  if (object.kind !== "xfrm-policy" || !now.isPlain) return false;
  const { mark, spi, reqid } = object.policy;
  // A policy with another mark exists beside ours.
  return now.mark?.value !== mark || (now.spi === spi && now.reqid === reqid);
}

function lostWith(of: Extract<DriftEvent, { kind: "lost" }>["of"]): (claim: Claim) => boolean {
  return ({ object: { kind } }) => {
    switch (kind) {
      case "neighbour":
      case "fdb":
        return of === "peers";
      case "xfrm-state":
      case "xfrm-policy":
        return of === "security";
      case "nft-table":
        return of === "nftables";
      // A table's elements are restored with it.
      case "nft-element":
      case "nft-elements":
        return false;
      default:
        return of === "route";
    }
  };
}
