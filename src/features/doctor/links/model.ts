import * as z from "zod";
import { ipField } from "../../../lib/wire/json/fields.ts";
import type { Finding } from "../model.ts";
import { type Count, figuresSchema, macsSchema, uplinkSchema } from "./figures.ts";

/** The number of links grows with the square of this. */
export const maxHosts = 100;

export const maxAddresses = 32;

const text = z.string().transform((whole) => whole.slice(0, 300));
const amount = z.number().nonnegative();

const readingSchema = z.object({
  host: ipField,
  largestBytes: amount,
  roundTripMs: amount.optional(),
  pathMtuBytes: amount.optional(),
  sentBytesPerSecond: amount,
  tunnel: z.enum(["direct", "relayed", "tcp", "none"]).optional(),
  relay: text.optional(),
  isDirect: z.boolean(),
  hasIpsec: z.boolean(),
  ipsecProblem: text.optional(),
});
export type LinkReading = z.infer<typeof readingSchema>;

const samplingSchema = z.object({
  runningMs: amount,
  figures: z.array(figuresSchema).max(maxHosts),
  macs: macsSchema,
  uplink: uplinkSchema.optional(),
  withoutGossipUdp: z.array(text).max(maxHosts),
});

const addressingSchema = z.object({
  isOutside: z.boolean(),
  addresses: z.array(ipField).max(maxAddresses),
  session: z.object({ from: ipField, seenAs: ipField, to: ipField, onlyManager: ipField.optional() }).optional(),
});

/** The measurements of one node. node_doctor.proto explains the fields. */
export const hostLinksSchema = z.object({
  dataPath: ipField,
  dataPort: z.number(),
  mtuBytes: z.number(),
  isIngressEncrypted: z.boolean(),
  links: z.array(readingSchema).max(maxHosts),
  withoutGossip: z.array(text).max(maxHosts),
  sampling: samplingSchema,
  addressing: addressingSchema,
});
export type HostLinks = z.infer<typeof hostLinksSchema>;

export interface MeasuredHost extends LinkHost {
  readonly advertised: string;
  readonly isDown: boolean;
  /** Set if it has just joined or returned, so that other hosts may not know it yet. */
  readonly isNew?: boolean;
  /** Set if it shares a cluster store with this host. Nobody can request its measurements. */
  readonly isOfStore?: boolean;
  readonly measured?: HostLinks;
}

/** The response of `GET /weft/links`, whose contract explains the fields. */
export interface LinksReport {
  readonly hosts: readonly LinkHost[];
  readonly links: readonly HostLink[];
  readonly findings: readonly Finding[];
}

export interface LinkHost {
  readonly id: string;
  readonly name: string;
  readonly address: string;
  readonly unchecked: string | null;
}

export interface HostLink {
  readonly from: string;
  readonly to: string;
  readonly state: "ok" | "partly-checked" | "lossy" | "slow" | "small-mtu" | "broken" | "unchecked";
  readonly paths: readonly ("vxlan" | "direct" | "ipsec" | "wireguard" | "wireguard-tcp" | "relay")[];
  readonly relay: string | null;
  readonly encryption: "all" | "some" | "none" | null;
  readonly roundTripMs: number | null;
  readonly mtuBytes: number | null;
  readonly bytesPerSecond: number | null;
  readonly lossPercent: number | null;
  readonly probes: Readonly<Record<"small" | "large" | "tcp", Count>> | null;
  readonly since: string | null;
  readonly history: readonly (Count & { readonly time: string; readonly roundTripMs: number | null })[];
  readonly notes: readonly string[];
  readonly finding: number | null;
}
