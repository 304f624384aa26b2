import * as z from "zod";
import { type JsonOf, namedObject, type Operations } from "../../../../lib/api/schema.ts";
import { backupBody } from "./bodies.ts";

const hasChanged = z
  .boolean()
  .optional()
  .describe("Whether the volume's files changed while they were read. Missing if that was not checked.");

const backupContents = namedObject("BackupContents", {
  weftVersion: z.string().describe("The release that wrote it."),
  hostname: z.string().describe("The host that wrote it."),
  createdAt: z.string().describe("In RFC 3339."),
  dataRoot: z.string().describe("The data root of the host that wrote the backup."),
  swarm: z.object({
    role: z.enum(["manager", "none", "worker"]).describe("The host's role in its swarm."),
    isLocked: z.boolean().describe("Whether autolock was on."),
    services: z.array(z.string()).describe("Their names."),
    servicesWithoutImage: z
      .array(z.string())
      .optional()
      .describe("The services with `weft.image=local` whose image the manager did not have."),
    secrets: z.number().describe("Their number."),
    configs: z.number().describe("Their number."),
    nodes: z.number().describe("Their number."),
  }),
  containers: z.array(
    z.object({
      id: z.string().describe("The container's ID."),
      name: z.string(),
      image: z.string().describe("The image as the container names it."),
      imageId: z.string().describe("The ID of that image."),
      parent: z
        .string()
        .describe(
          "The image snapshot under the container's files. Empty if the image is missing; the backup then contains all the container's files.",
        ),
      bytes: z.number().describe("The size of the files that the container has changed, as a tar."),
    }),
  ),
  images: z.array(
    z.object({
      id: z.string().describe("The image's ID."),
      names: z.array(z.string()).describe("Its tags."),
      digests: z.array(z.string()).describe("The names in registries, such as `name@sha256:…`."),
      isWhole: z.boolean().describe("Whether the backup includes the image's layers."),
      bytes: z.number().describe("The image's size on disk."),
    }),
  ),
  networks: z.array(z.string()).describe("Their names."),
  volumes: z.array(
    z.object({
      name: z.string(),
      bytes: z
        .number()
        .nullable()
        .describe("The size of its files as a tar; null if the backup only has the volume's name and options."),
      isLost: z.boolean().optional().describe("Set if its files were wanted, but its directory was gone."),
      hasChanged,
      pauseMs: z.number().optional().describe("How long its containers were paused, in a consistent backup."),
    }),
  ),
  digests: z.record(z.string(), z.string()).describe("The SHA-256 of each other entry, by name."),
});
export type BackupContents = JsonOf<typeof backupContents>;

const restoreReport = namedObject("RestoreReport", {
  contents: backupContents,
  warnings: z.array(z.string()).describe("What could not be restored, in human-readable form."),
});

const volumeRestoreReport = namedObject("VolumeRestoreReport", {
  from: z.string().describe("The host that wrote the backup."),
  createdAt: z.string().describe("When the backup was written, in RFC 3339."),
  hasChanged,
  node: z.string().nullable().describe("This host's name; null if it is in no swarm."),
});

const keyHeader = z.object({
  "Weft-Backup-Key": z.string().optional().describe("The passphrase or unlock key, in base64."),
  "Weft-Backup-Second-Key": z.string().optional().describe("A key to try if the first one is wrong, in base64."),
});

export const backupOperations = {
  "POST /weft/backup": {
    summary: "Back up this host",
    body: backupBody,
    stream: "file",
    responseHeaders: z.object({ "Weft-Backup": z.string().describe("The ID of the backup.") }),
  },
  "GET /weft/backup/{id}": {
    summary: "Show the contents of a backup that was just created, or why it failed",
    response: backupContents,
  },
  "POST /weft/backup/read": {
    summary: "Check a backup and show its contents",
    upload: true,
    headers: keyHeader,
    response: backupContents,
  },
  "GET /weft/restore": {
    summary: "List the objects that prevent a restore on this host",
    response: z.object({
      occupants: z
        .array(z.string())
        .describe("What the host has, in human-readable form. Empty if it can be restored."),
    }),
  },
  "POST /weft/restore": {
    summary: "Restore a backup on an empty host, and restart weftd",
    upload: true,
    headers: keyHeader,
    response: restoreReport,
  },
  "POST /weft/restore/volume": {
    summary: "Restore one volume of a backup",
    upload: true,
    headers: keyHeader,
    query: z.object({
      name: z.string().describe("The volume in the backup."),
      as: z.string().optional().describe("Its name on this host; by default the same."),
    }),
    response: volumeRestoreReport,
  },
} satisfies Operations;
