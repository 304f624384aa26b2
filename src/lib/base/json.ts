/**
 * The limit for nested values. Docker's own documents have a dozen levels. With many more, code that walks through them
 * by recursion would run out of stack.
 */
const maximumLevels = 1000;

/**
 * Does the same as `JSON.parse` for text from others, which may not be nested too deeply.
 * @throws {SyntaxError}
 */
export function parseForeignJson(text: string): unknown {
  // compat: Go's words
  if (levelsOf(text) > maximumLevels) throw new SyntaxError("exceeded max depth");
  return JSON.parse(text);
}

/**
 * Parses a JSON object, for code that checks a field or two itself or must not load a schema library.
 * @throws {SyntaxError}
 */
export function parseJsonObject(text: string): Readonly<Record<string, unknown>> {
  const value: unknown = JSON.parse(text);
  if (!isObject(value)) throw new SyntaxError("expected a JSON object");
  return value;
}

/** Parses a JSON array of objects, such as the output of `ip -json`. @throws {SyntaxError} */
export function parseJsonObjects(text: string): readonly Readonly<Record<string, unknown>>[] {
  const value: unknown = JSON.parse(text);
  if (!Array.isArray(value) || !value.every(isObject)) throw new SyntaxError("expected a JSON array of objects");
  return value;
}

export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

const [quote, backslash] = [0x22, 0x5c];
const opening = new Set([0x5b, 0x7b]);
const closing = new Set([0x5d, 0x7d]);

/** Counts the levels of valid JSON, but stops one above the limit. */
function levelsOf(text: string): number {
  // Each level needs two characters, so this text cannot have too many levels.
  if (text.length <= 2 * maximumLevels) return 0;
  let [levels, max, isString] = [0, 0, false];
  for (let at = 0; at < text.length && max <= maximumLevels; at++) {
    const code = text.charCodeAt(at);
    if (isString && code === backslash) at += 1;
    else if (code === quote) isString = !isString;
    else if (isString) continue;
    else if (opening.has(code)) max = Math.max(max, ++levels);
    else if (closing.has(code)) levels -= 1;
  }
  return max;
}

/** Returns undefined for text that is not JSON. */
export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
