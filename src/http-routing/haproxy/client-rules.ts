import { formatCidr, tryParseCidr, tryParseIp } from "../../base/ip.ts";
import { privateRanges, specialRanges } from "../../network/mod.ts";
import type { Backend } from "../table.ts";

/** HAProxy reads at most 64 words in a line. */
const rangesPerLine = 50;

const conditions = new Map([
  ["host", "host"],
  ["private", "private !host !special"],
  ["internet", "!private !host !special"],
]);

/** The lines of a backend that refuse clients which its services do not allow. Pure. */
export function clientRules({ clients, options }: Backend): readonly string[] {
  if (clients === undefined) return [];
  const refuse = options.passesTls === true ? "tcp-request content reject" : "http-request deny deny_status 403";
  return [
    ...acl("host", clients.hosts),
    ...acl("private", privateRanges.map(formatCidr)),
    ...acl("special", specialRanges.map(formatCidr)),
    ...clients.lists.flatMap((peers, index) => {
      const ranges = peers.filter((peer) => (tryParseCidr(peer) ?? tryParseIp(peer)) !== undefined);
      const allowed = [`listed${index}`, ...peers.flatMap((peer) => conditions.get(peer) ?? [])];
      return [...acl(`listed${index}`, ranges), `${refuse} unless ${allowed.join(" || ")}`];
    }),
  ];
}

/** The proxies listen over IPv4, and HAProxy would find such an address in an IPv6 range like `::/64`. */
function acl(name: string, all: readonly string[]): readonly string[] {
  const ranges = all.filter((range) => !range.includes(":"));
  if (ranges.length === 0) return [`acl ${name} always_false`];
  return Array.from({ length: Math.ceil(ranges.length / rangesPerLine) }, (_, line) =>
    ["acl", name, "src", ...ranges.slice(line * rangesPerLine, (line + 1) * rangesPerLine)].join(" "),
  );
}
