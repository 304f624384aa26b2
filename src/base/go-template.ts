import { EngineError } from "./errors.ts";
import { getOwn } from "./records.ts";

/** The values available in a template: texts and groups of them. */
export type TemplateValue = string | { readonly [name: string]: TemplateValue } | ReadonlyMap<string, string>;
export type TemplateFunction = (args: readonly string[]) => string;

export interface TemplateScope {
  readonly fields: { readonly [name: string]: TemplateValue };
  /** Functions besides `index` and `join`. */
  readonly functions?: Readonly<Record<string, TemplateFunction>>;
}

/** Parentheses are read by recursion, so they need a limit. */
const deepest = 100;

type Token =
  | { readonly kind: "field"; readonly path: readonly string[] }
  | { readonly kind: "text"; readonly value: string }
  | { readonly kind: "word"; readonly value: string }
  | { readonly kind: "open" | "close" };

/**
 * The part of Go's templates that services and log tags use: `{{.Task.Slot}}`, `{{index .Service.Labels "x"}}`, `{{join "-"
 * .Service.Name .Task.Slot}}` and the functions of `scope`. Pure.
 * @throws {EngineError} `invalid` for other expressions.
 */
export function expandTemplate(text: string, scope: TemplateScope): string {
  let out = "";
  let rest = text;
  for (;;) {
    const start = rest.indexOf("{{");
    if (start < 0) return out + rest;
    const end = rest.indexOf("}}", start);
    if (end < 0) throw refuse(text, "unclosed action");
    let before = rest.slice(0, start);
    let action = rest.slice(start + 2, end);
    rest = rest.slice(end + 2);
    if (/^-\s/.test(action)) [before, action] = [before.trimEnd(), action.slice(1)];
    if (/\s-$/.test(action)) [rest, action] = [rest.trimStart(), action.slice(0, -1)];
    out += before;
    if (/^\s*\/\*.*\*\/\s*$/s.test(action)) continue;
    out += new Action(text, tokensOf(text, action), scope).run();
  }
}

class Action {
  readonly #text: string;
  readonly #tokens: readonly Token[];
  readonly #scope: TemplateScope;
  #at = 0;
  #depth = 0;

  constructor(text: string, tokens: readonly Token[], scope: TemplateScope) {
    this.#text = text;
    this.#tokens = tokens;
    this.#scope = scope;
  }

  run(): string {
    const value = this.#expression();
    if (this.#at < this.#tokens.length) throw refuse(this.#text, "unexpected words after the value");
    return this.#asText(value);
  }

  #expression(): TemplateValue {
    const token = this.#tokens[this.#at];
    if (token?.kind !== "word") return this.#operand();
    this.#at += 1;
    const args: TemplateValue[] = [];
    while (this.#at < this.#tokens.length && this.#tokens[this.#at]?.kind !== "close") args.push(this.#operand());
    return this.#call(token.value, args);
  }

  #operand(): TemplateValue {
    const token = this.#tokens[this.#at];
    this.#at += 1;
    switch (token?.kind) {
      case "text":
        return token.value;
      case "field":
        return this.#field(token.path);
      case "open": {
        if (++this.#depth > deepest) throw refuse(this.#text, `more than ${deepest} levels of parentheses`);
        const value = this.#expression();
        this.#depth -= 1;
        if (this.#tokens[this.#at]?.kind !== "close") throw refuse(this.#text, "unclosed left paren");
        this.#at += 1;
        return value;
      }
      case "word":
        return this.#call(token.value, []);
      default:
        throw refuse(this.#text, "missing value for command");
    }
  }

  #call(name: string, args: readonly TemplateValue[]): TemplateValue {
    if (name === "index") {
      const [map, key] = args;
      if (!(map instanceof Map) || args.length !== 2)
        throw refuse(this.#text, "index takes a group of labels and a name");
      return map.get(this.#asText(key)) ?? "";
    }
    const texts = args.map((value) => this.#asText(value));
    if (name === "join") return texts.slice(1).join(texts[0] ?? "");
    const { functions = {} } = this.#scope;
    const call = getOwn(functions, name);
    if (call === undefined) throw refuse(this.#text, `function "${name}" not defined`);
    return call(texts);
  }

  #field(path: readonly string[]): TemplateValue {
    let value: TemplateValue = this.#scope.fields;
    for (const name of path) {
      const next: TemplateValue | undefined =
        value instanceof Map ? value.get(name) : typeof value === "string" ? undefined : ownField(value, name);
      if (next === undefined) throw refuse(this.#text, `can't evaluate field ${name} of .${path.join(".")}`);
      value = next;
    }
    return value;
  }

  #asText(value: TemplateValue | undefined): string {
    if (typeof value === "string") return value;
    throw refuse(this.#text, "a group of fields is not a text");
  }
}

function ownField(value: TemplateValue, name: string): TemplateValue | undefined {
  const fields = value as { readonly [name: string]: TemplateValue };
  return getOwn(fields, name);
}

const tokenPattern =
  /\s*(?:((?:\.[A-Za-z_][A-Za-z0-9_]*)+)|("(?:[^"\\\n]|\\.)*")|`([^`]*)`|(\d+)|([A-Za-z_][A-Za-z0-9_]*)|([()]))/y;

function tokensOf(text: string, action: string): readonly Token[] {
  const tokens: Token[] = [];
  tokenPattern.lastIndex = 0;
  const end = action.trimEnd().length;
  while (tokenPattern.lastIndex < end) {
    const from = tokenPattern.lastIndex;
    const match = tokenPattern.exec(action);
    if (match === null) throw refuse(text, `unexpected ${JSON.stringify(action.slice(from).trim())}`);
    const [, field, quoted, raw, number, word, paren] = match;
    if (field !== undefined) tokens.push({ kind: "field", path: field.slice(1).split(".") });
    else if (quoted !== undefined) tokens.push({ kind: "text", value: unquote(text, quoted) });
    else if (raw !== undefined) tokens.push({ kind: "text", value: raw });
    else if (number !== undefined) tokens.push({ kind: "text", value: number });
    else if (word !== undefined) tokens.push({ kind: "word", value: word });
    else tokens.push({ kind: paren === "(" ? "open" : "close" });
  }
  return tokens;
}

function unquote(text: string, quoted: string): string {
  try {
    return String(JSON.parse(quoted));
  } catch {
    throw refuse(text, `cannot read the text ${quoted}`);
  }
}

function refuse(text: string, reason: string): EngineError {
  const shown = text.length > 200 ? `${text.slice(0, 200)}…` : text;
  return new EngineError("invalid", `cannot expand the template ${JSON.stringify(shown)}: ${reason}`);
}
