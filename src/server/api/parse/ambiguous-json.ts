import { foldedName } from "../../../lib/api/go-json.ts";
import { invalid, messageOf } from "../../../lib/base/errors.ts";

/**
 * Refuses JSON that an authorization plugin could read in another way than weftd does. Of a field that is there twice,
 * weftd takes the last value, but Go merges objects and skips null. Keys that differ only in case are allowed if their
 * values are texts, as those of labels are: there the last one counts for both. Other problems are left to the parser.
 *
 * @throws {EngineError} `invalid`.
 */
export function refuseAmbiguousJson(bytes: Buffer): void {
  const text = bytes.toString("utf8");
  // compat: Go's words. A plugin cannot read such a body, and weftd's decoder would skip the mark.
  if (text.startsWith("\ufeff")) throw invalid("invalid JSON: invalid character 'ï' looking for beginning of value");
  const objects: Keys[] = [];
  for (let at = 0; at < text.length; at++) {
    if (text[at] === "{") objects.push({});
    else if (text[at] === "}") objects.pop();
    else if (text[at] === '"') {
      const start = at;
      for (at++; at < text.length && text[at] !== '"'; at++) if (text[at] === "\\") at++;
      afterKey.lastIndex = at + 1;
      const [keys, value] = [objects.at(-1), afterKey.exec(text)];
      if (keys !== undefined && value !== null) note(keys, keyOf(text.slice(start, at + 1)), value[1] === '"');
    }
  }
}

/** A key is followed by a colon and the first character of the value. */
const afterKey = /\s*:\s*(.?)/y;

/** The keys of an object so far. */
interface Keys {
  exact?: Set<string>;
  /** For each name without its case, whether its values are texts. */
  folded?: Map<string, boolean>;
}

function note(keys: Keys, key: string, isText: boolean): void {
  keys.exact ??= new Set();
  keys.folded ??= new Map();
  const wasText = keys.folded.get(foldedName(key));
  if (keys.exact.has(key) || (wasText !== undefined && !(wasText && isText))) {
    const reason = "an authorization plugin could read the other one";
    throw invalid(`invalid JSON: the field ${JSON.stringify(key.slice(0, 100))} appears twice, and ${reason}`);
  }
  keys.exact.add(key);
  keys.folded.set(foldedName(key), isText);
}

function keyOf(quoted: string): string {
  try {
    return String(JSON.parse(quoted));
  } catch (error) {
    throw invalid(`invalid JSON: ${messageOf(error)}`);
  }
}
