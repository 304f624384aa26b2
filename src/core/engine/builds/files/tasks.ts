import { closeSync, openSync, readFileSync } from "node:fs";
import { basename, dirname } from "node:path/posix";
import { ConfinedPath, withDirectoryCache } from "../../../kernel/files/mod.ts";
import { packContents } from "../../files/pack.ts";
import { writeAll } from "../../files/unpack.ts";
import { ContextCache } from "./context-cache.ts";
import { digestOf } from "./context-index.ts";
import { digestSelection } from "./digest.ts";
import { type FeedMemory, readFeed } from "./feed.ts";
import { linkLayer } from "./link-layer.ts";
import { listDeleted } from "./list-deleted.ts";
import { parseMode } from "./mode.ts";
import { asItIs, NewLayer, type Owner, root } from "./new-layer.ts";
import { packLayer } from "./pack-layer.ts";
import { receiveArchive, receivePackets } from "./receive.ts";
import { type Selection, select } from "./select.ts";
import { entryOf, follow, rootOf, type Tree } from "./tree.ts";

/** Work on files that may take long. It is done in a thread of its own. */
export type FilesTask =
  | CopyTask
  | ReceiveTask
  /** Gives a digest of the files. */
  | { readonly kind: "digest"; readonly selection: Selection; readonly index: string | undefined }
  | {
      readonly kind: "directory";
      readonly upper: string;
      readonly lower: Tree;
      readonly path: string;
      readonly owner: Owner;
    }
  /** Gives `to`, which is empty, all files of a layer, in overlay's form. Gives an empty text if it cannot. */
  | { readonly kind: "link"; readonly from: string; readonly to: string }
  /** Copies the files of a tree into a directory. */
  | { readonly kind: "flatten"; readonly tree: Tree; readonly to: string; readonly links: "always" | undefined }
  /** Packs the content of a directory into a file. */
  | { readonly kind: "pack"; readonly directory: string; readonly to: string }
  /** Writes the archive of a layer that deletes nothing into an open file. Gives its digest. */
  | { readonly kind: "archive"; readonly layer: string; readonly fd: number }
  /** Lists at `place` what layers delete. Gives an empty text if they delete nothing. */
  | { readonly kind: "deleted"; readonly layers: Tree; readonly lower: Tree; readonly place: string };

/** Gives the digest of the index. */
export interface ReceiveTask {
  readonly kind: "receive";
  /** `packets` is fsutil's protocol, as BuildKit's clients speak it. */
  readonly form: "archive" | "packets";
  readonly feed: FeedMemory;
  /** Where the files are kept. */
  readonly place: string;
}

export interface CopyTask {
  readonly kind: "copy";
  /** The directory of the new layer, and the layers below it. */
  readonly upper: string;
  readonly lower: Tree;
  readonly selection: Selection;
  /** It ends with `/` if it must be a directory. */
  readonly destination: string;
  /** Undefined: each file keeps its owner. */
  readonly owner: Owner | undefined;
  /** The value of `--chmod`. */
  readonly mode: string;
  /** Whether files of the source may get a second name in the layer. */
  readonly links: "once" | undefined;
}

/**
 * @param send gets what the task has to say before it is done.
 * @throws {NothingSelected} if an instruction names files that are not there.
 */
export function perform(task: FilesTask, send: (bytes: Uint8Array) => void = () => {}): string {
  return withDirectoryCache(() => dispatch(task, send));
}

function dispatch(task: FilesTask, send: (bytes: Uint8Array) => void): string {
  switch (task.kind) {
    case "receive": {
      const files = new ContextCache(task.place);
      const source = readFeed(task.feed);
      if (task.form === "archive") receiveArchive(source, files);
      else receivePackets(source, files, send);
      files.finish();
      return digestOf(readFileSync(`${task.place}/index`));
    }
    case "copy":
      copy(task);
      return "";
    case "digest":
      return digestSelection(task.selection, task.index);
    case "directory":
      new NewLayer(task.upper, task.lower).makeDirectory(task.path, task.owner);
      return "";
    case "link":
      return linkLayer(new ConfinedPath(task.from), new ConfinedPath(task.to)) ? task.to : "";
    case "flatten": {
      const source = entryOf(task.tree);
      if (source !== undefined) new NewLayer(task.to, []).copyContent(source, "/", { ...asItIs, ...linksOf(task) });
      return "";
    }
    case "pack": {
      const file = openSync(task.to, "wx", 0o600);
      try {
        packContents(task.directory, (bytes) => writeAll(file, bytes));
      } finally {
        closeSync(file);
      }
      return "";
    }
    case "archive":
      return packLayer(task.layer, task.fd);
    case "deleted": {
      const place = new ConfinedPath(dirname(task.place), basename(task.place));
      const [added, before] = [rootOf(task.layers), rootOf(task.lower)];
      listDeleted({ added, before, after: [...added, ...before] }, place);
      return place.lstat() === undefined ? "" : task.place;
    }
  }
}

function copy(task: CopyTask): void {
  const { upper, lower, selection, destination, owner } = task;
  const layer = new NewLayer(upper, lower);
  const selected = select(selection);
  const mode = parseMode(task.mode);
  const isDirectory =
    destination.endsWith("/") ||
    selection.hasParents ||
    follow(layer.tree, destination).entry?.stat.isDirectory() === true;
  for (const { entry, name, isLeftOut } of selected) {
    const options = { owner, mode, isLeftOut, ...linksOf(task) };
    if (entry.stat.isDirectory()) {
      layer.copyContent(entry, selection.hasParents ? `${destination}/${name}` : destination, options);
      continue;
    }
    // A link at the destination is followed, as if the file was written there.
    const { path } = follow(layer.tree, isDirectory ? `${destination}/${name}` : destination);
    const directory = layer.makeDirectory(dirname(path), owner ?? root);
    layer.copy(entry, directory, path.slice(path.lastIndexOf("/") + 1), options);
  }
}

function linksOf<L>({ links }: { readonly links: L | undefined }): { readonly links?: L } {
  return links === undefined ? {} : { links };
}
