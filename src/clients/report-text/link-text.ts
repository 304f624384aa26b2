import type { HostLink } from "../../server/api/mod.ts";
import { rate } from "./format.ts";

const states = {
  ok: "ok",
  "partly-checked": "partly checked",
  lossy: "lossy",
  slow: "slow",
  "small-mtu": "MTU too small",
  broken: "broken",
  unchecked: "not checked",
} as const;
const encryptions = { all: "encrypted", some: "partly encrypted", none: "not encrypted" } as const;

/** A link in the words of the map and of `weft doctor --links`. Unknown values are empty. Pure. */
export function linkText(link: HostLink) {
  const paths = {
    vxlan: "VXLAN",
    direct: "direct",
    ipsec: "IPsec",
    wireguard: "WireGuard",
    "wireguard-tcp": "WireGuard over TCP",
    relay: `relayed by ${link.relay}`,
  };
  return {
    state: states[link.state],
    path: link.paths.map((path) => paths[path]).join(" + "),
    encryption: link.encryption === null ? "" : encryptions[link.encryption],
    roundTrip: link.roundTripMs === null ? "" : `${link.roundTripMs} ms`,
    mtu: String(link.mtuBytes ?? ""),
    traffic: link.bytesPerSecond === null ? "" : rate(link.bytesPerSecond),
    loss: link.lossPercent === null ? "" : `${link.lossPercent} %`,
  };
}

/** Minutes count alike, although a lossy one has more probes. Empty without a history. Pure. */
export function lastHourLoss({ history }: Pick<HostLink, "history">): string {
  if (history.length === 0) return "";
  const meanRatio = history.reduce((sum, { sent, lost }) => sum + lost / sent, 0) / history.length;
  return `${Number((100 * meanRatio).toPrecision(2))} %`;
}

/** All known values of a link as a text that only wraps between them. Pure. */
export function linkSummary(link: HostLink): string {
  const { path, encryption, roundTrip, mtu, traffic, loss } = linkText(link);
  const lost = link.state === "lossy" ? `${loss} lost` : "";
  const size = mtu === "" ? "" : `MTU ${mtu}`;
  return [lost, path, encryption, roundTrip, size, traffic]
    .filter((part) => part !== "")
    .map((part) => part.replaceAll(" ", "\u00a0"))
    .join(" · ");
}
