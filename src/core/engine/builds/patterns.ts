import { posix } from "node:path";
import { EngineError } from "../../../lib/base/errors.ts";
import { endsOf, literal, type Part } from "../dockerfile/glob.ts";

const anything = () => true;
const isInName = (char: string) => char !== "/";

/** Reads the patterns of a `.dockerignore`, as `pathMatcher` takes them. Pure. */
export function readIgnoreFile(text: string): readonly string[] {
  return text
    .replace(/^\uFEFF/, "")
    .split("\n")
    .filter((line) => !line.startsWith("#") && line.trim() !== "")
    .map((line) => {
      const [, sign = "", path = ""] = /^(!?)\s*(.*)$/.exec(line.trim()) ?? [];
      return sign + (path === "" ? "" : clean(path).replace(/^\/(?=.)/, ""));
    });
}

/**
 * Reports whether a path, or a directory that it is in, matches patterns with `*`, `?`, `[a-z]`, `**` and exceptions
 * (`!`). The last pattern that fits counts. Paths have no slash at the beginning. Pure.
 *
 * compat: the rules are those of github.com/moby/patternmatcher.
 *
 * @throws {EngineError} `invalid` for a broken pattern.
 */
export function pathMatcher(patterns: readonly string[]): (path: string) => boolean {
  const rules = patterns.flatMap((pattern) => (pattern.trim() === "" ? [] : ruleOf(clean(pattern.trim()))));
  /** Which rules match a directory or one above it. */
  const directories = new Map<string, readonly boolean[]>();
  const hitsOf = (path: string): readonly boolean[] => {
    const end = path.lastIndexOf("/");
    const parent = path.slice(0, Math.max(end, 0));
    const above = parent === "" ? [] : (directories.get(parent) ?? hitsOf(parent));
    if (parent !== "") directories.set(parent, above);
    return rules.map(({ matches }, index) => above[index] === true || matches(path));
  };
  return (path) => {
    let isMatched = false;
    for (const [index, isHit] of hitsOf(path).entries()) if (isHit) isMatched = rules[index]?.isException === false;
    return isMatched;
  };
}

/** Reports whether a name matches one part of a source's path in `COPY`, such as `*.txt`. Pure. */
export function nameMatcher(pattern: string): (name: string) => boolean {
  return matcherOf(parse(pattern.replace(/\*+/g, "*")));
}

function ruleOf(written: string): { readonly isException: boolean; readonly matches: (path: string) => boolean } {
  const isException = written.startsWith("!");
  const pattern = isException ? written.slice(1) : written;
  if (pattern === "") throw new EngineError("invalid", 'illegal exclusion pattern: "!"');
  if (!/[*?[\\]/.test(pattern)) return { isException, matches: (path) => path === pattern };
  // compat: `**x` matches the end of a name if it has no other wildcard, and else whole names only.
  const [, end] = /^\*\*([^/*?[\\][^*?[\\]*)$/.exec(pattern) ?? [];
  if (end !== undefined) return { isException, matches: (path) => path.endsWith(end) };
  return { isException, matches: matcherOf(parse(pattern)) };
}

function matcherOf(parts: readonly Part[]): (text: string) => boolean {
  return (text) => {
    const chars = [...text];
    return endsOf(parts, chars).at(-1) === chars.length;
  };
}

function parse(pattern: string): readonly Part[] {
  const parts: Part[] = [];
  for (let rest = pattern; rest !== "";) {
    const [token = ""] = /^(?:\*\*\/?|\[(?:\\.|[^\]\\])+\]|\\?.)/su.exec(rest) ?? [];
    rest = rest.slice(token.length);
    if (token.startsWith("**")) {
      // `a/**` is all that is in it, and `**` before a name is any number of directories.
      if (rest !== "") parts.push({ kind: "skip", count: 2 });
      parts.push({ kind: "many", accepts: anything }, ...(rest === "" ? [] : [literal("/")]));
    } else if (token === "*") parts.push({ kind: "many", accepts: isInName });
    else if (token === "?") parts.push({ kind: "one", accepts: isInName });
    else if (token.startsWith("[")) parts.push({ kind: "one", accepts: setOf(token) });
    else parts.push(literal(token.length > 1 ? token.replace(/^\\/, "") : token));
  }
  return parts;
}

/** Reads a set of characters, such as `[a-z]` or `[^._]`. */
function setOf(token: string): (char: string) => boolean {
  try {
    const set = new RegExp(`^${token.replace(/\\(?=[a-z0-9])/gi, "")}$`, "u");
    return (char) => set.test(char);
  } catch {
    // compat: Go's words
    throw new EngineError("invalid", "syntax error in pattern");
  }
}

function clean(path: string): string {
  return posix.normalize(path).replace(/(?<=.)\/$/, "");
}
