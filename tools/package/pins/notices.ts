// The licence notices of the libraries that are compiled into Debian's Go programs. A program's package names these
// libraries, but their notices are in some two hundred other packages. go-notices.txt has those for the pins.
import { existsSync, globSync, mkdtempDisposableSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { run } from "../run.ts";
import type { Archive, IndexEntry } from "./archive.ts";
import { type Pin, parseSource } from "./model.ts";

/** Texts by their source package, as NAME=VERSION. */
export type Notices = ReadonlyMap<string, string>;

export const noticesFile = join(import.meta.dirname, "go-notices.txt");

export function readNotices(file = noticesFile): Notices {
  const sections = readFileSync(file, "utf8")
    .split(/^== Library: /m)
    .slice(1);
  return new Map(
    sections.flatMap((section) => {
      const [heading = "", ...lines] = section.split(/\r?\n/);
      return heading.split(" ").map((source) => [source, lines.join("\n").trim()] as const);
    }),
  );
}

/** Libraries with the same text share a section. */
export function formatNotices(notices: Notices): string {
  const byText = Map.groupBy(
    [...notices.keys()].toSorted((a, b) => (a < b ? -1 : 1)),
    (source) => notices.get(source),
  );
  return Array.from(byText, ([text, sources]) => `== Library: ${sources.join(" ")}\n\n${text}\n`).join("\n");
}

/** Downloads the notices that are not `known`. @throws {Error} if a library has none. */
export async function noticesOf(
  pin: Pin,
  { archive, known }: { readonly archive: Archive; readonly known: Notices },
): Promise<Notices> {
  const notices = new Map<string, string>();
  for (const source of pin.packages[0].builtUsing) {
    const text =
      known.get(source) ??
      (await downloadNotice(source, { archive, pin })) ??
      // A suite may drop a library or a Go compiler, and keep the programs that were built with it.
      [...known].findLast(([other]) => projectOf(other) === projectOf(source))?.[1];
    if (text === undefined) {
      throw new Error(`${pin.program} contains ${source}, but no package of ${pin.suite} has its licence`);
    }
    notices.set(source, text);
  }
  return notices;
}

function projectOf(source: string): string {
  return parseSource(source).name.replace(/^golang-[\d.]+$/, "golang");
}

/** A suite has packages only of the library's newest version, so the notice is that version's. */
async function downloadNotice(
  source: string,
  { archive, pin }: { readonly archive: Archive; readonly pin: Pin },
): Promise<string | undefined> {
  const index = await archive.index(pin.suite, pin.architecture);
  const prefix = `${parseSource(source).name}=`;
  const isLibrary = ({ name }: IndexEntry) => Number(name.endsWith("-dev"));
  const candidates = [...index.values()]
    .filter((entry) => entry.source.startsWith(prefix))
    .toSorted((a, b) => isLibrary(b) - isLibrary(a) || a.sizeBytes - b.sizeBytes);
  for (const candidate of candidates) {
    using work = mkdtempDisposableSync(join(tmpdir(), "weft-notice-"));
    const extract = 'dpkg-deb --fsys-tarfile "$0" | tar -x ./usr/share/doc';
    await run(work.path, "sh", "-c", extract, await archive.download(candidate));
    const text = noticeIn(work.path, candidate.name);
    if (text !== undefined) return text;
  }
  return undefined;
}

/** An unpacked package's copyright file, and the NOTICE files that the Apache licence requires us to pass on. */
export function noticeIn(root: string, name: string): string | undefined {
  const directory = join(root, "usr/share/doc", name);
  if (!existsSync(join(directory, "copyright"))) return undefined;
  const texts = ["copyright", ...globSync("NOTICE*", { cwd: directory }).toSorted()].map((file) => {
    const content = readFileSync(join(directory, file));
    return (file.endsWith(".gz") ? gunzipSync(content) : content).toString().replaceAll("\r\n", "\n").trim();
  });
  return texts.join("\n\n");
}

/** Joins notices, and adds the common licences that they only name, because other systems than Debian lack these files. */
export function withCommonLicences(notices: readonly string[]): string {
  const paths = new Set(notices.join().match(/\/usr\/share\/common-licenses\/[\w.-]*\w/g));
  const texts = [...paths].filter(existsSync).map((path) => `${path}:\n\n${readFileSync(path, "utf8")}`);
  return [...notices, ...texts].join(`\n${"=".repeat(79)}\n\n`);
}
