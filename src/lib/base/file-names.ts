import { isUtf8 } from "node:buffer";

/**
 * File names consist of bytes, which are not always UTF-8: old systems wrote Latin-1. In a text, each invalid byte
 * becomes a lone surrogate, U+DC00 plus the byte (as in Python), so that no name is lost and no two names become equal.
 * JSON can contain such texts.
 */

const replacement = "\ufffd";
const escaped = /([\udc80-\udcff])/u;

/** Converts a name or path from the kernel into text. */
export function textOfName(bytes: Uint8Array): string {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("utf8");
  if (!text.includes(replacement)) return text;
  let exact = "";
  for (let at = 0; at < bytes.length;) {
    const length = [1, 2, 3, 4].find((count) => isUtf8(bytes.subarray(at, at + count)));
    exact +=
      length === undefined
        ? String.fromCharCode(0xdc00 + (bytes[at] as number))
        : Buffer.from(bytes.subarray(at, at + length)).toString("utf8");
    at += length ?? 1;
  }
  return exact;
}

/** Converts the text of a name or path into its bytes. */
export function bytesOfName(name: string): Buffer {
  if (name.isWellFormed()) return Buffer.from(name);
  return Buffer.concat(
    name
      .split(escaped)
      .map((part) => (escaped.test(part) ? Buffer.of(part.charCodeAt(0) - 0xdc00) : Buffer.from(part))),
  );
}

/** The path in the form that Node's own calls need. */
export function pathOfName(name: string): string | Buffer {
  return name.isWellFormed() ? name : bytesOfName(name);
}

/** Whether Node may have lost bytes of a name. If so, it must be read as bytes. */
export function mayBeCut(text: string): boolean {
  return text.includes(replacement);
}
