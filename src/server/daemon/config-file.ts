import { readFile } from "node:fs/promises";
import { messageOf } from "../../lib/base/errors.ts";
import { parseForeignJson } from "../../lib/base/json.ts";
import { findJsonSyntaxError } from "../../lib/base/json-syntax.ts";
import { nearestName } from "../../lib/base/nearest-name.ts";
import { shownUrl, withShownUrls } from "../../lib/base/shown-url.ts";
import { fileOnlyKeys, type Option, options, strayKeys } from "./options.ts";
import type { Given, Value } from "./values.ts";

const proxyNames = ["http-proxy", "https-proxy", "no-proxy"];

export const defaultConfigPath = "/etc/docker/daemon.json";

/** Reads the file that the flags name, or else the usual one. */
export function readConfigFileOf(flags: Given): Promise<Given> {
  const named = flags.get("config-file");
  return readConfigFile(String(named ?? defaultConfigPath), { isNamed: named !== undefined, flags });
}

/**
 * Reads daemon.json. A missing file counts as empty unless the user named it.
 *
 * @throws {SyntaxError} in dockerd's words for invalid JSON, unknown keys, wrong types, and settings that are also
 * flags.
 */
export async function readConfigFile(
  path: string,
  facts: { readonly isNamed: boolean; readonly flags: Given },
): Promise<Given> {
  let bytes: Buffer;
  try {
    bytes = await readFile(path);
  } catch (error) {
    if (!facts.isNamed && (error as NodeJS.ErrnoException).code === "ENOENT") return new Map();
    throw inFile(
      path,
      `open ${path}: ${(error as NodeJS.ErrnoException).code === "ENOENT" ? "no such file or directory" : messageOf(error)}`,
    );
  }
  return parseConfigFile(path, textOf(path, bytes), facts.flags);
}

/**
 * Decodes UTF-8, or the encoding that a byte-order mark names, because Windows writes UTF-16 with one. compat: dockerd
 * does the same.
 * @throws {SyntaxError} for anything else, so that no character is misread.
 */
