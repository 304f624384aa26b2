// The bodies of requests. They have their own file because they are the only schemas of the contract that weftd loads.
import * as z from "zod";
import { authorities, settingsFields as fields } from "../../../features/http-routing/mod.ts";

const port = z.int().min(1).max(65535);

export const nameBody = z.object({ name: z.string() });

export const deployPlanBody = z.object({
  removed: z.array(z.string()).max(1000).describe("The names of the services that are removed first."),
  networks: z
    .array(
      z.object({
        name: z.string(),
        labels: z.record(z.string(), z.string()),
        spec: z.record(z.string(), z.unknown()).optional().describe("As in Docker's API, to check its settings."),
      }),
    )
    .max(1000)
    .describe("New overlays."),
  services: z
    .array(z.record(z.string(), z.unknown()))
    .max(1000)
    .describe("Specs as in Docker's API, to create or update in this order."),
});

export const addAddressBody = z.object({
  address: z.string(),
  link: z.string().optional(),
  program: z.string().optional(),
});
export const addressProgramBody = z.strictObject({
  program: z.string().describe("An absolute path on every manager; empty for none."),
});

export const removeAddressBody = z.object({ address: z.string() });

export const backupBody = z.strictObject({
  volumes: z.union([z.literal("all"), z.array(z.string())]).default([]),
  skipOldCopies: z.boolean().optional().describe("With `all`, leaves out the unused old copies of moved volumes."),
  consistent: z
    .strictObject({ maxPauseMs: z.number().min(1).max(3_600_000).default(10_000) })
    .optional()
    .describe("Saves each volume as it is at one moment, for which its containers are paused."),
  images: z.boolean().default(false),
  passphrase: z.string().min(1).optional(),
});

export const dataBody = z.object({ data: z.string().describe("The new data in base64.") });

const authorityBody = z.object({
  directoryUrl: z
    .union([z.enum(["production", "staging"]).transform((name) => authorities[name]), z.url({ protocol: /^https$/ })])
    .optional(),
  email: z.union([z.literal(""), z.email()]).optional(),
  rootPem: z.string().optional(),
  dnsProgram: z.union([z.literal(""), z.string().regex(/^\/[^\0]{1,1000}$/)]).optional(),
  dnsProvider: z
    .object({
      name: z.string(),
      secret: z.string().min(1).describe("The name of the secret with NAME=value lines."),
      resolvers: z.array(z.string()).max(10).default([]),
    })
    .nullable()
    .optional()
    .describe("Writes DNS records with lego; null for none."),
  challenge: z.enum(["http", "dns"]).optional().describe("How the CA validates non-wildcard names."),
  binding: z
    .object({ keyId: z.string().regex(/^\S{1,500}$/), macKey: z.string().regex(/^[\w-]{1,1000}={0,2}$/) })
    .optional(),
});

