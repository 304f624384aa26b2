import { isIP } from "node:net";
import { getOwn } from "../../../lib/base/records.ts";
import { shownUrl } from "../../../lib/base/shown-url.ts";
import type { Callee } from "../middlewares.ts";
import { type ServiceFacts, stackOf } from "./target.ts";
import { LabelError, parseHost, parseTarget } from "./values.ts";

/** A service that another one's middleware may call. */
export interface Peer {
  readonly id: string;
  readonly name: string;
  readonly facts: ServiceFacts;
}

/** The other services of the swarm. */
export interface Peers {
  /** The services that have this name or alias, once for each network on which they have it. */
  readonly named: (name: string) => readonly (Peer & { readonly network: string })[];
  /** The services whose labels define a service of Traefik with this name. */
  readonly defining: (name: string) => readonly Peer[];
  /** Notes that the routes depend on a name from `traefikLinks`. */
  readonly consume: (name: string) => void;
}

export const noPeers: Peers = { named: () => [], defining: () => [], consume: () => {} };

/** The service whose middleware calls. */
export interface Caller {
  readonly peers: Peers;
  readonly facts: ServiceFacts;
}

export interface CalledAddress {
  readonly callee: Callee;
  /** `http://auth:9091`. */
  readonly origin: string;
  /** The path and query, as they were written. */
  readonly path: string;
}

/**
 * Parses an address such as `http://auth:9091/verify`. A name without a dot is a service of the swarm. The proxies are
 * on many networks, where DNS might give them another stack's service of the same alias, so it is looked up here.
 */
export function parseCalled(
  label: string,
  text: string,
  caller: Caller & { readonly isVerified?: boolean },
): CalledAddress {
  const [, origin = "", path = ""] = /^(https?:\/\/[^/?#@]+)([^#]*)$/i.exec(text.trim()) ?? [];
  const url = URL.parse(origin);
  if (url === null)
    throw new LabelError(label, `${JSON.stringify(shownUrl(text))} is not an address such as http://auth:9091/verify`);
  const isTls = url.protocol === "https:";
  const port = Number(url.port || (isTls ? 443 : 80));
  const address = url.hostname.replace(/^\[(.*)\]$/, "$1");
  const host = isIP(address) === 0 ? parseHost(label, address) : address;
  if (host.startsWith("*") || port === 0) throw new LabelError(label, `${JSON.stringify(origin)} is not one server`);
  const isVerified = isTls && caller.isVerified !== false;
  const peer = isVerified ? undefined : peerNamed(label, host.replace(/^tasks\./, ""), caller);
  if (peer === undefined && !/[.:]/.test(host)) {
    const reason = isVerified
      ? `the certificate of ${host} cannot be checked: use http`
      : `no service on an overlay network has the name or alias ${host}`;
    throw new LabelError(label, reason);
  }
  const server =
    peer === undefined
      ? { outside: { host, port, isVerified } }
      : { target: { serviceId: peer.id, network: peer.network, port } };
  return {
    callee: { ...server, ...(isTls && { protocol: "https" }) },
    origin: url.origin,
    path: parseTarget(label, path.startsWith("/") ? path : `/${path}`),
  };
}

/** A service of the caller's stack comes before others, and then one on the caller's networks. */
function peerNamed(
  label: string,
  name: string,
  { peers, facts }: Caller,
): (Peer & { readonly network: string }) | undefined {
  const named = peers.named(name);
  const inStack = (stack: string) => named.filter((peer) => stackOf(peer.facts.labels) === stack);
  const own = stackOf(facts.labels) === "" ? [] : inStack(stackOf(facts.labels));
  const bound = getOwn(facts.aliasStacks, name);
  const allowed = named.filter(
    (peer) => bound === undefined || stackOf(peer.facts.labels) === bound || peer.name.toLowerCase() === name,
  );
  const all = own.length > 0 ? own : allowed;
  // A name with a dot would otherwise be looked up in DNS.
  if (all.length === 0 && bound !== undefined && (named.length > 0 || name.includes("."))) {
    const former = bound === "" ? "a service" : `a service of the stack ${bound}`;
    throw new LabelError(label, `${name} was the alias of ${former}, which is gone: restore it, or use another name`);
  }
  const near = all.filter(({ network }) => facts.networks.some(({ id }) => id === network));
  const found = near.length > 0 ? near : all;
  const names = [...new Set(found.map((peer) => peer.name))];
  if (names.length > 1)
    throw new LabelError(label, `${name} is an alias of ${names.join(" and ")}: use the service's name`);
  return found[0];
}