export function textOf(path: string, bytes: Uint8Array): string {
  const encoding = encodingOf(bytes);
  let text: string;
  try {
    text = new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch (cause) {
    throw inFile(path, `it is not ${encoding.toUpperCase()}: save it as UTF-8`, cause);
  }
  if (text.includes("\0"))
    throw inFile(path, "it has NUL characters, as UTF-16 without a byte-order mark: save it as UTF-8");
  return text;
}

function encodingOf([first, second]: Uint8Array): "utf-8" | "utf-16le" | "utf-16be" {
  if (first === 0xff && second === 0xfe) return "utf-16le";
  return first === 0xfe && second === 0xff ? "utf-16be" : "utf-8";
}

export function parseConfigFile(path: string, text: string, flags: Given): Given {
  const json = withProxies(path, parseObject(path, text));
  const known = optionsByKey();
  const fileOnly = new Set(fileOnlyKeys.map(({ key }) => key));
  const flagNames = new Set(options.map((option) => option.name));

  const unknown = Object.keys(json).filter((key) => !known.has(key) && !fileOnly.has(key) && !flagNames.has(key));
  if (unknown.length > 0) throw inFile(path, unknownKeys(unknown, [...known.keys(), ...fileOnly]));

  // compat: null means not set.
  const settings = Object.entries(json).filter(([, value]) => value !== null);
  const given = new Map<string, Value>();
  const stray: string[] = [];
  for (const [key, value] of settings) {
    const option = known.get(key);
    if (option !== undefined) {
      given.set(option.name, toValue(path, option, key, value));
    } else if (fileOnly.has(key)) {
      given.set(key, typeof value === "string" ? value : JSON.stringify(value));
    } else {
      stray.push(key);
      given.set(strayKeys, stray);
    }
  }

  const conflicts = settings.flatMap(([key, value]) => {
    const name = known.get(key)?.name;
    // compat: runtimes may be in the file and in flags, and are merged.
    if (name === undefined || name === "add-runtime") return [];

    const flag = flags.get(name);
    if (flag === undefined) return [];

    // The address of a proxy may lack its scheme.
    const shown = /^https?-proxy$/.test(name) ? shownUrl : withShownUrls;
    return `${key}: (from flag: ${shown(goText(flag))}, from file: ${shown(goText(value))})`;
  });
  if (conflicts.length > 0) {
    const problem = "the following directives are specified both as a flag and in the configuration file";
    throw inFile(path, `${problem}: ${conflicts.join(", ")}`);
  }
  return given;
}

/** The options by their keys in the file. A few can also be given by their flags' names. */
function optionsByKey(): ReadonlyMap<string, Option> {
  const known = new Map<string, Option>();
  for (const option of options) {
    if (option.key !== undefined) known.set(option.key, option);
  }
  for (const option of options) {
    if (proxyNames.includes(option.name) || option.name === "host-gateway-ip") known.set(option.name, option);
  }
  return known;
}

function parseObject(path: string, text: string): Readonly<Record<string, unknown>> {
  if (text.trim() === "") return {};
  let value: unknown;
  try {
    value = parseForeignJson(text);
  } catch (cause) {
    const { why: reason, at } = findJsonSyntaxError(text) ?? { why: messageOf(cause), at: 0 };
    const before = text.slice(0, at).split("\n");
    const place = `line ${before.length}, column ${(before.at(-1) ?? "").length + 1}`;
    throw inFile(path, `invalid JSON: ${reason ?? "unexpected end of JSON input"} (${place})`, cause);
  }
  if (typeof value !== "object" || value === null || Array.isArray(value))
    throw inFile(path, "it must hold one JSON object");
  return value as Readonly<Record<string, unknown>>;
}

/** Makes the error for a value that is not what is wanted. */
type Refuse = (wanted: string) => SyntaxError;

function toValue(path: string, option: Option, key: string, value: unknown): Value {
  const refuse: Refuse = (wanted) =>
    inFile(path, `"${key}" must be ${wanted}, found ${withShownUrls(JSON.stringify(value))}`);

  switch (option.kind) {
    case "flag":
      if (typeof value !== "boolean") throw refuse("true or false");
      return value;

    case "integer":
      if (!Number.isInteger(value)) throw refuse("a whole number");
      return value as number;

    case "text":
      // compat: a size may be a number of bytes.
      if (typeof value === "number" && option.placeholder === "bytes") return String(value);
      if (typeof value !== "string") throw refuse("a text");
      return value;

    case "list":
      // compat: this is the old name of the key, from when there could only be one address.
      if (key === "host-gateway-ip" && typeof value === "string") return [value];
      return toList(option, value, refuse);

    case "map":
    case "switches":
      return toMap(value, refuse);
  }
}

/** The texts that the option's flag would have, if it was given once for each item. */
function toList({ name }: Option, value: unknown, refuse: Refuse): readonly string[] {
  if (name === "default-address-pool") return poolTexts(value, refuse);
  if (name === "add-runtime") return runtimeTexts(value, refuse);
  if (name === "default-network-opt") return networkOptionTexts(value, refuse);
  if (name === "default-ulimit" && isMap(value)) return ulimitTexts(value, refuse);
  if (isMap(value)) return Object.keys(value);

  const isListOfStrings = Array.isArray(value) && value.every((item) => typeof item === "string");
  if (!isListOfStrings) throw refuse("a list of strings");
  return value;
}

function toMap(value: unknown, refuse: Refuse): Readonly<Record<string, string>> {
  if (!isMap(value)) throw refuse("an object");
  if (Object.values(value).flat().some(isObject)) throw refuse("an object of strings");
  return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, String(item)]));
}

function isMap(value: unknown): value is Readonly<Record<string, unknown>> {
  return isObject(value) && !Array.isArray(value);
}

