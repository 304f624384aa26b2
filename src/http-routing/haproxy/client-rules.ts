import { formatCidr, type IpFamily, tryParseCidr, tryParseIp } from "../../base/ip.ts";
import { type ClientSources, privateRanges, specialRanges } from "../../network/mod.ts";
import type { Backend } from "../table.ts";
import { clientSample } from "./forwarded.ts";
import { aclLines } from "./quote.ts";
import type { ProxySettings } from "./settings.ts";

/**
 * The lines of a backend that refuse clients which its services do not allow. Each family has its own, because HAProxy
 * finds IPv4 addresses in ranges like `::/64`, and 6to4 addresses in IPv4 ranges. Pure.
 */
export function clientRules({ clients, options }: Backend, settings: ProxySettings): readonly string[] {
  if (clients === undefined) return [];
  const refuse = options.passesTls === true ? "tcp-request content reject" : "http-request deny deny_status 403";
  const client = options.passesTls === true ? "src" : clientSample(settings);
  const isForwarded = client !== "src";
  const rangesIn = (peers: readonly string[]) =>
    peers.filter((peer) => (tryParseCidr(peer) ?? tryParseIp(peer)) !== undefined);
  // A list that has the address of a trusted proxy admits all of that proxy's clients.
  const ofProxies = (isForwarded ? clients.lists : []).flatMap((peers, index) =>
    listedClients(`proxy${index}`, {
      ranges: [...rangesIn(peers), ...(peers.includes("host") ? clients.hosts : [])],
      sources: clients,
    }),
  );
  const ofFamily = (family: IpFamily) => {
    const [host, hidden, internal, special] = [
      `host${family}`,
      `hidden${family}`,
      `private${family}`,
      `special${family}`,
    ];
    const outside = `!${host} !${hidden} !${special}`;
    const conditions = new Map([
      ["host", host],
      ["private", `${internal} ${outside}`],
      ["internet", `!${internal} ${outside}`],
    ]);
    return [
      ...acl(host, family, clients.hosts, client),
      ...acl(hidden, family, clients.hidden, client),
      ...acl(internal, family, privateRanges.map(formatCidr), client),
      ...acl(special, family, specialRanges.map(formatCidr), client),
      ...clients.lists.flatMap((peers, index) => {
        const listed = `listed${family}_${index}`;
        const allowed = [
          `${listed} !${hidden}`,
          `${listed} ${host}`,
          ...peers.flatMap((peer) => conditions.get(peer) ?? []),
          ...(isForwarded ? [`proxy${index}`] : []),
        ];
        const isOtherFamily = family === 4 ? "ipv6" : "!ipv6";
        return [
          ...acl(listed, family, rangesIn(peers), client),
          `${refuse} unless ${[isOtherFamily, ...allowed].join(" || ")}`,
        ];
      }),
    ];
  };
  return [`acl ipv6 ${client} -m sub :`, ...ofProxies, ...ofFamily(4), ...ofFamily(6)];
}

/**
 * The rules that define an ACL for clients in these ranges. As above, each family has its own ranges, and an address
 * that stands for hidden clients is in none. Pure.
 */
export function listedClients(
  name: string,
  list: { readonly ranges: readonly string[]; readonly sources: ClientSources; readonly address?: string },
): readonly string[] {
  const { ranges, sources, address = "src" } = list;
  const ofFamily = (family: IpFamily) => {
    const [listed, hidden, host] = [`${name}.listed${family}`, `${name}.hidden${family}`, `${name}.host${family}`];
    const isListed = `${family === 4 ? "!" : ""}{ ${address} -m sub : } ${listed}`;
    return [
      ...acl(listed, family, ranges, address),
      ...acl(hidden, family, sources.hidden, address),
      ...acl(host, family, sources.hosts, address),
      `http-request set-var(txn.listed.${name}) int(1) if ${isListed} !${hidden} || ${isListed} ${host}`,
    ];
  };
  return [...ofFamily(4), ...ofFamily(6), `acl ${name} var(txn.listed.${name}) -m found`];
}

function acl(name: string, family: IpFamily, all: readonly string[], address: string): readonly string[] {
  return aclLines(
    name,
    `${address} -m ip`,
    all.filter((range) => range.includes(":") === (family === 6)),
  );
}
