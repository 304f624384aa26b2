// EDNS is between two neighbours, so a forwarder passes an option on only if its RFC says so (RFC 6891 s6.1.1).
// A client takes all answers from one address for one server's. After an upstream's cookie, c-ares drops those without one.
//
// The data of OPT is a list of options: 0 be16 code, 2 be16 length, 4 value (RFC 6891 s6.1.2).
import { DecodeError } from "../../base/errors.ts";
import { decodeQuery, type Query, recordType, skipName } from "./codec.ts";

const relayedOptions: ReadonlySet<number> = new Set([
  // The DNSSEC algorithms that the client understands: DAU, DHU and N3U (RFC 6975 s4.2.2).
  5, 6, 7,
  // The client's subnet (RFC 7871). Answers to such queries are not cached.
  8,
  // Extended errors (RFC 8914 s3).
  15,
]);
const signatureTypes: ReadonlySet<number> = new Set([recordType.SIG, recordType.TSIG]);
const optionHeadSize = 4;
/** Type, class, time to live and length, between a record's name and its data. */
const fixedFieldsSize = 10;
const pointerBits = 0xc000;

/** The offsets of a record and of its data. */
interface RecordSpan {
  readonly type: number;
  readonly start: number;
  readonly dataStart: number;
  readonly end: number;
}

/** The query as upstreams get it. */
export function relayedQuery(query: Query): Query {
  const bytes = withRelayedOptions(query, query.bytes);
  return bytes === query.bytes ? query : decodeQuery(bytes);
}

/**
 * The query's bytes or its answer, without the options that must not be relayed. A signed message stays whole, because
 * its signature covers them. So does one whose records are cut off, in which no client finds an option.
 */
export function withRelayedOptions({ questionEnd }: Query, message: Uint8Array): Uint8Array {
  const hasAdditionalRecords = message[10] !== 0 || message[11] !== 0;
  if (!hasAdditionalRecords) return message;

  const bytes = Buffer.from(message.buffer, message.byteOffset, message.length);
  const additional = additionalRecords(bytes, questionEnd);
  const [opt, repeatedOpt] = additional.filter(({ type }) => type === recordType.OPT);
  if (opt === undefined || additional.some(({ type }) => signatureTypes.has(type))) return message;

  const options = relayedOptionsIn(bytes.subarray(opt.dataStart, opt.end));
  const removedBytes = opt.end - opt.dataStart - options.length;
  if (removedBytes === 0 && repeatedOpt === undefined) return message;

  const countToOpt = additional.indexOf(opt) + 1;
  const later = movedRecords(bytes, additional.slice(countToOpt), { from: opt.end, byBytes: removedBytes });
  const out = Buffer.concat([bytes.subarray(0, opt.dataStart), options, ...later]);
  out.writeUInt16BE(options.length, opt.dataStart - 2);
  out.writeUInt16BE(countToOpt + later.length, 10);
  return out;
}

/** The records of the additional section, up to the first that is malformed. */
function additionalRecords(bytes: Buffer, questionEnd: number): readonly RecordSpan[] {
  const earlier = bytes.readUInt16BE(6) + bytes.readUInt16BE(8);
  const records: RecordSpan[] = [];
  let start = questionEnd;
  for (let index = 0; index < earlier + bytes.readUInt16BE(10); index++) {
    const record = recordAt(bytes, start);
    if (record === undefined) break;
    if (index >= earlier) records.push(record);
    start = record.end;
  }
  return records;
}

function recordAt(bytes: Buffer, start: number): RecordSpan | undefined {
  try {
    const dataStart = skipName(bytes, start) + fixedFieldsSize;
    if (dataStart > bytes.length) return undefined;
    const end = dataStart + bytes.readUInt16BE(dataStart - 2);
    const type = bytes.readUInt16BE(dataStart - fixedFieldsSize);
    return end > bytes.length ? undefined : { type, start, dataStart, end };
  } catch (error) {
    if (error instanceof DecodeError) return undefined;
    throw error;
  }
}

function relayedOptionsIn(data: Buffer): Buffer {
  const kept: Buffer[] = [];
  let start = 0;
  while (start + optionHeadSize <= data.length) {
    const end = start + optionHeadSize + data.readUInt16BE(start + 2);
    if (end <= data.length && relayedOptions.has(data.readUInt16BE(start))) kept.push(data.subarray(start, end));
    start = end;
  }
  return Buffer.concat(kept);
}

/**
 * Copies of the records after OPT, with their names' pointers corrected for the bytes that it has lost. They end before
 * the first that is no address, because its data may have pointers too. A client can do without additional records.
 */
function movedRecords(
  bytes: Buffer,
  records: readonly RecordSpan[],
  move: { readonly from: number; readonly byBytes: number },
): readonly Buffer[] {
  const moved: Buffer[] = [];
  for (const { type, start, end } of records) {
    if (type !== recordType.A && type !== recordType.AAAA) break;

    const record = Buffer.from(bytes.subarray(start, end));
    const at = afterLabels(record);
    const target = record.readUInt16BE(at) - pointerBits;
    if (target >= move.from) record.writeUInt16BE(pointerBits + target - move.byBytes, at);
    moved.push(record);
  }
  return moved;
}

/** The offset of the pointer or zero that ends a record's name. */
function afterLabels(record: Buffer): number {
  let at = 0;
  while (record.readUInt8(at) !== 0 && record.readUInt16BE(at) < pointerBits) at += 1 + record.readUInt8(at);
  return at;
}
