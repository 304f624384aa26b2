import { create } from "@bufbuild/protobuf";
import { type Duration, DurationSchema } from "@bufbuild/protobuf/wkt";
import * as z from "zod";
import { invalid } from "../../../lib/base/errors.ts";
import { getOwn } from "../../../lib/base/records.ts";

/** A number that is an int64 in Go. Values beyond JavaScript's precision become the nearest number. */
export const wholeNumber = z
  .number()
  .refine((value) => Number.isInteger(value) && Math.abs(value) < 2 ** 63)
  .nullish()
  .transform((value) => BigInt(value ?? 0));
/** A number that is a uint64 in Go. */
export const quantity = z
  .number()
  .refine((value) => Number.isInteger(value) && value >= 0 && value < 2 ** 64)
  .nullish()
  .transform((value) => BigInt(value ?? 0));

/** A field for which null means the same as missing. */
export function optional<T extends z.ZodType>(schema: T) {
  return schema.nullish().transform((value): z.output<T> | undefined => value ?? undefined);
}

export function listOf<T extends z.ZodType>(schema: T) {
  return z
    .array(schema)
    .nullish()
    .transform((value): z.output<T>[] => value ?? []);
}

/** Bytes in base64, decoded as Go does it. */
export const bytes = z
  .string()
  .refine((value) =>
    /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/.test(value.replace(/[\r\n]/g, "")),
  )
  .nullish()
  .transform((value) => new Uint8Array(Buffer.from(value ?? "", "base64")));

/**
 * Looks up a word, ignoring case.
 * @throws {EngineError} `invalid` with `refusal` for an unknown word.
 */
export function pick<T>(table: Readonly<Record<string, T>>, word: string, refusal: (word: string) => string): T {
  const lower = word.toLowerCase();
  if (!Object.hasOwn(table, lower)) throw invalid(refusal(word));
  return getOwn(table, lower) as T;
}

export function duration(nanoseconds: bigint): Duration {
  return create(DurationSchema, {
    seconds: nanoseconds / 1_000_000_000n,
    nanos: Number(nanoseconds % 1_000_000_000n),
  });
}
