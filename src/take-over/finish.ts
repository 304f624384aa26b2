import { lstatSync, readdirSync, readlinkSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { crashPoint } from "../base/crash-point.ts";
import { EngineError } from "../base/errors.ts";
import { noteMovedLinks, openContainerd } from "../engine/mod.ts";
import { hostPaths, isAnswering, type Say } from "../host/mod.ts";
import { exchangePaths, syncFileSystem } from "../kernel/files/mod.ts";
import { type Move, readNote, writeNote } from "./note.ts";

const { dataRoot, execRoot, socket } = hostPaths;

/**
 * Makes Weft independent of Docker's directories: what its links lead to changes places with them, while everything
 * runs. Nothing is copied. There is no way back to Docker afterwards. Can be repeated after an interruption.
 */
export async function finish(say: Say, signal: AbortSignal): Promise<void> {
  const note = readNote(dataRoot);
  if (note?.phase !== "done" && note?.phase !== "finishing") {
    throw new EngineError("conflict", "there is nothing to finish: this host runs on no take-over");
  }
  const { dockerRoot: root } = note;
  if (!canMove(root, dataRoot)) {
    const text = `${root} is on another disk than ${dataRoot}, so its files would have to be copied: keep it where it is`;
    throw new EngineError("unsupported", `cannot make Weft independent of Docker's directories: ${text}`);
  }
  if (!(await isAnswering(socket)))
    throw new EngineError("unavailable", "weftd does not answer: start it with 'weft up'");
  // The links disappear one after another, so the whole list is noted first.
  const moves = note.phase === "finishing" ? note.moves : findLinks(root);
  await writeNote(dataRoot, { ...note, phase: "finishing", moves: [...moves] });
  signal.throwIfAborted();
  for (const move of moves) {
    bringHome(move);
    crashPoint("take-over.moved");
  }
  await syncFileSystem(dataRoot);
  await using containerd = openContainerd({
    socketPath: join(execRoot, "containerd/containerd.sock"),
    namespace: "moby",
  });
  const places = new Map(moves.map(({ from, to }) => [from, to]));
  await noteMovedLinks(containerd, (directory) => places.get(directory), signal);
  await writeNote(dataRoot, { ...note, phase: "finished", moves: [] });
  say(`Weft has all files in ${dataRoot}. Docker cannot start with ${root} any more: delete it when you like.`);
}

/** Whether files can be renamed from one directory into the other. Two mounts of one disk are also apart. */
function canMove(from: string, to: string): boolean {
  const [there, here] = [from, to].map((directory) => join(directory, ".weft-probe")) as [string, string];
  writeFileSync(there, "");
  try {
    renameSync(there, here);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EXDEV") return false;
    throw error;
  } finally {
    for (const path of [there, here]) rmSync(path, { force: true });
  }
}

/** Finds every link in Weft's data root that leads into Docker's. */
function findLinks(root: string): readonly Move[] {
  const snapshots = join(dataRoot, "containerd/io.containerd.snapshotter.v1.overlayfs/snapshots");
  const directories = [
    ...[join(dataRoot, "volumes")],
    ...[snapshots, join(dataRoot, "containers")].flatMap((parent) =>
      readdirSync(parent).map((name) => join(parent, name)),
    ),
  ];
  return directories.flatMap((directory) =>
    readdirSync(directory, { withFileTypes: true }).flatMap((entry): readonly Move[] => {
      if (!entry.isSymbolicLink()) return [];
      const to = join(directory, entry.name);
      const from = readlinkSync(to);
      return from.startsWith(`${root}/`) ? [{ from, to }] : [];
    }),
  );
}

/**
 * Exchanges a link with what it leads to. The old place becomes a link to the new one, for programs that use the old
 * path. Idempotent.
 */
function bringHome({ from, to }: Move): void {
  const [there, here] = [from, to].map((path) => lstatSync(path, { throwIfNoEntry: false }));
  // It was removed meanwhile.
  if (there === undefined || here === undefined) return;
  if (here.isSymbolicLink() && !there.isSymbolicLink()) {
    exchangePaths(from, to);
    crashPoint("take-over.exchanged");
  }
  if (lstatSync(from).isSymbolicLink() && readlinkSync(from) !== to) {
    rmSync(from);
    symlinkSync(to, from);
  }
}
