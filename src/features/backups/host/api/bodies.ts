import * as z from "zod";

const pauseLimit = z.strictObject({
  maxPauseMs: z
    .number()
    .min(1)
    .max(3_600_000)
    .default(10_000)
    .describe("The backup fails if a pause takes longer; by default 10 seconds."),
});

export const backupBody = z.strictObject({
  volumes: z
    .union([z.literal("all"), z.array(z.string())])
    .default("all")
    .describe("The volumes whose files are included. By default all."),
  skipOldCopies: z.boolean().optional().describe("With `all`, leaves out the unused old copies of moved volumes."),
  consistent: z
    .union([pauseLimit, z.literal(false)])
    .prefault({})
    .describe(
      "Each volume is saved as it is at one moment, for which its containers are paused, unless this is false.",
    ),
  images: z.boolean().default(false).describe("Include all images, so that a restore needs no registry."),
  passphrase: z.string().min(1).optional().describe("Encrypts the backup."),
});
