import * as z from "zod";
import { type JsonOf, missingNode, namedObject, type Operations } from "../../../../lib/api/schema.ts";
import {
  backupsEnableBody,
  backupsProbeBody,
  backupsRecoverBody,
  backupsRunBody,
  backupsVerifyBody,
  restoreVolumesBody,
  switchBackBody,
} from "./bodies.ts";

export const backupStatus = namedObject("BackupStatus", {
  savedAt: z.string().nullable().describe("The time of the data in the last good snapshot."),
  overdueAt: z.string().nullable().describe("From this time on it is overdue. Null if no backup is expected."),
  error: z.string().describe("Why the next backup cannot be made, or why the last one failed."),
});
export type BackupStatus = JsonOf<typeof backupStatus>;

const dataLocation = namedObject("DataLocation", {
  kind: z.string().describe("Such as `host path` or `volume`. Only a `kept volume` can be saved."),
  source: z.string().describe("The volume's name or the host's path."),
  target: z.string().describe("The path in the container."),
  owner: z.string().describe("The name of the service or container that can write to it."),
  ownerKind: z.enum(["container", "removed service", "service"]),
  stack: z.string().nullable().describe("The owner's stack; null if it has none."),
  nodes: z.array(z.string()).describe("The host names of the nodes that have it."),
  state: z.enum(["left out", "not saved", "saved"]).describe("It is `left out` by a label."),
  isMissing: z.boolean().describe("Whether the service waits, because this data was lost with its node."),
});

const swarmBackups = namedObject("SwarmBackups", {
  mode: z.enum(["held", "off", "on"]).describe("They are `held` if another swarm may be writing to the repository."),
  repository: z.string().nullable().describe("Without its password. Null if the secret that has it was removed."),
  intervalMs: z.number().describe("The time between backups."),
  keepDays: z.number().describe("For so long, one snapshot a day is kept. With 0, none is removed."),
  volumes: z.array(
    z.object({
      name: z.string().describe("The volume."),
      node: z.string().describe("The host name of its node."),
      intervalMs: z.number().nullable().describe("Null if a label leaves it out."),
      status: backupStatus,
    }),
  ),
  records: backupStatus.describe("The backup of the managers' records and images."),
  prune: backupStatus.describe("The removal of expired snapshots."),
  locations: z.array(dataLocation).optional().describe("Everything that services and running containers can write to."),
  uncheckedNodes: z.array(z.string()).optional().describe("The nodes whose containers are missing in `locations`."),
  missingNodes: z.array(missingNode).optional().describe("The same nodes, with the reasons."),
});
export type SwarmBackupsStatus = JsonOf<typeof swarmBackups>;

const progress = namedObject("BackupProgress", {
  state: z
    .enum(["done", "failed", "restarting", "running"])
    .describe("It is `running` in all lines but the last. After `restarting`, repeat the request when weftd is back."),
  message: z.string().describe("A step, or the reason of the failure, in human-readable form."),
  at: z.string().optional().describe("With `restarting`: the value of `at` for the repeated request."),
  snapshot: z
    .object({
      volume: z.string().describe("Its name."),
      time: z.string().describe("The time of the snapshot's data."),
      node: z.string().describe("The node that gets it."),
    })
    .optional()
    .describe("In a restore of volumes: the snapshot that was chosen for one, and the node that gets it."),
});

export const swarmBackupOperations = {
  "GET /weft/backups": { summary: "Show the settings and the state of the swarm's backups", response: swarmBackups },
  "POST /weft/backups/probe": {
    summary: "Test a repository without changing it",
    body: backupsProbeBody,
    response: z.object({
      content: z.enum(["empty", "other", "own"]).describe("It has `own` backups if the swarm knows their password."),
    }),
  },
  "POST /weft/backups/enable": {
    summary: "Enable backups, or change their settings",
    body: backupsEnableBody,
    response: swarmBackups,
  },
  "POST /weft/backups/disable": { summary: "Stop making backups", response: swarmBackups },
  "GET /weft/backups/snapshots": {
    summary: "List the snapshots in the repository, the oldest first",
    response: z.object({
      volumes: z.array(
        z.object({
          name: z.string().describe("The volume."),
          time: z.string().describe("The time of the snapshot's data, in RFC 3339."),
          bytes: z.number().describe("The size of its files."),
          services: z.array(z.string()).describe("The services that have used it."),
        }),
      ),
      records: z
        .array(
          z.object({
            time: z.string().describe("In RFC 3339."),
            images: z.number().describe("The number of images saved with them."),
          }),
        )
        .describe("The snapshots of the managers' records."),
      warnings: z.array(z.string()).describe("Why the lists are incomplete."),
    }),
  },
  "POST /weft/backups/run": { summary: "Back up now", body: backupsRunBody, stream: "lines", response: progress },
  "POST /weft/backups/prune": { summary: "Remove expired snapshots now", stream: "lines", response: progress },
  "POST /weft/backups/verify": {
    summary: "Restore the newest snapshots into scratch directories, and check them",
    body: backupsVerifyBody,
    stream: "lines",
    response: progress,
  },
  "POST /weft/backups/recover": {
    summary: "Bring a lost swarm back on an empty host",
    body: backupsRecoverBody,
    stream: "lines",
    response: progress,
  },
  "POST /weft/volumes/restore": {
    summary: "Restore volumes from the swarm's backups, and start their services with them",
    body: restoreVolumesBody,
    stream: "lines",
    response: progress,
  },
  "POST /weft/volumes/switch-back": {
    summary: "Replace a volume by a superseded copy, and set the current one aside",
    body: switchBackBody,
    response: z.object({
      names: z.array(z.string()).describe("The volumes that were replaced."),
      outdatedJobs: z.array(z.string()).describe("The jobs that the next deployment repeats."),
    }),
  },
} satisfies Operations;
