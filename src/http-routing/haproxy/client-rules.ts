import { formatCidr, type IpFamily, tryParseCidr, tryParseIp } from "../../base/ip.ts";
import { privateRanges, relaySources, specialRanges } from "../../network/mod.ts";
import type { Backend } from "../table.ts";

/** HAProxy reads at most 64 words in a line. */
const rangesPerLine = 50;

/** The rule of a frontend by which `src` becomes the address of a relayed IPv6 client. */
export const relayedClientRule = `tcp-request connection expect-proxy layer4 if { src ${formatCidr(relaySources)} }`;

/**
 * The lines of a backend that refuse clients which its services do not allow. Each family has its own, because HAProxy
 * finds IPv4 addresses in ranges like `::/64`, and 6to4 addresses in IPv4 ranges. Pure.
 */
export function clientRules({ clients, options }: Backend): readonly string[] {
  if (clients === undefined) return [];
  const refuse = options.passesTls === true ? "tcp-request content reject" : "http-request deny deny_status 403";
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
      ...acl(host, family, clients.hosts),
      ...acl(hidden, family, clients.hidden),
      ...acl(internal, family, privateRanges.map(formatCidr)),
      ...acl(special, family, specialRanges.map(formatCidr)),
      ...clients.lists.flatMap((peers, index) => {
        const listed = `listed${family}_${index}`;
        const ranges = peers.filter((peer) => (tryParseCidr(peer) ?? tryParseIp(peer)) !== undefined);
        const allowed = [
          `${listed} !${hidden}`,
          `${listed} ${host}`,
          ...peers.flatMap((peer) => conditions.get(peer) ?? []),
        ];
        const isOtherFamily = family === 4 ? "ipv6" : "!ipv6";
        return [...acl(listed, family, ranges), `${refuse} unless ${[isOtherFamily, ...allowed].join(" || ")}`];
      }),
    ];
  };
  return ["acl ipv6 src -m sub :", ...ofFamily(4), ...ofFamily(6)];
}

function acl(name: string, family: IpFamily, all: readonly string[]): readonly string[] {
  const ranges = all.filter((range) => range.includes(":") === (family === 6));
  if (ranges.length === 0) return [`acl ${name} always_false`];
  return Array.from({ length: Math.ceil(ranges.length / rangesPerLine) }, (_, line) =>
    ["acl", name, "src", ...ranges.slice(line * rangesPerLine, (line + 1) * rangesPerLine)].join(" "),
  );
}
