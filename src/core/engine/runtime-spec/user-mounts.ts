// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { EngineError } from "../../../lib/base/errors.ts";
import { isWithin } from "../../../lib/base/paths.ts";
import { getOwn } from "../../../lib/base/records.ts";
import type { MountPoint } from "../model.ts";
import type { OciMount } from "./oci.ts";

/**
 * Converts a user's mount into the runtime's form. Pure.
 * @throws {EngineError} `invalid`.
 */
export function userMount(mount: MountPoint, canLockRecursively: boolean): OciMount {
  if (mount.type === "tmpfs") return tmpfsMount(mount.destination, mount.tmpfsOptions ?? (mount.readonly ? "ro" : ""));
  const isDeep = mount.readonlyDepth !== "top" && mount.nonRecursive !== true;
  if (mount.readonly && mount.readonlyDepth === "all" && !canLockRecursively) {
    throw new EngineError(
      "invalid",
      "rro mount not supported: this kernel has no mount_setattr, expected 5.12 or newer",
    );
  }
  // If the kernel can do it (mount_setattr), everything below the mount is read-only too, as in Docker since 25.
  const readonly = mount.readonly ? ["ro", ...(isDeep && canLockRecursively ? ["rro"] : [])] : [];
  const how = mount.nonRecursive === true ? "bind" : "rbind";
  return {
    destination: mount.destination,
    type: "bind",
    source: mount.source,
    options: [how, ...readonly, propagationOf(mount)],
  };
}

/** compat: what the host mounts later inside a volume also appears in the container, but not the other way round. */
export function propagationOf({ type, propagation }: MountPoint): string {
  if (propagation !== "") return propagation;
  return type === "volume" ? "rslave" : "rprivate";
}

const strictness: Readonly<Record<string, string>> = { noexec: "exec", nosuid: "suid", nodev: "dev" };
const tmpfsFlags = new Set(
  (
    "defaults ro rw suid nosuid dev nodev exec noexec sync async dirsync remount mand nomand atime noatime diratime " +
    "nodiratime bind rbind unbindable runbindable private rprivate shared rshared slave rslave relatime norelatime " +
    "strictatime nostrictatime"
  ).split(" "),
);
const tmpfsKeys = new Set(["size", "mode", "uid", "gid", "nr_inodes", "nr_blocks", "mpol"]);

/**
 * Checks the options of `--tmpfs path:options`.
 * @throws {EngineError} `invalid` in Docker's words.
 */
function checkTmpfsOptions(text: string): void {
  for (const option of text.split(",")) {
    if (option === "" || tmpfsFlags.has(option)) continue;
    const at = option.indexOf("=");
    if (at > 0 && tmpfsKeys.has(option.slice(0, at))) continue;
    const parts = at < 0 ? [option] : [option.slice(0, at), option.slice(at + 1)];
    throw new EngineError("invalid", `invalid tmpfs option [${parts.map((part) => JSON.stringify(part)).join(" ")}]`);
  }
}

export function tmpfsMount(destination: string, text: string): OciMount {
  checkTmpfsOptions(text);
  const own = text.split(",").filter((option) => option !== "" && option !== "defaults");
  const strict = Object.keys(strictness).filter(
    (name) => !own.includes(name) && !own.includes(getOwn(strictness, name) as string),
  );
  return { destination, type: "tmpfs", source: "tmpfs", options: [...strict, ...own] };
}

/** The fields of a line of `/proc/self/mountinfo` that say how mounts propagate. */
interface HostMount {
  readonly place: string;
  readonly isShared: boolean;
  readonly isSlave: boolean;
}

/**
 * Checks that the source of a shared or slave mount has that propagation on the host. `mountInfo` is the text of
 * `/proc/self/mountinfo`, and `source` must be a path without links.
 * @throws {EngineError} `invalid` in Docker's words.
 */
export function checkPropagation(mountInfo: string, source: string, propagation: string): void {
  const kind = propagation.replace(/^r/, "");
  if (kind !== "shared" && kind !== "slave") return;
  let around: HostMount | undefined;
  for (const line of mountInfo.split("\n")) {
    const mount = parseHostMount(line);
    if (mount === undefined || !isWithin(source, mount.place)) continue;
    if (around === undefined || mount.place.length >= around.place.length) around = mount;
  }
  if (around === undefined || around.isShared || (kind === "slave" && around.isSlave)) return;
  const wanted = kind === "shared" ? "shared" : "shared or slave";
  throw new EngineError("internal", `path ${source} is mounted on ${around.place} but it is not a ${wanted} mount`);
}

function parseHostMount(line: string): HostMount | undefined {
  const fields = line.split(" ");
  const place = fields[4]?.replace(/\\([0-7]{3})/g, (_whole, octal: string) =>
    String.fromCharCode(Number.parseInt(octal, 8)),
  );
  if (place === undefined) return undefined;
  const optional = fields.slice(6, fields.indexOf("-"));
  return {
    place,
    isShared: optional.some((field) => field.startsWith("shared:")),
    isSlave: optional.some((field) => field.startsWith("master:")),
  };
}