function isObject(value: unknown): boolean {
  return typeof value === "object" && value !== null;
}

/** Converts `[{"base":"10.0.0.0/8","size":24}]` to the flag's format. */
function poolTexts(value: unknown, refuse: Refuse): readonly string[] {
  const wanted = 'a list of {"base": "10.0.0.0/8", "size": 24}';
  if (!Array.isArray(value)) throw refuse(wanted);
  return value.map((pool: unknown) => {
    const { base, size } = fieldsOf(pool);
    if (typeof base !== "string" || typeof size !== "number") throw refuse(wanted);
    return `base=${base},size=${size}`;
  });
}

/** Converts `{"bridge": {"com.docker.network.driver.mtu": "1400"}}` to the flag's format. */
function networkOptionTexts(value: unknown, refuse: Refuse): readonly string[] {
  const wanted = "an object of objects of strings, by driver and option";
  if (!isMap(value)) throw refuse(wanted);
  return Object.entries(value).flatMap(([driver, driverOptions]) => {
    if (!isMap(driverOptions)) throw refuse(wanted);
    return Object.entries(driverOptions).map(([name, text]) => {
      if (typeof text !== "string") throw refuse(wanted);
      return `${driver}=${name}=${text}`;
    });
  });
}

/** Converts `{"crun": {"path": "/usr/bin/crun"}}` to the flag's format, with the entry as JSON in place of the path. */
function runtimeTexts(value: unknown, refuse: Refuse): readonly string[] {
  if (!isObject(value) || Array.isArray(value)) throw refuse("an object");
  return Object.entries(value ?? {}).map(([name, runtime]) => `${name}=${JSON.stringify(fieldsOf(runtime))}`);
}

/** Converts `{"nofile": {"Name": "nofile", "Soft": 1024, "Hard": 2048}}` to the flag's format. */
function ulimitTexts(value: object, refuse: Refuse): readonly string[] {
  return Object.entries(value).map(([key, item]) => {
    const { name = key, soft, hard } = fieldsOf(item);
    if (!Number.isInteger(soft) || !Number.isInteger(hard)) throw refuse("an object of limits with Soft and Hard");
    if (typeof name !== "string") throw refuse("an object of limits whose Name is a string");
    return `${name}=${soft}:${hard}`;
  });
}

/** compat: Go ignores the case of field names inside a value. */
function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return Object.fromEntries(Object.entries(value ?? {}).map(([name, field]) => [name.toLowerCase(), field]));
}

/** Converts `"proxies": {"http-proxy": …}` to the three options, which have no keys of their own. */
function withProxies(path: string, json: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
  const { proxies, ...rest } = json;
  if (proxies === undefined) return json;
  if (typeof proxies !== "object" || proxies === null) throw inFile(path, '"proxies" must be an object');
  const unknown = Object.keys(proxies).filter((key) => !proxyNames.includes(key));
  if (unknown.length > 0) throw inFile(path, unknownKeys(unknown, proxyNames));
  return { ...rest, ...proxies };
}

/** compat: dockerd's text, followed by a suggestion. */
function unknownKeys(unknown: readonly string[], known: readonly string[]): string {
  const hints = unknown.flatMap((key) => {
    const meant = nearestName(key, known);
    return meant === undefined ? [] : [`for "${key}" did you mean "${meant}"?`];
  });
  const text = `the following directives don't match any configuration option: ${unknown.join(", ")}`;
  return [text, ...hints].join("; ");
}

/** Writes a value as Go prints it. */
function goText(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(goText).join(" ")}]`;
  if (typeof value === "object" && value !== null) {
    return `map[${Object.entries(value)
      .map(([key, item]) => `${key}:${goText(item)}`)
      .join(" ")}]`;
  }
  return String(value);
}

function inFile(path: string, reason: string, cause?: unknown): SyntaxError {
  return new SyntaxError(`unable to configure the Docker daemon with file ${path}: ${reason}`, { cause });
}
