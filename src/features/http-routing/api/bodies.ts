import * as z from "zod";
import { authorities, settingsFields as fields } from "../mod.ts";

const authorityBody = z.object({
  directoryUrl: z
    .union([z.enum(["production", "staging"]).transform((name) => authorities[name]), z.url({ protocol: /^https$/ })])
    .optional()
    .describe("The ACME server. `production` and `staging` are those of Let's Encrypt."),
  email: z
    .union([z.literal(""), z.email()])
    .optional()
    .describe("The account's contact address."),
  rootPem: z.string().optional().describe("The root certificate for connecting to the ACME server."),
  dnsProgram: z
    .union([z.literal(""), z.string().regex(/^\/[^\0]{1,1000}$/)])
    .optional()
    .describe("An absolute path on every manager that writes DNS records; empty for none."),
  dnsProvider: z
    .object({
      name: z.string().describe("The provider's name in lego, such as `cloudflare`."),
      secret: z.string().min(1).describe("The name of the secret with NAME=value lines."),
      resolvers: z
        .array(z.string())
        .max(10)
        .default([])
        .describe("Public name servers for checking the records, as `HOST:PORT`."),
    })
    .nullable()
    .optional()
    .describe("Writes DNS records with lego; null for none."),
  challenge: z.enum(["http", "dns"]).optional().describe("How the CA validates non-wildcard names."),
  binding: z
    .object({
      keyId: z
        .string()
        .regex(/^\S{1,500}$/)
        .describe("Its key ID."),
      macKey: z
        .string()
        .regex(/^[\w-]{1,1000}={0,2}$/)
        .describe("Its HMAC key."),
    })
    .optional()
    .describe("The External Account Binding from the CA."),
});

export const httpClusterBody = z.object({
  cluster: fields.cluster.default("").describe("The set of proxies; empty for the first."),
});
export const httpSettingsBody = z.object({
  constraints: z.array(z.string()).exactOptional().describe("The nodes with proxies, as in `--constraint`."),
  httpPort: fields.httpPort.exactOptional().describe("The port for HTTP on every node; at first 80."),
  log: fields.log.exactOptional().describe("Which requests are logged; at first `errors`."),
  readsTraefik: fields.readsTraefik.exactOptional().describe("`true` also reads Traefik's settings again."),
  traefikService: z.string().exactOptional().describe("The service with Traefik's settings; empty for none."),
  traefikFiles: z
    .array(z.object({ name: z.string().describe("The file's name."), text: z.string().describe("Its content.") }))
    .max(200)
    .exactOptional()
    .describe("Traefik's static configuration and file provider files. Names end with `.yml` or `.toml`."),
  httpsPort: fields.httpsPort.exactOptional().describe("The port for HTTPS on every node; at first 443."),
  entryPoints: fields.entryPoints.exactOptional().describe("The port of each entry point in Traefik's labels."),
  authority: authorityBody.nullable().optional().describe("The ACME server and account; null for no certificates."),
  defaultCertificate: fields.defaultCertificate.describe("The certificate for names that have no other."),
  trusted: fields.trusted
    .exactOptional()
    .describe("The addresses and networks of proxies whose `X-Forwarded-For` is trusted."),
  proxyProtocol: fields.proxyProtocol.describe(
    "The IPv4 addresses and networks of load balancers that send the PROXY protocol.",
  ),
  maxHeaderKb: fields.maxHeaderKb.describe("The size of the largest headers that pass; 32 by default."),
  http2: fields.http2.describe("Whether clients may use HTTP/2, which gRPC needs; true by default."),
});

export const httpWaitBody = z.object({
  wait: z
    .boolean()
    .exactOptional()
    .describe("Respond when all proxies run with the settings. If HAProxy refuses them, they are undone."),
});

export const httpOpeningsBody = z.object({
  services: z
    .array(z.unknown())
    .default([])
    .describe(
      "Docker's specs of the services to create or update. Give existing networks by ID, and new ones by name.",
    ),
  removed: z.array(z.string()).default([]).describe("The names of the services to remove."),
});
