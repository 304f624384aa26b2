import { type Cidr, familyOf, type IpAddress, type IpFamily, tryParseCidr, tryParseIp } from "../../lib/base/ip.ts";
import { options } from "./options.ts";
import { fallbackOf, type Given, type Value } from "./values.ts";

export class Reader {
  readonly #given: Given;

  constructor(given: Given) {
    this.#given = given;
  }

  isGiven(name: string): boolean {
    return this.#given.has(name);
  }

  flag(name: string): boolean {
    return this.#value(name) as boolean;
  }

  text(name: string): string {
    return this.#value(name) as string;
  }

  list(name: string): readonly string[] {
    return this.#value(name) as readonly string[];
  }

  map(name: string): Readonly<Record<string, string>> {
    return this.#value(name) as Readonly<Record<string, string>>;
  }

  integer(name: string, min: number, max: number): number {
    const value = this.#value(name) as number;
    if (value < min || value > max) throw this.refuse(name, `it must be between ${min} and ${max}`);
    return value;
  }

  path(name: string): string {
    const value = this.text(name);
    if (!value.startsWith("/")) throw this.refuse(name, "it must be an absolute path");
    return value.length > 1 ? value.replace(/\/+$/, "") : value;
  }

  oneOf<T extends string>(name: string, words: readonly T[]): T {
    const value = this.text(name);
    const found = words.find((word) => word === value);
    if (found === undefined) throw this.refuse(name, `it must be one of ${words.join(", ")}`);
    return found;
  }

  cidr(name: string, family: IpFamily): Cidr | undefined {
    const value = this.text(name);
    if (value === "") return undefined;
    const parsed = tryParseCidr(value);
    if (parsed === undefined || familyOf(parsed.address) !== family) {
      const example = family === 4 ? "10.1.0.1/16" : "fd00:1::1/64";
      throw this.refuse(name, `it must be an IPv${family} address with its prefix, as in ${example}`);
    }
    return parsed;
  }

  ip(name: string, family?: IpFamily): IpAddress | undefined {
    const value = this.text(name);
    if (value === "") return undefined;
    const parsed = tryParseIp(value);
    if (parsed === undefined) throw this.refuse(name, "it must be an IP address");
    if (family !== undefined && familyOf(parsed) !== family)
      throw this.refuse(name, `it must be an IPv${family} address`);
    return parsed;
  }

  /** @param shown stands for a value that may have a secret. */
  refuse(name: string, reason: string, shown: Value = this.#value(name)): SyntaxError {
    return new SyntaxError(`invalid value ${JSON.stringify(shown)} for --${name}: ${reason}`);
  }

  #value(name: string): Value {
    const option = options.find((one) => one.name === name);
    if (option === undefined) throw new TypeError(`there is no option ${name}`);
    return this.#given.get(name) ?? fallbackOf(option);
  }
}
