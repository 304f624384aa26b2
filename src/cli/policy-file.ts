// `weft policy suggest --write`.
import { isUtf8 } from "node:buffer";
import { access, chmod, chown, constants, readFile, realpath, stat } from "node:fs/promises";
import { dirname } from "node:path";
import type { Suggestion } from "../api/mod.ts";
import { writeFileAtomic } from "../base/atomic-file.ts";
import { messageOf } from "../base/errors.ts";
import { setServiceLabels } from "./compose-labels.ts";

const maxFileBytes = 4 * 1024 * 1024;

export interface PendingWrite {
  /** @returns the lines for the user. */
  commit(): Promise<readonly string[]>;
}

/** Makes all checks, and changes nothing yet. @throws if the labels may be incomplete, or do not fit into the file. */
export async function prepareWrite(file: string, { members, gaps, sinceMs }: Suggestion): Promise<PendingWrite> {
  const gap = sinceMs === undefined ? "no flow has been recorded yet" : gaps[0];
  if (gap !== undefined) throw new Error(`cannot write rules that may be incomplete: ${gap}. The file is unchanged`);
  try {
    return await prepare(file, members);
  } catch (error) {
    const reason = (error as NodeJS.ErrnoException).code === "ENOENT" ? "there is no such file" : messageOf(error);
    throw new Error(`cannot write the labels into ${file}: ${reason}`, { cause: error });
  }
}

async function prepare(file: string, members: Suggestion["members"]): Promise<PendingWrite> {
  const path = await realpath(file);
  const stats = await stat(path);
  if (!stats.isFile() || stats.size > maxFileBytes) throw new Error("expected a regular file of at most 4 MiB");
  await Promise.all([path, dirname(path)].map((one) => access(one, constants.W_OK)));
  const bytes = await readFile(path);
  if (!isUtf8(bytes) || bytes.includes(0)) throw new Error("it is not in UTF-8. Save it in that encoding");
  const { text, missing, replaced } = setServiceLabels(
    bytes.toString(),
    members.map(({ name, identity, labels }) => ({
      name,
      labels,
      path: identity.kind === "service" ? ["deploy", "labels"] : ["labels"],
    })),
  );
  const written = members.map(({ name }) => name).filter((name) => !missing.includes(name));
  if (written.length === 0) throw new Error(`it has none of the services ${missing.join(", ")}`);
  const notes = [
    ...replaced
      .filter(({ label }) => label.startsWith("weft.allow."))
      .map(({ service, label, value }) => `Replaced ${label} of ${service}, which was ${JSON.stringify(value)}.`),
    ...missing.map((name) => `warning: ${file} has no service ${name}. Run this again with the file that has it`),
  ];
  return {
    async commit() {
      if (text === bytes.toString()) return [`${file} has these labels already.`, ...notes];
      const mode = stats.mode & 0o777;
      await writeFileAtomic(path, text, { mode, flush: true });
      // Neither the umask nor sudo may take the file from its users.
      await chmod(path, mode);
      if (process.geteuid?.() === 0) await chown(path, stats.uid, stats.gid);
      return [`Wrote the labels of ${written.join(", ")} into ${file}.`, ...notes];
    },
  };
}
