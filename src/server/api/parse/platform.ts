// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import * as z from "zod";
import { withFieldNames } from "../../../lib/api/go-json.ts";
import { invalid } from "../../../lib/base/errors.ts";

const wireForm = z.object({
  os: z.string().optional(),
  architecture: z.string().optional(),
  variant: z.string().optional(),
});

/**
 * Parses a `platform` parameter, which is JSON in newer requests and `linux/arm64` in older ones; undefined if it is
 * missing.
 *
 * @throws {EngineError} `invalid`.
 */
export function parsePlatformQuery(text: string): string | undefined {
  if (text === "") return undefined;
  if (!text.startsWith("{")) return text;
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch (cause) {
    throw invalid(`failed to parse platform: ${String(cause)}`);
  }
  const parsed = wireForm.safeParse(withFieldNames(wireForm, json));
  if (!parsed.success) throw invalid("failed to parse platform: its fields are not strings");
  const { os = "", architecture = "", variant = "" } = parsed.data;
  if (os === "" || architecture === "") {
    throw invalid("both OS and Architecture must be provided: failed to parse platform");
  }
  return [os, architecture, variant].filter((part) => part !== "").join("/");
}
