import { DecodeError } from "../../base/errors.ts";
import type { IpAddress } from "../../base/ip.ts";
import { isTruncated, type Query, rcode, recordType, responseCode } from "./codec.ts";
import { addressesIn, readRecords } from "./resolved-addresses.ts";

/** Two names and five numbers, of which the last is the time to live of negative answers (RFC 2308 s4). */
const minSoaBytes = 22;
/** An OPT record without options. */
const plainOptBytes = 11;
/** The time to live is this far before a record's data. */
const ttlBeforeData = 6;

/** An upstream's answer to an A or AAAA query, with the offsets of what changes when it is repeated. */
export interface AddressAnswer {
  readonly bytes: Buffer;
  /** As `resolvedAddresses` returns them. */
  readonly addresses: readonly IpAddress[] | undefined;
  /** The shortest time to live of its records; above 0. */
  readonly ttlSeconds: number;
  readonly ttlOffsets: readonly number[];
  readonly addressOffsets: readonly number[];
}

/**
 * Whether this is a recursive query for addresses without EDNS options or a signature. A client's subnet, for example,
 * makes an answer valid only there.
 */
export function isPlainAddressQuery({ bytes, type, isInternet, questionEnd, ednsSize }: Query): boolean {
  const isRecursive = ((bytes[2] ?? 0) & 0x01) !== 0;
  const isPlain = bytes.length === questionEnd + (ednsSize === undefined ? 0 : plainOptBytes);
  return isInternet && isRecursive && isPlain && (type === recordType.A || type === recordType.AAAA);
}

/** Undefined if the response must not be repeated: an error, truncated, malformed, or without a time to live. */
export function decodeAddressAnswer(query: Query, response: Uint8Array): AddressAnswer | undefined {
  if (response.length < query.questionEnd || isTruncated(response) || responseCode(response) !== rcode.noError)
    return undefined;
  try {
    return decodeRecords(query, Buffer.from(response.buffer, response.byteOffset, response.length));
  } catch (error) {
    if (error instanceof DecodeError) return undefined;
    throw error;
  }
}

function decodeRecords(query: Query, bytes: Buffer): AddressAnswer | undefined {
  const answerCount = bytes.readUInt16BE(6);
  const records = readRecords(query, bytes, answerCount + bytes.readUInt16BE(8) + bytes.readUInt16BE(10));
  // In the place of a time to live, OPT has the upper bits of the response code, and flags (RFC 6891 s6.1.3).
  if (records.some(({ type, at }) => type === recordType.OPT && bytes[at - ttlBeforeData] !== 0)) return undefined;
  const ttlOffsets = records.filter(({ type }) => type !== recordType.OPT).map(({ at }) => at - ttlBeforeData);
  const answers = records.slice(0, answerCount);
  const found = answers.filter(({ type }) => type === query.type);
  const limits = [...ttlOffsets];
  if (found.length === 0) {
    const soa = records.find(({ type, length }) => type === recordType.SOA && length >= minSoaBytes);
    if (soa === undefined) return undefined;
    limits.push(soa.at + soa.length - 4);
  }
  // A value with the highest bit set counts as 0 (RFC 2181 s8).
  const ttlSeconds = Math.min(...limits.map((at) => bytes.readInt32BE(at)));
  if (ttlSeconds <= 0) return undefined;
  const addresses = addressesIn(bytes, answers);
  const isOneSet = found.every(({ name, length }) => name === found[0]?.name && length === addressBytes(query));
  if (!isOneSet || found.length !== (addresses?.length ?? 0)) return undefined;
  return { bytes, addresses, ttlSeconds, ttlOffsets, addressOffsets: found.map(({ at }) => at) };
}

/**
 * Repeats an answer for a query that differs from the first one only in its id.
 * @param ageSeconds a whole number up to the answer's time to live.
 * @param rotation the index of the address that comes first, modulo their number.
 */
export function repeatAnswer(
  query: Query,
  { bytes, ttlOffsets, addressOffsets }: AddressAnswer,
  { ageSeconds, rotation }: { readonly ageSeconds: number; readonly rotation: number },
): Uint8Array {
  const out = Buffer.from(bytes);
  out.writeUInt16BE(query.id, 0);
  for (const at of ttlOffsets) out.writeUInt32BE(bytes.readUInt32BE(at) - ageSeconds, at);
  if (rotation === 0) return out;
  for (const [index, to] of addressOffsets.entries()) {
    const from = addressOffsets[(index + rotation) % addressOffsets.length] ?? to;
    bytes.copy(out, to, from, from + addressBytes(query));
  }
  return out;
}

function addressBytes({ type }: Query): number {
  return type === recordType.A ? 4 : 16;
}
