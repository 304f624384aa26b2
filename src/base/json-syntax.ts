/** The place where JSON is invalid, and the reason in the words of Go's decoder, which Docker's clients know. */
export interface JsonSyntaxError {
  /**
   * The reason, such as `invalid character 'b' looking for beginning of value`. Undefined if the text ends too early.
   */
  readonly why: string | undefined;
  /** The position in UTF-16 units. */
  readonly at: number;
}

type Wanted = "value" | "value or end" | "key" | "key or end" | "colon" | "more" | "nothing";

const number = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
const string = /"(?:[ !#-[\]-\uffff]|\\(?:["\\/bfnrt]|u[0-9a-fA-F]{4}))*"/y;
const words = ["true", "false", "null"];

/** Finds the first problem; undefined if the text is valid. */
export function findJsonSyntaxError(text: string): JsonSyntaxError | undefined {
  const open: ("{" | "[")[] = [];
  let wanted: Wanted = "value";
  let at = 0;
  const problem = (reason: string, place = at): JsonSyntaxError => {
    const found = text[place];
    return { why: found === undefined ? undefined : `invalid character ${quoted(found)} ${reason}`, at: place };
  };
  const close = () => {
    open.pop();
    at += 1;
    wanted = open.length === 0 ? "nothing" : "more";
  };
  for (;;) {
    while (" \t\r\n".includes(text[at] ?? "x")) at += 1;
    const next = text[at];
    const inner = open.at(-1);
    if (wanted === "nothing") return next === undefined ? undefined : problem("after top-level value");
    if (next === undefined) return problem("");
    if (wanted === "more") {
      if (next === (inner === "{" ? "}" : "]")) close();
      else if (next !== ",") return problem(inner === "{" ? "after object key:value pair" : "after array element");
      else {
        at += 1;
        wanted = inner === "{" ? "key" : "value";
      }
    } else if (wanted === "colon") {
      if (next !== ":") return problem("after object key");
      at += 1;
      wanted = "value";
    } else if ((wanted === "key or end" && next === "}") || (wanted === "value or end" && next === "]")) {
      close();
    } else if (wanted === "key" || wanted === "key or end") {
      if (next !== '"') return problem("looking for beginning of object key string");
      const end = endOf(string, text, at);
      if (end === undefined) return stringProblem(text, at, problem);
      at = end;
      wanted = "colon";
    } else if (next === "{" || next === "[") {
      open.push(next);
      at += 1;
      wanted = next === "{" ? "key or end" : "value or end";
    } else {
      const end = endOfScalar(text, at);
      if (end === undefined) return scalarProblem(text, at, problem);
      at = end;
      wanted = open.length === 0 ? "nothing" : "more";
    }
  }
}

type SyntaxProblem = (reason: string, place?: number) => JsonSyntaxError;

function endOf(pattern: RegExp, text: string, at: number): number | undefined {
  pattern.lastIndex = at;
  return pattern.test(text) ? pattern.lastIndex : undefined;
}

function endOfScalar(text: string, at: number): number | undefined {
  const word = words.find((one) => text.startsWith(one, at));
  if (word !== undefined) return at + word.length;
  return endOf(text[at] === '"' ? string : number, text, at);
}

function scalarProblem(text: string, at: number, problem: SyntaxProblem): JsonSyntaxError {
  if (text[at] === '"') return stringProblem(text, at, problem);
  if (text[at] === "-") return problem("in numeric literal", at + 1);
  const word = words.find((one) => one[0] === text[at]);
  if (word === undefined) return problem("looking for beginning of value");
  let place = 1;
  while (text[at + place] === word[place]) place += 1;
  return problem(`in literal ${word} (expecting ${quoted(word[place] ?? "")})`, at + place);
}

function stringProblem(text: string, start: number, problem: SyntaxProblem): JsonSyntaxError {
  let at = start + 1;
  for (; ; at++) {
    const next = text[at];
    if (next === undefined || next < " ") return problem("in string literal", at);
    if (next !== "\\") continue;
    at += 1;
    if (!'"\\/bfnrtu'.includes(text[at] ?? "x")) return problem("in string escape code", at);
    if (text[at] !== "u") continue;
    for (let digit = 1; digit <= 4; digit++) {
      if (!/[0-9a-fA-F]/.test(text[at + digit] ?? "x"))
        return problem("in \\u hexadecimal character escape", at + digit);
    }
  }
}

function quoted(character: string): string {
  if (character === "'") return "'\\''";
  if (character === '"') return "'\"'";
  return `'${JSON.stringify(character).slice(1, -1)}'`;
}
