import * as z from "zod";
import { parseJsonObject } from "../../../lib/base/json.ts";
import { messageOf } from "../../../lib/wire/json/fields.ts";

/** The administrator's settings for a set of proxies. They are kept in a label of the containers. */
export interface ProxySettings {
  /** The name of this set of proxies; empty for the first one. */
  readonly cluster: string;
  /** The ports at which every node answers. */
  readonly httpPort: number;
  readonly httpsPort: number;
  readonly log: "errors" | "all";
  /** Subnets of other proxies in front of these, whose X-Forwarded-For is believed. `host` stands for nodes and containers. */
  readonly trusted: readonly string[];
  /** IPv4 subnets of load balancers whose connections begin with a header of the PROXY protocol. */
  readonly proxyProtocol?: readonly string[];
  /** The size up to which the headers of a request or response pass; undefined: `defaultHeaderKb`. */
  readonly maxHeaderKb?: number;
  /** Whether clients may use HTTP/2; undefined: they may. */
  readonly http2?: boolean;
  /** The thumbprint of the account at the certificate authority, if names get certificates automatically. */
  readonly thumbprint?: string;
  /** With `self-signed`, HTTPS also works for names and addresses without a certificate. */
  readonly defaultCertificate?: "none" | "self-signed";
  /** Whether services with Traefik's labels are served, too. */
  readonly readsTraefik: boolean;
  /** Set if Traefik's labels may only be read together with its settings, which the proxies' service has. */
  readonly followsTraefik?: true;
  /**
   * The ports that Traefik's labels call entry points, by name in lower case. `web`, `websecure`, `http` and `https`
   * need no entry. Missing if release 0.1.0 set up the proxies, which served every entry point.
   */
  readonly entryPoints?: Readonly<Record<string, EntryPoint>>;
}

export interface EntryPoint {
  readonly port: number;
  /** The only address at which the proxies answer; undefined: at all of them. */
  readonly address?: string;
}

export const defaultSettings: ProxySettings = {
  cluster: "",
  httpPort: 80,
  httpsPort: 443,
  log: "errors",
  trusted: [],
  readsTraefik: false,
  entryPoints: {},
};

export const defaultHeaderKb = 32;

const port = z.number().int().min(1).max(65535);

/** The values that each setting may have. Some are written to HAProxy's configuration as they are. */
export const settingsFields = {
  cluster: z.string().regex(/^(?:[a-z0-9](?:[\w-]{0,38}[a-z0-9])?)?$/i),
  httpPort: port,
  httpsPort: port,
  log: z.enum(["errors", "all"]),
  trusted: z.array(z.union([z.cidrv4(), z.ipv4(), z.cidrv6(), z.ipv6(), z.literal("host")])),
  // The relay for IPv6 clients sends a header of its own, and HAProxy reads only one.
  proxyProtocol: z.array(z.union([z.cidrv4(), z.ipv4()])).exactOptional(),
  maxHeaderKb: z.number().int().min(16).max(256).exactOptional(),
  http2: z.boolean().exactOptional(),
  defaultCertificate: z.enum(["none", "self-signed"]).exactOptional(),
  readsTraefik: z.boolean(),
  entryPoints: z.record(
    z.string().regex(/^[^\s,=A-Z]{1,64}$/),
    z.object({ port, address: z.union([z.ipv4(), z.ipv6()]).exactOptional() }),
  ),
};

const settingsMessage = messageOf<
  ProxySettings & { readonly trustedIpv6?: readonly string[]; readonly trustedWords?: readonly string[] }
>({
  ...settingsFields,
  // The label has these two parts of `trusted` apart.
  trustedIpv6: settingsFields.trusted.exactOptional(),
  trustedWords: settingsFields.trusted.exactOptional(),
  entryPoints: settingsFields.entryPoints.exactOptional(),
  followsTraefik: z.literal(true).exactOptional(),
  thumbprint: z
    .string()
    .regex(/^[\w-]+$/)
    .exactOptional(),
});

/** The same settings must give the label that is stored, or `weft http enable` would replace the proxies. */
export function formatSettings(settings: ProxySettings): string {
  const { trusted = [], ...newer } = Object.groupBy(settings.trusted, (one) => {
    if (one === "host") return "trustedWords";
    return one.includes(":") ? "trustedIpv6" : "trusted";
  });
  return JSON.stringify({ ...settings, trusted, ...newer, ...(settings.followsTraefik && { readsTraefik: false }) });
}

/**
 * Reads the settings from a label. Settings that release 0.1.0 did not write get their defaults. Undefined if the
 * text has no settings.
 */
export function parseSettings(text: string): ProxySettings | undefined {
  try {
    const { entryPoints: _, ...defaults } = defaultSettings;
    const {
      trustedIpv6 = [],
      trustedWords = [],
      ...stored
    } = settingsMessage.parse({ ...defaults, ...parseJsonObject(text) });
    const settings = { ...stored, trusted: [...stored.trusted, ...trustedIpv6, ...trustedWords] };
    return settings.followsTraefik === true ? { ...settings, readsTraefik: true } : settings;
  } catch {
    return undefined;
  }
}
