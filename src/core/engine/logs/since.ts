import type { FileHandle } from "node:fs/promises";

const blockBytes = 512 << 10;
/** V8 makes texts of this length much faster than longer ones, for which it takes new pages from the system. */
const sliceBytes = 64 << 10;
const newline = 10;
/** The length of a time up to its seconds. Docker leaves out zeros at the end of the fraction. */
const secondsLength = "2006-01-02T15:04:05".length;

/**
 * The position of the first entry from `start` to `end` that is not from an earlier second than `since`; undefined if there
 * is none. All entries are searched, without being parsed. A binary search would miss lines after the clock was set back.
 */
export async function findSince(
  file: FileHandle,
  { since, start, end }: { readonly since: string; readonly start: number; readonly end: number },
  signal: AbortSignal,
): Promise<number | undefined> {
  const pattern = new RegExp(`"time":"${notBefore(since.slice(0, secondsLength))}`);
  const block = Buffer.allocUnsafe(blockBytes);
  for (let position = start; position < end;) {
    signal.throwIfAborted();
    const { bytesRead } = await file.read(block, 0, Math.min(blockBytes, end - position), position);
    const length = block.subarray(0, bytesRead).lastIndexOf(newline) + 1;
    // This entry is incomplete or longer than a block, and is left to the reader.
    if (length === 0) return position;
    for (let at = 0; at < length;) {
      const sliceEnd = block.indexOf(newline, Math.min(at + sliceBytes, length - 1)) + 1;
      const found = block.toString("latin1", at, sliceEnd).search(pattern);
      if (found >= 0) return position + block.lastIndexOf(newline, at + found) + 1;
      at = sliceEnd;
    }
    position += length;
  }
  return undefined;
}

/** A regular expression for the beginnings of all texts that do not sort before this one. Pure. */
function notBefore(text: string): string {
  const escaped = (code: number) => `\\x${code.toString(16).padStart(2, "0")}`;
  const codes = [...Buffer.from(text, "latin1")];
  return codes.reduceRight((rest, code) => `(?:${escaped(code)}${rest}|[^\\x00-${escaped(code)}])`, "");
}
