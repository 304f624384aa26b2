import { join } from "node:path";
import { crashPoint } from "../base/crash-point.ts";
import { EngineError } from "../base/errors.ts";
import { noteMovedLinks, openContainerd } from "../engine/mod.ts";
import { hostPaths, isAnswering, type Say } from "../host/mod.ts";
import { syncFileSystem } from "../kernel/files/mod.ts";
import { bringHome, canMove, findLinks } from "./docker-root.ts";
import { readNote, writeNote } from "./note.ts";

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
