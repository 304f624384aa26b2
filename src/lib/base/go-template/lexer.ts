// Splits a template into text and the tokens of its actions. Unlike Go it allows spaces around a comment, and needs
// none between arguments.
import { TemplateProblem } from "./limits.ts";

export interface Token {
  /** A `sign` is `{{`, `}}`, a parenthesis or an operator. `fields` is a chain like `.Task.Slot`. */
  readonly kind: "text" | "sign" | "word" | "variable" | "fields" | "string" | "character" | "number";
  readonly text: string;
  readonly offset: number;
}

/** The pair of bytes is the no-break space, which comes with text that is copied from web pages. */
const space = String.raw`(?:[ \t-\r]|\xc2\xa0)`;
const letter = String.raw`(?:\w|(?!\xc2\xa0)[\x80-\xff])`;

const tokenPatterns: readonly (readonly [Token["kind"], RegExp])[] = [
  ["fields", new RegExp(String.raw`(?:\.(?!\d)${letter}+)+`, "y")],
  ["number", /[+-]?\.?\d(?:[eE][+-]|[\w.])*/y],
  ["sign", /:=|[=|,().]/y],
  ["word", new RegExp(`${letter}+`, "y")],
  ["string", /"(?:[^"\\\n]|\\[^\n])*"|`[^`]*`/y],
  ["variable", new RegExp(String.raw`\$${letter}*`, "y")],
  ["character", /'(?:[^'\\\n]|\\[^\n])*'/y],
];
const spaces = new RegExp(`${space}*`, "y");
const opening = new RegExp(String.raw`\{\{(?:-${space})?`, "y");
const closing = new RegExp(String.raw`${space}*?(?:${space}-)?\}\}`, "y");
/** `{{- ` and ` -}}` remove these characters. */
const trimmed = " \t\r\n";

/** @throws {TemplateProblem} */
export function tokensOf(source: string): readonly Token[] {
  const tokens: Token[] = [];
  for (let at = 0; at < source.length;) {
    const found = source.indexOf("{{", at);
    const start = found < 0 ? source.length : found;
    const open = matchAt(opening, source, start) ?? "";
    let end = start;
    if (open.length > 2) while (end > at && trimmed.includes(source.charAt(end - 1))) end--;
    if (end > at) tokens.push({ kind: "text", text: source.slice(at, end), offset: at });
    if (found < 0) break;
    const inside = skipSpaces(source, start + open.length);
    at = source.startsWith("/*", inside)
      ? skipComment(source, inside)
      : readAction(source, start + open.length, tokens);
    if (source[at - 3] === "-") while (at < source.length && trimmed.includes(source.charAt(at))) at++;
  }
  return tokens;
}

/** Adds the tokens of an action, and returns the offset after its `}}`. */
function readAction(source: string, start: number, tokens: Token[]): number {
  tokens.push({ kind: "sign", text: "{{", offset: start });
  for (let at = start; ;) {
    const close = matchAt(closing, source, at);
    if (close !== undefined) {
      tokens.push({ kind: "sign", text: "}}", offset: at });
      return at + close.length;
    }
    at = skipSpaces(source, at);
    if (at === source.length) throw new TemplateProblem("unclosed action", start);
    const token = tokenAt(source, at);
    tokens.push(token);
    at += token.text.length;
  }
}

function tokenAt(source: string, offset: number): Token {
  for (const [kind, pattern] of tokenPatterns) {
    const text = matchAt(pattern, source, offset);
    if (text !== undefined) return { kind, text, offset };
  }
  const found = source.charAt(offset);
  const reason = "\"'`".includes(found) ? "unterminated quoted string" : `bad character ${JSON.stringify(found)}`;
  throw new TemplateProblem(reason, offset);
}

function skipComment(source: string, start: number): number {
  const end = source.indexOf("*/", start + 2);
  if (end < 0) throw new TemplateProblem("unclosed comment", start);
  const close = matchAt(closing, source, end + 2);
  if (close === undefined) throw new TemplateProblem("comment ends before closing delimiter", end);
  return end + 2 + close.length;
}

function skipSpaces(source: string, at: number): number {
  return at + (matchAt(spaces, source, at)?.length ?? 0);
}

function matchAt(pattern: RegExp, source: string, at: number): string | undefined {
  pattern.lastIndex = at;
  return pattern.exec(source)?.[0];
}
