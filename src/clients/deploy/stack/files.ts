// Secrets and configs: those that a project declares, and those made of files that it mounts.

import { createHash, scryptSync } from "node:crypto";
import { posix } from "node:path";
import { generatedLabel } from "../../../lib/base/labels/generated.ts";
import { stackLabel } from "../../../lib/base/labels/stack.ts";
import { spellLabels } from "../../../lib/base/labels/stored-spellings.ts";
import type { LocalFile } from "../compose/local-paths.ts";
import type { ComposeFile, ComposeService } from "../compose/model.ts";
import type { FileKind, FileReference, Translation } from "./model.ts";

const readable = 0o444;
const executable = 0o555;
/** A swarm's names have up to 64 characters, and the hash takes 13. */
const maxBaseLength = 51;

export function translateFiles(
  kind: FileKind,
  service: ComposeService,
  translation: Translation,
): readonly FileReference[] {
  const { project, refuse } = translation;
  const [references = [], declared] =
    kind === "secret" ? [service.secrets, project.secrets] : [service.configs, project.configs];
  return references.flatMap(({ source = "", target = source, uid = "0", gid = "0", mode = readable }) => {
    const file = declared.get(source) ?? {};
    const { name = source, external } = file;
    const reference = { name, target: { Name: target, UID: uid, GID: gid, Mode: mode } };
    if (external === true) return reference;
    const data = dataOf(file, translation);
    if (typeof data !== "string") return { ...reference, name: addFile({ kind, name, data, file }, translation) };
    refuse(`${kind}s`, `${source}: ${data}`);
    return [];
  });
}

/** @returns the data, or why there is none. */
function dataOf({ file, environment, content }: ComposeFile, { project, readPath }: Translation): Uint8Array | string {
  if (file === undefined) {
    const text = content ?? project.variables.get(environment ?? "") ?? "";
    if (text !== "") return Buffer.from(text);
    return environment === undefined
      ? "a swarm stores no empty content"
      : `set ${environment} to a value that is not empty`;
  }
  const found = readPath(file);
  if (found.kind === "unusable") return `cannot read ${file}: ${found.reason}`;
  if (found.kind === "large" && !found.isDirectory)
    return `${file} has 500 KiB or more: mount it under volumes instead`;
  if (found.kind !== "file") return `there is no file ${file}`;
  return found.file.data.length === 0 ? `${file} is empty, and a swarm stores no empty data` : found.file.data;
}

/** Makes a secret of a mounted file that is private, and a config of any other. */
export function mountedFile(file: LocalFile, target: string, translation: Translation): FileReference {
  const path = posix.join(target, file.name);
  const name = `${translation.project.name}_${posix.basename(path)}`;
  // A swarm stores no empty data, but a template may have no output.
  const content =
    file.data.length > 0
      ? { data: file.data, file: {} }
      : { data: Buffer.from('{{""}}'), file: { template_driver: "golang" } };
  return {
    name: addFile({ kind: file.isPrivate ? "secret" : "config", name, ...content }, translation),
    target: { Name: path, UID: "0", GID: "0", Mode: file.isExecutable ? executable : readable },
  };
}

interface NewFile {
  readonly kind: FileKind;
  readonly name: string;
  readonly data: Uint8Array;
  readonly file: ComposeFile;
}

/** Many services may use one secret, and its hash takes a twentieth of a second. */
const slowHashesByStack = new WeakMap<Translation["files"], Map<string, Buffer>>();

function addFile({ kind, name, data, file }: NewFile, { project, files }: Translation): string {
  const salt = JSON.stringify([project.name, name, file.labels, file.template_driver]);
  const digest = createHash("sha256").update(salt).update(data).digest();
  // Names are listed to more people than may read secrets. A slow hash keeps them from trying passwords against it.
  const slowHashes = slowHashesByStack.getOrInsertComputed(files, () => new Map<string, Buffer>());
  const hash =
    kind === "secret"
      ? slowHashes.getOrInsertComputed(digest.toString("hex"), () => scryptSync(data, salt, 6))
      : digest;
  const base = name.replace(/[^\w.-]/g, "-").slice(0, maxBaseLength);
  const Name = `${base}_${hash.toString("hex", 0, 6)}`;
  const spec = {
    Name,
    Labels: { ...spellLabels(file.labels ?? {}, kind), [stackLabel]: project.name, [generatedLabel]: "true" },
    Data: Buffer.from(data).toString("base64"),
    Templating: file.template_driver === undefined ? undefined : { Name: file.template_driver },
  };
  files.set(`${kind}/${Name}`, { kind, spec });
  return Name;
}
