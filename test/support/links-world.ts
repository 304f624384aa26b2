// Invented measurements of links, for the dashboard.

import { diagnoseLinks } from "../../src/features/doctor/links/diagnose.ts";
import type { LinkFigures } from "../../src/features/doctor/links/figures.ts";
import { type IpAddress, parseIp } from "../../src/lib/base/ip.ts";
import type { DockerWorld } from "./docker-api.ts";

/**
 * Links are named by the numbers of their hosts, such as `{ "1-2": 0 }`. Other links work.
 * @param largest the largest packet.
 * @param loss the share of probes that were lost in the last 20 minutes.
 */
export function withLinks(
  world: DockerWorld,
  largest: Readonly<Record<string, number>> = {},
  loss: Readonly<Record<string, number>> = {},
): DockerWorld {
  const limits = new Map(Object.entries(largest));
  const lossRatios = new Map(Object.entries(loss));
  const hosts = world.nodes.map(({ ID, Description, Status }, at) => ({
    id: ID,
    name: Description?.Hostname ?? "",
    address: parseIp(Status?.Addr ?? ""),
    number: at + 1,
  }));
  const measuredHosts = hosts.map((own) => {
    const others = hosts.filter((other) => other !== own);
    const links = others.map(({ address, number }) => ({
      host: address,
      largestBytes: limits.get(`${own.number}-${number}`) ?? 1450,
      roundTripMs: 0.2 + ((own.number + number) % 7) / 10,
      sentBytesPerSecond: 3 ** ((own.number * number) % 15),
      isDirect: false,
      hasIpsec: false,
    }));
    const figures = others.map(({ address, number }) => {
      const name = `${own.number}-${number}`;
      const silence = limits.get(name) === 0 ? { forMs: 60_000, probes: 90, isHostAnswering: true } : undefined;
      return { ...figuresOf(address, lossRatios.get(name) ?? 0), silence };
    });
    const measured = {
      dataPath: own.address,
      dataPort: 4789,
      mtuBytes: 1450,
      isIngressEncrypted: false,
      links,
      withoutGossip: [],
      sampling: { runningMs: 3_600_000, figures, macs: [], withoutGossipUdp: [] },
      addressing: { isOutside: false, addresses: [own.address] },
    };
    return { ...own, advertised: own.address, isDown: false, unchecked: null, measured };
  });
  return { ...world, links: diagnoseLinks(measuredHosts, new Date()) };
}

function figuresOf(host: IpAddress, lossRatio: number): LinkFigures {
  const count = { sent: 300, lost: Math.round(300 * lossRatio) };
  const rounds = { rounds: 30, lossyRounds: 0, delayedRounds: 0, slowRounds: 0 };
  const clean = { host, small: count, large: count, tcp: count, ...rounds };
  if (lossRatio === 0) return { ...clean, history: [] };

  const history = Array.from({ length: 60 }, (_, minutesAgo) => ({
    minutesAgo,
    sent: count.sent,
    lost: minutesAgo < 20 ? count.lost + (minutesAgo % 5) - 2 : 0,
    roundTripMs: 0.4 + (minutesAgo % 3) / 20,
  }));
  return { ...clean, lossyRounds: 20, trouble: { ...count, forMs: 20 * 60_000 }, history };
}
