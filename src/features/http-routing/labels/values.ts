import { messageOf } from "../../../lib/base/errors.ts";
import { tryParseHostName } from "../../../lib/base/host-name.ts";
import { formatCidr, tryParseCidr, tryParseIp } from "../../../lib/base/ip.ts";
import { whyInvalid } from "../../../lib/base/labels/mistakes.ts";
import type { Labels } from "../../../lib/base/labels/model.ts";
import { findLabel, type LabelValue, labelNamesOf, readLabel } from "../../../lib/base/labels/read.ts";
import { type LabelName, labelTable } from "../../../lib/base/labels/table.ts";
import { nearestName } from "../../../lib/base/nearest-name.ts";
import { shownUrl } from "../../../lib/base/shown-url.ts";
import { isSafeToken } from "../haproxy/tokens.ts";
import type { FaultCode, LabelProblem } from "../model.ts";

/** A label whose value cannot be followed. */
export class LabelError extends Error {
  readonly code: FaultCode | undefined;

  constructor(label: string, reason: string, code?: FaultCode) {
    super(`${label}: ${reason}`);
    this.code = code;
  }
}

/** The problem of a route whose labels could not be read. */
export function routeProblem(route: string, error: unknown): LabelProblem {
  const code = error instanceof LabelError ? error.code : undefined;
  return { route, reason: messageOf(error), ...(code !== undefined && { code }) };
}

/** @throws if HAProxy would misread the text, which would break the routes of other services. */
function checkToken(label: string, text: string): void {
  if (isSafeToken(text)) return;
  throw new LabelError(label, `${JSON.stringify(text.slice(0, 100))} is too long or contains one of ' " \\ # ; <`);
}

/** The value of a label of the table; undefined if it is missing. @throws if it is invalid. */
export function parseLabel<Name extends LabelName>(labels: Labels, name: Name): LabelValue<Name> | undefined {
  const reason = whyInvalid(labelTable[name], labels[name]);
  if (reason !== undefined) throw new LabelError(name, reason);
  return readLabel(labels, name);
}

/** Refuses unknown labels. A mistyped label must not be ignored: it may be the one that protects the route. */
export function refuseUnknown(labels: Labels, prefix: string): void {
  const below = (names: readonly string[]) =>
    names.flatMap((name) => (name.startsWith(prefix) ? name.slice(prefix.length) : []));
  const unknown = below(Object.keys(labels)).find((name) => findLabel(`${prefix}${name}`, "service") === undefined);
  if (unknown === undefined) return;
  const meant = nearestName(unknown, below(labelNamesOf("service")));
  throw new LabelError(
    `${prefix}${unknown}`,
    `no such label${meant === undefined ? "" : `; meant ${prefix}${meant}?`}`,
  );
}

/** The words that Go's strconv.ParseBool accepts. */
export const truths: ReadonlyMap<string, boolean> = new Map([
  ...["1", "t", "T", "true", "True", "TRUE"].map((text) => [text, true] as const),
  ...["0", "f", "F", "false", "False", "FALSE"].map((text) => [text, false] as const),
]);

/** Parses one of Traefik's truth values; undefined and the empty text are false. Upper and lower case are the same. */
export function parseFlag(label: string, text: string | undefined): boolean {
  if (text === undefined || text === "") return false;
  const value = truths.get(text.toLowerCase());
  if (value === undefined) throw new LabelError(label, `${JSON.stringify(text)} is neither true nor false`);
  return value;
}

export function parsePort(label: string, text: string): number {
  const port = /^\d{1,5}$/.test(text) ? Number(text) : 0;
  if (port < 1 || port > 65535) throw new LabelError(label, `${JSON.stringify(text)} is not a port`);
  return port;
}

/** Parses one host name, in the form in which clients send it. It may begin with `*.`. */
export function parseHost(label: string, text: string): string {
  const host = tryParseHostName(text);
  if (host === undefined) throw new LabelError(label, `${JSON.stringify(text)} is not a host name`);
  return host;
}

/** Parses a path prefix that consists of whole segments. The result has no final slash, except `/` for all paths. */
export function parsePath(label: string, text: string | undefined): string {
  if (text === undefined || text === "") return "/";
  const path = text.replace(/\/{2,}/g, "/").replace(/(.)\/$/, "$1");
  const isPlain = /^\/[\w.~!$&()*+,;=:@/-]*$/.test(path) && !path.split("/").some((part) => /^\.{1,2}$/.test(part));
  if (!isPlain) throw new LabelError(label, `${JSON.stringify(text)} is not a path such as /app`);
  checkToken(label, path);
  return path;
}

