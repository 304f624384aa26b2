import { DecodeError } from "../../../lib/base/errors.ts";

export interface UserDataEntry {
  readonly type: number;
  /** A view of the decoded bytes, not a copy. */
  readonly value: Uint8Array;
}

/**
 * Splits the notes that nft stores with an object (libnftnl/udata.h). Each is a u8 type, a u8 length and the value.
 * The kernel does not check them.
 * @throws {DecodeError}
 */
export function decodeUserData(bytes: Uint8Array = new Uint8Array()): readonly UserDataEntry[] {
  const entries: UserDataEntry[] = [];
  for (let at = 0; at < bytes.length;) {
    const type = bytes[at] ?? 0;
    const length = bytes[at + 1] ?? 0;
    const end = at + 2 + length;
    if (end > bytes.length) throw new DecodeError("nftables user data", at, `${end - bytes.length} bytes are missing`);
    entries.push({ type, value: bytes.subarray(at + 2, end) });
    at = end;
  }
  return entries;
}
