// Parts of messages as text for people, in the forms that zone files and dig use.
import { headerSize, type Query, rcode, recordType, responseCode } from "./codec.ts";

/** Escapes make a name up to four times as long. */
const maxNameLength = 255;

const typeNames = new Map<number, string>(Object.entries(recordType).map(([name, type]) => [type, name]));

const rcodeNames = new Map<number, string>([
  [rcode.noError, "NOERROR"],
  [rcode.formatError, "FORMERR"],
  [rcode.serverFailure, "SERVFAIL"],
  [rcode.nameError, "NXDOMAIN"],
  [rcode.notImplemented, "NOTIMP"],
  [rcode.refused, "REFUSED"],
]);

/**
 * The name of the question, in at most 255 printable ASCII characters. A byte that no host name has is written as
 * `\DDD`, in decimal (RFC 1035 s5.1). The root is a dot.
 */
export function nameText({ name, bytes }: Query): string {
  if (name !== undefined) return name || ".";

  const labels: string[] = [];
  let offset = headerSize;
  for (let length = bytes[offset] ?? 0; length > 0; length = bytes[offset] ?? 0) {
    const label = bytes.subarray(offset + 1, offset + 1 + length);
    labels.push(Array.from(label, characterText).join(""));
    offset += 1 + length;
  }
  return labels.join(".").slice(0, maxNameLength);
}

function characterText(byte: number): string {
  const character = String.fromCharCode(byte);
  const isPlain = byte > 0x20 && byte < 0x7f && character !== ".";
  return isPlain ? character.toLowerCase() : `\\${String(byte).padStart(3, "0")}`;
}

/** Such as `AAAA`, or `TYPE99` for a rare type (RFC 3597 s5). */
export function typeText({ type }: Query): string {
  return typeNames.get(type) ?? `TYPE${type}`;
}

/** Such as `NXDOMAIN`. */
export function statusText(response: Uint8Array): string {
  const code = responseCode(response);
  return rcodeNames.get(code) ?? `RCODE${code}`;
}
