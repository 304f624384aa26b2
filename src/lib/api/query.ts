import { invalid } from "../base/errors.ts";
import { textOfName } from "../base/file-names.ts";

/** The query parameters, read as Go's HTTP library does. */
export class Query {
  readonly #values: URLSearchParams;
  readonly #search: string;

  constructor(search: string) {
    this.#search = search;
    this.#values = new URLSearchParams(search);
  }

  /** The query as it was sent, with its question mark. */
  toString(): string {
    return this.#search === "" ? "" : `?${this.#search}`;
  }

  text(name: string): string {
    return this.#values.get(name) ?? "";
  }

  /** A parameter that is a path. Its names may contain any bytes; see base/file-names.ts. */
  path(name: string): string {
    const sent = this.#search.split("&").find((pair) => pair.startsWith(`${name}=`));
    if (sent === undefined) return this.text(name);
    const value = sent.slice(name.length + 1).replaceAll("+", " ");
    const bytes = value.replace(/%([0-9a-f]{2})/gi, (_, code: string) =>
      String.fromCharCode(Number.parseInt(code, 16)),
    );
    return textOfName(Buffer.from(bytes, "latin1"));
  }

  all(name: string): readonly string[] {
    return this.#values.getAll(name);
  }

  has(name: string): boolean {
    return this.#values.has(name);
  }

  /** Does the same as Docker's BoolValue: everything except empty, 0, no, false and none is true. */
  flag(name: string): boolean {
    return !["", "0", "no", "false", "none"].includes(this.text(name).toLowerCase().trim());
  }

  flagOr(name: string, fallback: boolean): boolean {
    return this.has(name) ? this.flag(name) : fallback;
  }

  /** @throws {EngineError} `invalid` if the value is not a whole number. */
  integer(name: string): number | undefined {
    const text = this.text(name);
    if (text === "") return undefined;
    const refuse = (reason: string) => invalid(`strconv.Atoi: parsing ${JSON.stringify(text)}: ${reason}`);
    if (!/^[+-]?\d+$/.test(text)) throw refuse("invalid syntax");
    if (!Number.isSafeInteger(Number(text))) throw refuse("value out of range");
    return Number(text);
  }

  /** The time as text with all its digits: RFC 3339 in UTC with nanoseconds. */
  nanoTime(name: string): string | undefined {
    const seconds = /^(\d{1,11})(?:\.(\d{1,9}))?$/.exec(this.text(name));
    const time = seconds === null ? this.time(name) : new Date(Number(seconds[1]) * 1000);
    if (time === undefined) return undefined;
    const fraction = seconds === null ? time.toISOString().slice(20, 23) : (seconds[2] ?? "");
    return `${time.toISOString().slice(0, 19)}.${fraction.padEnd(9, "0")}Z`;
  }

  /** Reads `since` or `until`, which is a number of seconds with a fraction, or RFC 3339. */
  time(name: string): Date | undefined {
    const ms = this.timeMs(name);
    return ms === undefined ? undefined : new Date(ms);
  }

  /** The same in milliseconds, exact to the microsecond. */
  timeMs(name: string): number | undefined {
    const text = this.text(name);
    if (text === "") return undefined;
    const ms = /^\d+(\.\d+)?$/.test(text) ? Math.round(Number(text) * 1_000_000) / 1000 : Date.parse(text);
    if (!Number.isFinite(ms)) throw invalid(`invalid value for "${name}": ${JSON.stringify(text)}`);
    return ms;
  }
}
