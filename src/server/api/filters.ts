import { invalid } from "../../lib/base/errors.ts";
import { getOwn } from "../../lib/base/records.ts";

/** The `filters` parameter. Something matches if it has, for every name, one of the given values. */
export class Filters {
  readonly #values: ReadonlyMap<string, readonly string[]>;

  private constructor(values: ReadonlyMap<string, readonly string[]>) {
    this.#values = values;
  }

  /**
   * Reads both forms: `{"name":["a"]}` and, before API 1.22, `{"name":{"a":true}}`.
   * @throws {EngineError} `invalid`, in Docker's words, for an invalid or unknown filter.
   */
  static parse(text: string, accepted: readonly string[]): Filters {
    const values = new Map<string, readonly string[]>();
    if (text === "") return new Filters(values);
    for (const [name, value] of Object.entries(parseObject(text))) {
      // compat: clients print the text "invalid filter 'x'".
      if (!accepted.includes(name)) throw invalid(`invalid filter '${name}'`);
      values.set(name, parseValues(value));
    }
    return new Filters(values);
  }

  /** The same filters with one more value for a name. */
  with(name: string, value: string): Filters {
    return new Filters(new Map([...this.#values, [name, [...this.get(name), value]]]));
  }

  get(name: string): readonly string[] {
    return this.#values.get(name) ?? [];
  }

  /** Whether there is no such filter, or `test` accepts one of its values. */
  any(name: string, test: (value: string) => boolean): boolean {
    const values = this.get(name);
    return values.length === 0 || values.some(test);
  }

  exact(name: string, value: string): boolean {
    return this.any(name, (wanted) => wanted === value);
  }

  /** Matches ids by their beginning, as Docker does. */
  prefix(name: string, value: string): boolean {
    return this.any(name, (wanted) => value.startsWith(wanted));
  }

  /** Matches names as Docker does: by a regular expression, or by the text itself if it is not a valid one. */
  match(name: string, value: string): boolean {
    return this.any(name, (wanted) => value === wanted || safePattern(wanted).test(value));
  }

  /** Whether every given `key` or `key=value` is among the labels. `label!` is the opposite. */
  labels(labels: Readonly<Record<string, string>>, name = "label"): boolean {
    const holds = (wanted: string) => {
      const at = wanted.indexOf("=");
      if (at < 0) return Object.hasOwn(labels, wanted);
      return getOwn(labels, wanted.slice(0, at)) === wanted.slice(at + 1);
    };
    return this.get(name).every(holds) && !this.get(`${name}!`).some(holds);
  }

  /**
   * The value of a filter that is true or false.
   * @throws {EngineError} `invalid` for anything but Docker's spellings.
   */
  truth(name: string): boolean | undefined {
    const values = this.get(name);
    if (values.length === 0) return undefined;
    const isTrue = values.some((value) => ["1", "true"].includes(value));
    const isFalse = values.some((value) => ["0", "false"].includes(value));
    if (isTrue === isFalse || values.length > 1) {
      throw invalid(`invalid filter '${name}=[${values.join(" ")}]'`);
    }
    return isTrue;
  }
}

function parseObject(text: string): Record<string, unknown> {
  try {
    const value: unknown = JSON.parse(text);
    if (typeof value === "object" && value !== null && !Array.isArray(value)) return value as Record<string, unknown>;
  } catch {
    // Invalid JSON is refused below, like JSON of another shape.
  }
  throw invalid("invalid filter");
}

function parseValues(value: unknown): readonly string[] {
  if (Array.isArray(value) && value.every((item) => typeof item === "string")) return value;
  if (typeof value === "object" && value !== null && !Array.isArray(value)) {
    return Object.entries(value)
      .filter(([, on]) => on === true)
      .map(([name]) => name);
  }
  throw invalid("invalid filter");
}

/**
 * Makes a regular expression. Only its syntax is checked, not its cost: names are short, and whoever sends patterns
 * could start containers as root anyway.
 */
function safePattern(text: string): RegExp {
  try {
    return new RegExp(text);
  } catch {
    return new RegExp(RegExp.escape(text));
  }
}