/** A whole address such as `http://a.example/app`. */
export interface Address {
  readonly scheme: "http" | "https";
  /** The host name, followed by the port unless that is the scheme's usual one. */
  readonly authority: string;
  readonly host: string;
  readonly path: string;
}

export function parseAddress(label: string, text: string): Address {
  const [, scheme = "", name = "", port = "", path = ""] =
    /^(https?):\/\/([^/:?#@]+)(?::(\d+))?(\/[^?#]*)?$/.exec(text.trim()) ?? [];
  if (scheme !== "http" && scheme !== "https") {
    throw new LabelError(label, `${JSON.stringify(shownUrl(text))} is not an address such as https://a.example`);
  }
  const host = parseHost(label, name);
  if (host.startsWith("*")) throw new LabelError(label, `${JSON.stringify(text)} is more than one address`);
  const isUsual = port === "" || parsePort(label, port) === { http: 80, https: 443 }[scheme];
  const authority = isUsual ? host : `${host}:${Number(port)}`;
  const address = { scheme, authority, host, path: parsePath(label, path) } as const;
  checkToken(label, formatAddress(address));
  return address;
}

/** The beginning of a redirect's target, to which the path of the request is added. */
export function formatAddress({ scheme, authority, path }: Address): string {
  return `${scheme}://${authority}${path === "/" ? "" : path}`;
}

/** Parses the name of a cookie or header (RFC 9110 section 5.6.2). */
export function parseToken(label: string, text: string): string {
  if (text.length > 128 || !/^[\w!#$%&'*+.^`|~-]+$/.test(text)) {
    throw new LabelError(label, `${JSON.stringify(text)} is not a valid name for a cookie or header`);
  }
  checkToken(label, text);
  return text;
}

/** Parses the name of a set of proxies; empty means the first one. The name becomes part of a service's name. */
export function parseCluster(label: string, text: string): string {
  if (text === "" || /^[a-z0-9](?:[\w-]{0,38}[a-z0-9])?$/i.test(text)) return text;
  throw new LabelError(label, `${JSON.stringify(text)} must consist of letters, digits and dashes`);
}

/** Parses the name of a header to lower case. Of the characters that HTTP allows, only the usual ones are accepted. */
export function parseHeaderName(label: string, text: string): string {
  if (/^[\w.-]{1,128}$/.test(text)) return text.toLowerCase();
  throw new LabelError(label, `${JSON.stringify(text)} is not a name such as X-User`);
}

const maxTextLength = 8000;

/** Parses a text for a header. Line breaks, as YAML leaves them in long values, become spaces. */
export function parseText(label: string, text: string): string {
  const line = text.replace(/[\r\n\t]/g, " ").trim();
  if (line.length <= maxTextLength && !/\p{Cc}/u.test(line)) return line;
  throw new LabelError(label, `has a control character or more than ${maxTextLength} characters`);
}

/** Parses the path and query of a request. */
export function parseTarget(label: string, text: string): string {
  if (text.length <= maxTextLength && /^\/[!-~]*$/.test(text)) return text;
  throw new LabelError(label, `${JSON.stringify(text)} is not a path such as /app`);
}

/** Parses an address or a subnet. */
export function parseRange(label: string, text: string): string {
  const subnet = tryParseCidr(text);
  const range = subnet === undefined ? tryParseIp(text) : formatCidr(subnet);
  if (range !== undefined) return range;
  throw new LabelError(label, `${JSON.stringify(text)} is not an address or a subnet such as 192.0.2.0/24`);
}

/** Parses a whole number within limits. */
export function parseNumber(label: string, text: string, [min, max]: readonly [number, number]): number {
  const number = /^-?\d+$/.test(text.trim()) ? Number(text) : Number.NaN;
  if (number >= min && number <= max) return number;
  throw new LabelError(label, `${JSON.stringify(text)} is not a number from ${min} to ${max}`);
}

/** The parts of a list with commas. */
export function parseList(text = ""): readonly string[] {
  return text.split(",").flatMap((part) => part.trim() || []);
}

/** The value of a label; undefined if it is invalid. */
export function unlessInvalid<T>(parse: () => T): T | undefined {
  try {
    return parse();
  } catch (error) {
    if (error instanceof LabelError) return undefined;
    throw error;
  }
}
