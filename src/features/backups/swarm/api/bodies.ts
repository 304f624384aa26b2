import * as z from "zod";

const repository = z.strictObject({
  location: z.string().max(2000).describe("In restic's form, for S3, SFTP or a REST server."),
  password: z.string().max(1000).optional().describe("By default the one that the swarm has."),
  s3KeyId: z.string().max(1000).optional().describe("For S3: the access key's ID."),
  s3Secret: z.string().max(1000).optional().describe("For S3: the secret access key."),
  s3Region: z.string().max(100).optional().describe("For S3: the region."),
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
export const backupsVerifyBody = backupsRunBody.extend({
  node: z.string().min(1).optional().describe("The node whose disk is used. By default each volume's own."),
});
export const backupsRecoverBody = z.strictObject({
  repository,
  advertiseAddress: z.string().min(1).describe("This host's address or interface for other nodes."),
  at: snapshotTime,
  keepNodes: z.boolean().optional().describe("Remove no node and restore no volume."),
});
export const restoreVolumesBody = z.strictObject({
  names: volumeNames.min(1).describe("The volumes."),
  service: z.string().min(1).optional().describe("Restore this service's copy, if several nodes have one."),
  node: z.string().min(1).optional().describe("By default the volume's node, or any that fits if that one is lost."),
  at: snapshotTime,
  as: z.string().min(1).optional().describe("Make a volume of this name, and change no service."),
  only: z.boolean().optional().describe("Let volumes that were saved together with these keep their current data."),
  dryRun: z.boolean().optional().describe("Only report the snapshot and the node."),
});
export const switchBackBody = z.strictObject({
  service: z.string().min(1).optional().describe("Only for this service. By default for all that use the volume."),
  node: z.string().min(1).describe("A node's name or ID."),
  copy: z.string().min(1).describe("The name under which the copy was set aside."),
});
