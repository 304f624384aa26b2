// A site is two hosts in their places, with the addresses that their user gives.

import { seededRandom, shuffled } from "../../src/lib/base/random.ts";
import type { Search } from "../../src/lib/base/testing-search.ts";
import { allPairs, type Row } from "../connectivity/pairwise.ts";
import { lines } from "./lines.ts";
import type { PlaceName, Wiring } from "./places.ts";

/** The flags of `docker swarm init` and `join`. */
export const flags = {
  advertised: ({ outer }) => ["--advertise-addr", outer],
  "all addresses": ({ outer, inner }) => [
    ...["--advertise-addr", outer, "--data-path-addr", outer],
    ...["--listen-addr", inner.includes(":") ? `[${inner}]:2377` : `${inner}:2377`],
  ],
  "no flag": () => [],
  mistyped: () => ["--advertise-addr", "203.0.99.2"],
} as const satisfies Readonly<Record<string, (wiring: Wiring) => readonly string[]>>;

export interface SiteHost {
  readonly place: PlaceName;
  readonly flags: keyof typeof flags;
}

export interface Site {
  readonly manager: SiteHost;
  readonly worker: SiteHost;
  readonly line?: (typeof lines)[number];
  /** Whether the swarm keeps the tunnels with which Weft begins it. */
  readonly hasTunnels?: boolean;
  /** The doctor must say this where no overlay can work. */
  readonly cause?: { readonly code: string; readonly says: RegExp; readonly isCertain?: true };
}

export function nameOf({ manager, worker, line = "fast" }: Site): string {
  const hosts = [manager, worker].map(({ place, flags }) => `${place} (${flags})`).join(" + ");
  return line === "fast" ? hosts : `${hosts}, ${line}`;
}

const reachable = ["one-to-one NAT", "hypervisor", "forwarded ports", "public"] as const;

const factors = {
  manager: ["one-to-one NAT", "public"],
  worker: reachable,
  flags: ["advertised", "all addresses"],
  line: lines,
} as const;

/** Each value occurs in these. The first is the case of two clouds. */
const sample: readonly Row<typeof factors>[] = [
  { manager: "one-to-one NAT", worker: "one-to-one NAT", flags: "advertised", line: "fast" },
  { manager: "public", worker: "hypervisor", flags: "advertised", line: "backups" },
  { manager: "one-to-one NAT", worker: "forwarded ports", flags: "all addresses", line: "satellite" },
  { manager: "public", worker: "public", flags: "all addresses", line: "fast" },
];

function siteOf({ manager, worker, flags, line }: Row<typeof factors>): Site {
  return { manager: { place: manager, flags }, worker: { place: worker, flags }, line };
}

/** Some of the sites that the fixed ones lack for every two values to occur together. */
export function furtherSites({ seed, count }: Search): readonly Site[] {
  return shuffled(allPairs(factors, sample), seededRandom(seed)).slice(0, count).map(siteOf);
}

const working = sample.map(siteOf);

const ipv6 = { place: "IPv6 only", flags: "all addresses" } as const;
const publicHost = { place: "public", flags: "advertised" } as const;

export const fixedSites: readonly Site[] = [
  ...working,
  ...working.slice(0, 2).map((site) => ({ ...site, hasTunnels: true })),
  { manager: ipv6, worker: ipv6 },
  {
    manager: publicHost,
    worker: { place: "one-to-one NAT", flags: "no flag" },
    cause: {
      code: "WEFT211",
      isCertain: true,
      says: /host2 is behind NAT.*--advertise-addr 203\.0\.2\.2.*weft underlay enable/s,
    },
  },
  {
    manager: { place: "one-to-one NAT", flags: "advertised" },
    worker: { place: "home router", flags: "no flag" },
    cause: { code: "WEFT211", isCertain: true, says: /host2 is behind NAT.*weft underlay enable/s },
  },
  {
    manager: publicHost,
    worker: { place: "home router", flags: "advertised" },
    cause: { code: "WEFT204", says: /host2 is behind NAT.*weft underlay enable/s },
  },
  {
    manager: { place: "one-to-one NAT", flags: "no flag" },
    worker: publicHost,
    cause: { code: "WEFT211", isCertain: true, says: /host1 is behind NAT.*--advertise-addr 203\.0\.1\.2/s },
  },
  {
    manager: publicHost,
    worker: { place: "public", flags: "mistyped" },
    cause: { code: "WEFT205", isCertain: true, says: /host2 advertises 203\.0\.99\.2.*--advertise-addr 203\.0\.2\.2/s },
  },
];
