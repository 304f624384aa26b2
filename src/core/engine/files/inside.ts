import { closeSync, constants, fstatSync, openSync, readdirSync, readFileSync, rmSync } from "node:fs";
import type { Socket } from "node:net";
import { writeFileAtomicSync } from "../../../lib/base/atomic-file.ts";
import { isNotShown } from "../../../lib/base/missing.ts";
import { openSocket } from "../../../lib/base/open-socket.ts";
import { readUnless } from "../../../lib/base/read-text.ts";
import { ConfinedPath } from "../../kernel/files/mod.ts";

export interface RunningContainer {
  readonly id: string;
  readonly pid: number;
}

/**
 * Opens a file in the `/proc` directory of a running container's process; undefined if the process has ended. By then
 * its number may belong to another process, even one of the host, so this is checked.
 */
export function openOfProcess({ id, pid }: RunningContainer, name: "root" | "ns/mnt"): number | undefined {
  let fd: number | undefined;
  try {
    fd = openSync(`/proc/${pid}/${name}`, constants.O_RDONLY);
    if (isInContainer({ id, pid })) return fd;
  } catch (error) {
    if (fd !== undefined) closeSync(fd);
    if (isNotShown(error)) return undefined;
    throw error;
  }
  closeSync(fd);
  return undefined;
}

/** Whether the process exists and belongs to the container. */
export function isInContainer({ id, pid }: RunningContainer): boolean {
  return readUnless(isNotShown, `/proc/${pid}/cgroup`)?.includes(id) === true;
}

/** Flags to open a name without opening what it stands for (O_PATH), and without following a link. */
const toFind = 0o10000000 | constants.O_NOFOLLOW;

/**
 * A directory inside a container, for files that weftd shares with the container's processes. Those may create links
 * anywhere and at any time. Therefore the kernel looks the directory up once, inside the container's root, and links in
 * it are not followed.
 *
 * All methods are synchronous, so that no call is in progress when the descriptor is closed and its number is used for
 * another directory.
 */
export class InsideDirectory implements Disposable {
  #fd: number | undefined;

  /**
   * @param root a descriptor of the container's root directory, which the caller closes.
   * @throws with `code` ENOENT and so on.
   */
  constructor(root: number, path: string) {
    this.#fd = new ConfinedPath(`/proc/self/fd/${root}`, path).find("in-root");
  }

  /** A path to the directory that is valid until it is closed. */
  get path(): string {
    if (this.#fd === undefined) throw new Error("the directory of a container is closed");
    return `/proc/self/fd/${this.#fd}`;
  }

  names(): readonly string[] {
    return readdirSync(this.path);
  }

  /** @throws with `code` ELOOP for a link, EINVAL for anything else that is not a file. */
  read(name: string): Buffer {
    const fd = new ConfinedPath(this.path, name).open();
    try {
      return readFileSync(fd);
    } finally {
      closeSync(fd);
    }
  }

  /** Replaces a file in one step: others see the old content or the new one. Only root can read it. */
  write(name: string, text: string): void {
    writeFileAtomicSync(this.#place(name), text, { flush: false });
  }

  remove(name: string): void {
    rmSync(this.#place(name), { force: true });
  }

  /** @throws with `code` ENOENT if there is no socket of this name, EINVAL for something else. */
  connect(name: string, signal: AbortSignal): Socket {
    const fd = openSync(this.#place(name), toFind);
    try {
      if (!fstatSync(fd).isSocket()) throw notOfKind(name, "socket");
      return openSocket({ path: `/proc/self/fd/${fd}` }, signal);
    } finally {
      closeSync(fd);
    }
  }

  [Symbol.dispose](): void {
    if (this.#fd !== undefined) closeSync(this.#fd);
    this.#fd = undefined;
  }

  #place(name: string): string {
    return `${this.path}/${name}`;
  }
}

function notOfKind(name: string, kind: string): Error {
  return Object.assign(new Error(`${name} in a container is not a ${kind}`), { code: "EINVAL" });
}
