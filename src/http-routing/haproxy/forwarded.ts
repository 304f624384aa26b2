import { aclLines } from "./quote.ts";
import type { ProxySettings } from "./settings.ts";

/** Headers that tell tasks what only the proxies know of a client. Traefik has the same list. */
export const forwardedHeaders = [
  ...[
    "for",
    "host",
    "method",
    "port",
    "prefix",
    "proto",
    "server",
    "tls-client-cert",
    "tls-client-cert-info",
    "uri",
  ].map((what) => `x-forwarded-${what}`),
  "x-real-ip",
];

/** The ACL for connections of trusted proxies. */
export const isTrusted = "trusted";

export function trustedAcl({ trusted }: ProxySettings): readonly string[] {
  return aclLines(isTrusted, "src", trusted);
}

/**
 * HAProxy's rules for these headers. Headers that a client sent itself are replaced or removed. Headers of trusted
 * proxies stay, and what such a proxy leaves out is added. Pure.
 */
export function forwardedRules({ httpPort, httpsPort, trusted }: ProxySettings): readonly string[] {
  const values = {
    "x-forwarded-proto": "%[ssl_fc,iif(https,http)]",
    "x-forwarded-host": "%[req.hdr(host)]",
    "x-forwarded-port": `%[ssl_fc,iif(${httpsPort},${httpPort})]`,
    "x-forwarded-for": "%[src]",
    "x-real-ip": "%[src]",
  };
  if (trusted.length === 0) {
    return [
      ...forwardedHeaders
        .filter((name) => !Object.hasOwn(values, name))
        .map((name) => `http-request del-header ${name}`),
      ...Object.entries(values).map(([name, value]) => `http-request set-header ${name} ${value}`),
    ];
  }
  const hasHeader = (name: string) => `{ req.hdr(${name}) -m len gt 0 }`;
  const others = "req.fhdr_cnt(x-forwarded-for)";
  return [
    ...forwardedHeaders.map((name) => `http-request del-header ${name} unless ${isTrusted}`),
    // Many applications read only one line of this header.
    `http-request set-header x-forwarded-for "%[req.fhdr(x-forwarded-for,1)], %[src]" if { ${others} eq 1 }`,
    `http-request add-header x-forwarded-for %[src] if { ${others} gt 1 }`,
    // The client used the other proxy's port, not ours.
    `http-request set-header x-forwarded-port 443 if { req.hdr(x-forwarded-proto) -m str -i https wss } !${hasHeader("x-forwarded-port")}`,
    ...Object.entries(values).map(
      ([name, value]) => `http-request set-header ${name} ${value} unless ${hasHeader(name)}`,
    ),
  ];
}
