// This host's steps of volume moves. The leader decides their order, and may repeat them after a crash.
import { mkdir, readdir, readFile, rename, rmdir, statfs, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { KeyedMutex } from "../../base/async.ts";
import { crashPoint } from "../../base/crash-point.ts";
import { EngineError } from "../../base/errors.ts";
import { syncFileSystem } from "../../kernel/files/mod.ts";
import type { Volume } from "../model.ts";
import { runProgram } from "../user-paths/program.ts";
import { changedListIn, listChangedFiles } from "./changed-files.ts";
import { missingVolumeDirectory } from "./directories.ts";
import { isMountedVolume } from "./driver-options.ts";
import { anonymousLabel, isVolumeName, oldCopyName } from "./model.ts";
import { mountPointsIn } from "./mounted.ts";
import type { HostVolumes } from "./open.ts";
import { checkHasRsync, type RsyncConnection, type RsyncPass, receiveFiles, sendFiles } from "./rsync.ts";

interface TransfersOptions {
  readonly volumes: Pick<HostVolumes, "list" | "find" | "install" | "rename" | "holdersOf">;
  readonly dataRoot: string;
  readonly execRoot: string;
}

/** One volume of a move. */
interface Moved {
  readonly moveId: string;
  readonly name: string;
}

/** A file beside a volume's `_data`, with the id of the move that has brought it. */
const moveFile = "moved-by";
const oldCopyLabel = "weft.old-copy-of";
/** The space that a move needs besides the volumes: rsync writes a changed file anew, and the host needs some too. */
const spare = { share: 0.1, bytes: 100e6 };

export class VolumeTransfers {
  readonly #volumes: TransfersOptions["volumes"];
  readonly #volumesRoot: string;
  /** The lists of files are not on the volumes' disk, which may be too full for them. */
  readonly #runRoot: string;
  /** A step waits for the processes of a cancelled one of its move. */
  readonly #mutex = new KeyedMutex();

  constructor({ volumes, dataRoot, execRoot }: TransfersOptions) {
    this.#volumes = volumes;
    this.#volumesRoot = join(dataRoot, "volumes");
    this.#runRoot = join(execRoot, "volume-moves");
  }

  /** The volume's bytes on disk. */
  async measure(name: string, signal: AbortSignal): Promise<number> {
    return await diskBytes((await this.#findLocal(name, signal)).mountpoint, signal);
  }

  /** @throws {EngineError} if this host cannot send the volume. */
  async inspect(name: string, signal: AbortSignal): Promise<{ labels: Volume["labels"]; holders: readonly string[] }> {
    checkHasRsync();
    return { labels: (await this.#findLocal(name, signal)).labels, holders: this.#volumes.holdersOf(name) };
  }

  /** Lists the files for the pass `changed`. @returns whether there are any. */
  scan(request: Moved & { readonly isIncremental: boolean; readonly isLive: boolean }, signal: AbortSignal) {
    return this.#step(request, async () => {
      const { mountpoint } = await this.#findLocal(request.name, signal);
      return await listChangedFiles({ ...request, directory: mountpoint, lists: this.#lists(request) }, signal);
    });
  }

  send(request: Moved & RsyncConnection, signal: AbortSignal): Promise<void> {
    return this.#step(request, async () => {
      const { mountpoint } = await this.#findLocal(request.name, signal);
      const list = changedListIn(this.#lists(request));
      await sendFiles({ ...request, directory: mountpoint, list, root: await this.#rsyncRoot() }, signal);
      crashPoint("move.sent");
    });
  }

  /** Gives the volume the name of an old copy, so that no task finds it. */
  setAside(request: Moved): Promise<void> {
    return this.#step(request, () => this.#setAside(request));
  }

  /** Makes the staging directories. @throws {EngineError} if this host cannot take the volumes. */
  prepare(
    { moveId, names, bytes }: { readonly moveId: string; readonly names: readonly string[]; readonly bytes: number },
    signal: AbortSignal,
  ): Promise<void> {
    return this.#step({ moveId }, async () => {
      checkHasRsync();
      for (const name of names) {
        checkName(name);
        if (await this.#exists(name)) throw new EngineError("conflict", `it has a volume "${name}": remove that first`);
        await mkdir(join(this.#staging(moveId), name, "_data"), { recursive: true, mode: 0o755 });
      }
      const needed = bytes * (1 + spare.share) + spare.bytes - (await diskBytes(this.#staging(moveId), signal));
      const { bavail, bsize } = await statfs(this.#volumesRoot);
      if (needed > bavail * bsize) {
        const [has, needs] = [bavail * bsize, needed].map((count) => Math.round(count / 1e6));
        throw new EngineError("exhausted", `${this.#volumesRoot} has ${has} MB free, and the move needs ${needs} MB`);
      }
      crashPoint("move.prepared");
    });
  }

  receive(
    request: Moved & RsyncConnection & { readonly pass: RsyncPass; readonly isLive: boolean },
    signal: AbortSignal,
  ): Promise<void> {
    return this.#step(request, async () => {
      const directory = join(this.#staging(request.moveId), request.name, "_data");
      await receiveFiles({ ...request, directory, root: await this.#rsyncRoot() }, signal);
      crashPoint(request.isLive ? "move.received" : "move.received-last");
      // The sync in `install` then has little to write while the services are stopped.
      if (request.isLive && request.pass === "tree") await syncFileSystem(directory);
    });
  }

  /** Syncs the staged files to disk, and makes them a volume. The staging directory goes with its last one. */
  install(request: Moved & { readonly labels: Volume["labels"] }): Promise<void> {
    return this.#step(request, async () => {
      const path = join(this.#staging(request.moveId), request.name);
      await writeFile(join(path, moveFile), request.moveId);
      // With this label, a plain prune would delete the volume.
      const labels = Object.fromEntries(Object.entries(request.labels).filter(([key]) => key !== anonymousLabel));
      await this.#volumes.install(request.name, { path, labels });
      const staging = this.#staging(request.moveId);
      if ((await readdir(staging)).length === 0) await rmdir(staging);
      crashPoint("move.installed");
    });
  }

  /** Undoes `install`, if this move has done it. A container may have written to the volume, so it is not deleted. */
  uninstall(request: Moved): Promise<void> {
    return this.#step(request, async () => {
      const { name, moveId } = request;
      const isInstalledAs = async (directory: string) =>
        (await readFile(join(this.#volumesRoot, directory, moveFile), "utf8").catch(ignoreMissing)) === moveId;
      if (await this.#exists(name)) {
        if ((await isInstalledAs(name)) || (await isInstalledAs(oldCopyName(name, moveId))))
          await this.#setAside(request);
      } else if (await isInstalledAs(name)) {
        // weftd has ended before the directory became a volume.
        await mkdir(this.#staging(moveId), { recursive: true });
        await rename(join(this.#volumesRoot, name), join(this.#staging(moveId), name));
      }
    });
  }

  /** Deletes the staging directory and the lists of files. */
  end(moveId: string, signal: AbortSignal): Promise<void> {
    return this.#step({ moveId }, async () => {
      await runProgram(["rm", "-rf", "--one-file-system", this.#staging(moveId), join(this.#runRoot, moveId)], signal);
    });
  }

  async #step<T>({ moveId, name }: { readonly moveId: string; readonly name?: string }, act: () => Promise<T>) {
    if (!/^[a-z0-9]{25}$/.test(moveId))
      throw new EngineError("invalid", `${JSON.stringify(moveId)} is no id of a move`);
    if (name !== undefined) checkName(name);
    return await this.#mutex.run(moveId, act);
  }

  async #setAside({ name, moveId }: Moved): Promise<void> {
    await this.#volumes.rename(name, { name: oldCopyName(name, moveId), labels: { [oldCopyLabel]: name } });
    crashPoint("move.set-aside");
  }

  /** A volume whose files are all on the disk of this host's volumes. */
  async #findLocal(name: string, signal: AbortSignal): Promise<Volume> {
    const volume = await this.#volumes.find(name);
    const mounted = isMountedVolume(volume.options) ? volume.mountpoint : mountPointsIn(volume)[0];
    if (mounted !== undefined) {
      throw new EngineError("unsupported", `volume "${name}" has another file system mounted at ${mounted}`);
    }
    const missing = await missingVolumeDirectory(volume, signal);
    if (missing !== undefined) throw new EngineError("not-found", `volume "${name}" has lost its directory ${missing}`);
    return volume;
  }

  async #exists(name: string): Promise<boolean> {
    return (await this.#volumes.list()).some((volume) => volume.name === name);
  }

  /** No volume's name begins with a dot, so no container can use it. It outlives weftd, so that a move can go on. */
  #staging(moveId: string): string {
    return join(this.#volumesRoot, `.weft-move-${moveId}`);
  }

  #lists({ moveId, name }: Moved): string {
    return join(this.#runRoot, moveId, name);
  }

  async #rsyncRoot(): Promise<string> {
    const root = join(this.#runRoot, "root");
    await mkdir(root, { recursive: true, mode: 0o700 });
    return root;
  }
}

function checkName(name: string): void {
  if (!isVolumeName(name)) throw new EngineError("invalid", `${JSON.stringify(name)} is not a valid volume name`);
}

function ignoreMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code !== "ENOENT") throw error;
}

async function diskBytes(directory: string, signal: AbortSignal): Promise<number> {
  // du fails if a file vanishes meanwhile, but still prints the sum.
  const words = ["unshare", "--pid", "--kill-child", "sh", "-c", 'du -sx -B1 "$1/" || :', "sh", directory];
  const bytes = Number.parseInt(await runProgram(words, signal), 10);
  if (Number.isNaN(bytes)) throw new EngineError("internal", `cannot measure ${directory}`);
  return bytes;
}
