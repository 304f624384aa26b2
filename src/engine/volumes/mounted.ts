// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { lookup } from "node:dns/promises";
import { readFileSync, realpathSync } from "node:fs";
import { KeyedMutex } from "../../base/async.ts";
import { crashPoint } from "../../base/crash-point.ts";
import { EngineError, messageOf } from "../../base/errors.ts";
import { unmountAt } from "../../kernel/files/mod.ts";
import { startHelper } from "../files/process.ts";
import type { Volume } from "../model.ts";
import { hostToResolve, isMountedVolume, mountCallOf, withAddress } from "./driver-options.ts";

/**
 * Volumes that must be mounted: this is done for the first user, and undone after the last. The kernel knows what is
 * mounted, so this survives a crash.
 */
export class MountedVolumes {
  readonly #users = new Map<string, Set<string>>();
  readonly #mutex = new KeyedMutex();
  /**
   * Whether `settle` was called. Before that a restarted daemon does not know who uses a volume, so it unmounts none.
   */
  #isSettled = false;

  /**
   * Mounts a volume for a user. Idempotent for the same user.
   * @throws {EngineError} in Docker's words when it cannot be mounted.
   */
  async acquire(volume: Volume, user: string): Promise<void> {
    await this.#mutex.run(volume.name, async () => {
      const users = this.#users.get(volume.name) ?? new Set();
      if (isMountedVolume(volume.options) && !isMountPoint(volume.mountpoint)) await mount(volume);
      crashPoint("volume.mounted");
      this.#users.set(volume.name, users.add(user));
    });
  }

  /** @returns whether the user had the volume. */
  async release(volume: Volume, user: string): Promise<boolean> {
    return await this.#mutex.run(volume.name, async () => {
      const users = this.#users.get(volume.name);
      const had = users?.delete(user) === true;
      if (!this.#isSettled || (users !== undefined && users.size > 0)) return had;
      this.#users.delete(volume.name);
      unmount(volume);
      return had;
    });
  }

  /** Records after a restart who uses the volumes. All others are unmounted. */
  settle(volumes: Iterable<Volume>, users: ReadonlyMap<string, ReadonlySet<string>>): void {
    this.#isSettled = true;
    for (const volume of volumes) {
      const own = users.get(volume.name) ?? new Set();
      if (own.size > 0) this.#users.set(volume.name, new Set(own));
      else unmount(volume);
    }
  }

  /** Called before a volume's directory is deleted, because mounted files are not ours to delete. */
  ensureUnmounted(volume: Volume): void {
    unmount(volume);
    if (isMountPoint(volume.mountpoint)) {
      throw new EngineError(
        "conflict",
        `remove ${volume.name}: something is mounted at ${volume.mountpoint}; unmount it first`,
      );
    }
  }
}

async function mount(volume: Volume): Promise<void> {
  let { options } = volume;
  const name = hostToResolve(options);
  const fail = (reason: string, cause?: unknown) =>
    new EngineError(
      "internal",
      `error while mounting volume '${volume.mountpoint}': failed to mount local volume: ${reason}`,
      { cause },
    );
  if (name !== undefined) {
    try {
      options = withAddress(options, (await lookup(name)).address);
    } catch (cause) {
      throw fail(`error resolving passed in network volume address: ${messageOf(cause)}`, cause);
    }
  }
  const call = mountCallOf(options);
  // The mount runs in a process of its own, so that a silent file server blocks nothing else.
  const request = { task: { kind: "mount", call, target: volume.mountpoint }, scratch: "" } as const;
  const helper = startHelper(
    { request, missing: () => fail("no such file or directory") },
    AbortSignal.timeout(180_000),
  );
  try {
    await helper.done;
  } catch (error) {
    if (!(error instanceof EngineError)) throw error;
    const shown = `mount ${call.source}:${volume.mountpoint}, flags: 0x${call.flags.toString(16)}`;
    const data = call.data === "" ? "" : `, data: ${call.data}`;
    const hint =
      error.message === "no such device" ? ` (this kernel has no file system ${JSON.stringify(call.type)})` : "";
    throw fail(`${shown}${data}: ${error.message}${hint}`, error);
  }
}

/** Removes all mounts at the volume's place. */
function unmount(volume: Volume): void {
  if (!isMountedVolume(volume.options)) return;
  while (isMountPoint(volume.mountpoint) && unmountAt(volume.mountpoint, "lazily"));
  crashPoint("volume.unmounted");
}

function isMountPoint(path: string): boolean {
  let real: string;
  try {
    real = realpathSync(path);
  } catch {
    return false;
  }
  const escaped = real.replace(/[ \t\n\\]/g, (char) => `\\${char.charCodeAt(0).toString(8).padStart(3, "0")}`);
  return readFileSync("/proc/self/mountinfo", "utf8").includes(` ${escaped} `);
}