export const httpClusterBody = z.object({ cluster: fields.cluster.default("") });
export const httpSettingsBody = z.object({
  constraints: z.array(z.string()).exactOptional().describe("The nodes with proxies, as in `--constraint`."),
  httpPort: fields.httpPort.exactOptional(),
  log: fields.log.exactOptional(),
  readsTraefik: fields.readsTraefik.exactOptional().describe("`true` also reads Traefik's settings again."),
  traefikService: z.string().exactOptional().describe("The service with Traefik's settings; empty for none."),
  traefikFiles: z
    .array(z.object({ name: z.string(), text: z.string() }))
    .max(200)
    .exactOptional()
    .describe("Traefik's static configuration and file provider files. Names end with `.yml` or `.toml`."),
  httpsPort: fields.httpsPort.exactOptional(),
  entryPoints: fields.entryPoints.exactOptional().describe("The port of each entry point in Traefik's labels."),
  authority: authorityBody.nullable().optional().describe("The ACME server and account; null for no certificates."),
  defaultCertificate: fields.defaultCertificate.describe("The certificate for names that have no other."),
  trusted: fields.trusted.exactOptional(),
  proxyProtocol: fields.proxyProtocol.describe(
    "The IPv4 addresses and networks of load balancers that send the PROXY protocol.",
  ),
  maxHeaderKb: fields.maxHeaderKb.describe("The size of the largest headers that pass; 32 by default."),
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

export const addPeerBody = z.object({
  name: z.string(),
  publicKey: z.string().describe("The device's WireGuard key in base64."),
  networks: z.array(z.string().min(1)).min(1).max(100),
  via: z.array(z.object({ node: z.string().min(1), host: z.string().optional() })).default([]),
  port: port.optional(),
  range: z.string().optional(),
});

export const policyModeBody = nameBody.extend({
  isNetwork: z.boolean(),
  mode: z.string().describe("`audit` or `enforce`."),
});
export const networkLabelsBody = nameBody.extend({
  add: z.record(z.string(), z.string()).default({}),
  remove: z.array(z.string()).default([]),
});

export const rebalanceBody = z.object({
  services: z.array(z.string()).describe("Empty for all."),
  dryRun: z.boolean(),
});

export const loginBody = z.object({ server: z.string(), username: z.string(), password: z.string() });
export const logoutBody = z.object({ server: z.string() });

export const addReceiverBody = z.object({
  url: z.string().describe("It is stored as a secret, and is in no response."),
  name: z.string().optional().describe("The default is the format."),
  format: z
    .string()
    .optional()
    .describe("`webhook`, `ntfy`, `slack`, `discord` or `heartbeat`. By default the URL decides."),
});
export const testReceiverBody = z.object({
  name: z.string().optional().describe("Without it, all receivers get one."),
});

export const underlayBody = z.object({
  subnet: z.string().optional(),
  port: port.optional(),
  fallbackPort: port.or(z.literal(0)).optional(),
  allowsPartial: z.boolean().optional(),
});

export const acceptDataBody = z.strictObject({ service: z.string().min(1) });
export const volumeBody = z.strictObject({ name: z.string().min(1), service: z.string().min(1).optional() });
export const useVolumeBody = volumeBody.extend({ node: z.string().min(1) });
export const switchBackBody = useVolumeBody.omit({ name: true }).extend({
  copy: z.string().min(1).describe("The name under which the copy was set aside."),
});
export const moveVolumeBody = useVolumeBody.extend({
  detach: z.boolean().optional().describe("Respond as soon as the move starts."),
});

export const drainBody = z.strictObject({
  node: z.string().min(1),
  force: z.boolean().optional().describe("Drain it even if services would start elsewhere without their volumes."),
});

const repository = z.strictObject({
  location: z.string().max(2000).describe("In restic's form, for S3, SFTP or a REST server."),
  password: z.string().max(1000).optional().describe("By default the one that the swarm has."),
  s3KeyId: z.string().max(1000).optional(),
  s3Secret: z.string().max(1000).optional(),
  s3Region: z.string().max(100).optional(),
  sshKey: z.string().max(20_000).optional().describe("A private key without a passphrase."),
  knownHosts: z.string().max(20_000).optional().describe("The server's lines of ssh's known_hosts file."),
});
const volumeNames = z.array(z.string().min(1)).max(1000);
const snapshotTime = z.iso.datetime({ offset: true }).optional().describe("Use the newest snapshots up to this time.");

export const backupsProbeBody = z.strictObject({ repository });
export const backupsEnableBody = z.strictObject({
  repository: repository.optional().describe("By default the current one."),
  intervalMs: z.number().optional().describe("From a minute to 31 days. At first an hour."),
  keepDays: z.int().min(0).max(3650).optional().describe("At first 30. With 0, no snapshot is removed."),
});
export const backupsRunBody = z.strictObject({
  names: volumeNames.describe("The volumes. If it is empty: all, and the managers' records and images."),
});
export const backupsVerifyBody = backupsRunBody.extend({ node: z.string().min(1).optional() });
export const backupsRecoverBody = z.strictObject({
  repository,
  advertiseAddress: z.string().min(1),
  at: snapshotTime,
  keepNodes: z.boolean().optional().describe("Remove no node and restore no volume."),
});
export const restoreVolumesBody = z.strictObject({
  names: volumeNames.min(1),
  service: z.string().min(1).optional(),
  node: z.string().min(1).optional(),
  at: snapshotTime,
  as: z.string().min(1).optional().describe("Make a volume of this name, and change no service."),
  only: z.boolean().optional().describe("Let volumes that were saved together with these keep their current data."),
  dryRun: z.boolean().optional(),
});

export const readmitBody = z.object({ node: z.string().describe("The node's name or ID.") });
