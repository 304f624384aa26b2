// The little of DER (ITU-T X.690) that a worker needs. The X.509 library takes many times as long at its first use.
import { EngineError } from "../../../lib/base/errors.ts";

export const tags = { integer: 0x02, bitString: 0x03, objectId: 0x06, sequence: 0x30, context0: 0xa0 } as const;

/** In the first byte of a length, this bit means that the other bits count the bytes of the length. */
const longForm = 0x80;

/** An element with fewer than 65,536 bytes of content. */
export function encodeElement(tag: number, ...parts: readonly Uint8Array[]): Uint8Array {
  const content = Buffer.concat(parts);
  return Buffer.concat([Uint8Array.of(tag, ...encodeLength(content.length)), content]);
}

function encodeLength(bytes: number): readonly number[] {
  if (bytes < longForm) return [bytes];
  if (bytes < 0x100) return [longForm | 1, bytes];
  return [longForm | 2, bytes >> 8, bytes & 0xff];
}

/**
 * The elements in a sequence, each with its tag and length.
 * @throws {EngineError} `invalid` if a length is indefinite or exceeds the data.
 */
export function decodeSequence(sequence: Uint8Array): readonly Uint8Array[] {
  const elements: Uint8Array[] = [];
  let rest = sequence.subarray(decodeHeader(sequence).headerBytes);
  while (rest.length > 0) {
    const { totalBytes } = decodeHeader(rest);
    elements.push(rest.subarray(0, totalBytes));
    rest = rest.subarray(totalBytes);
  }
  return elements;
}

function decodeHeader(data: Uint8Array): { readonly headerBytes: number; readonly totalBytes: number } {
  const first = data[1] ?? 0;
  const isLong = first >= longForm;
  const headerBytes = isLong ? 2 + first - longForm : 2;
  const contentBytes = isLong ? data.subarray(2, headerBytes).reduce((sum, byte) => sum * 0x100 + byte, 0) : first;

  const totalBytes = headerBytes + contentBytes;
  if (first === longForm || totalBytes > data.length) {
    throw new EngineError(
      "invalid",
      "cannot read a certificate: expected DER, found an element without a valid length",
    );
  }
  return { headerBytes, totalBytes };
}
