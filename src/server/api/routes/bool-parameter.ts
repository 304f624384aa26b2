// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import type { Call } from "../../../lib/api/call.ts";
import { invalid } from "../../../lib/base/errors.ts";
import { notGoBool, parseGoBool } from "../../../lib/base/go-values.ts";

/**
 * Does the same as Go's ParseBool, which Docker uses for a few parameters.
 * @throws {EngineError} `invalid` in Docker's words.
 */
export function parseBoolParameter(call: Call, name: string): boolean {
  const text = call.query.text(name);
  const value = text === "" ? false : parseGoBool(text);
  if (value === undefined) throw invalid(`invalid value for ${name}: ${text}: ${notGoBool(text)}`);
  return value;
}
