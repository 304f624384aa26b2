// The options of the drivers that send output elsewhere. This is all of them that a host loads without using one.
// compat: every message in this file is Docker's.
import { EngineError } from "../../../../lib/base/errors.ts";
import { notGoBool, parseGoBool, parseGoDuration, parseGoSize } from "../../../../lib/base/go-values.ts";
import { getOwn } from "../../../../lib/base/records.ts";
import { shownUrl } from "../../../../lib/base/shown-url.ts";
import { regularExpression } from "../regular-expression.ts";

export type Options = Readonly<Record<string, string>>;

export type Address =
  | { readonly scheme: "unix" | "unixgram"; readonly path: string }
  | { readonly scheme: "tcp" | "tls" | "udp"; readonly host: string; readonly port: number };

/** The options that a driver accepts. */
export interface OptionRules {
  readonly options: readonly string[];
  /** Docker's message for an unknown option. */
  readonly unknown: (option: string) => string;
  /** @throws {EngineError} `invalid` for a wrong value. */
  readonly check?: (options: Options) => unknown;
}

const chosen = ["labels", "labels-regex", "env", "env-regex"];

export const senders = {
  awslogs: {
    options: [
      ...prefixed("awslogs", "group stream create-group create-stream region endpoint credentials-endpoint format"),
      ...prefixed("awslogs", "datetime-format multiline-pattern force-flush-interval-seconds max-buffered-events"),
      "tag",
    ],
    unknown: unknownFor("awslogs"),
    check: checkAwslogs,
  },
  fluentd: {
    options: [
      ...prefixed("fluentd", "address async async-reconnect-interval buffer-limit max-retries request-ack retry-wait"),
      ...["fluentd-sub-second-precision", "fluentd-write-timeout", "tag", ...chosen],
    ],
    unknown: unknownFor("fluentd"),
    check: parseFluentd,
  },
  gcplogs: {
    options: [...prefixed("gcp", "project log-cmd meta-zone meta-name meta-id"), ...chosen],
    unknown: (option) => `"${option}" is not a valid option for the gcplogs driver`,
  },
  gelf: {
    options: [
      ...prefixed("gelf", "address compression-level compression-type tcp-max-reconnect tcp-reconnect-delay"),
      ...["tag", ...chosen],
    ],
    unknown: (option) => `unknown log opt "${option}" for gelf log driver`,
    check: parseGelf,
  },
  journald: { options: ["tag", ...chosen], unknown: unknownFor("journald") },
  splunk: {
    options: [
      ...prefixed("splunk", "url token source sourcetype index capath caname insecureskipverify format"),
      ...prefixed("splunk", "verify-connection gzip gzip-level index-acknowledgment"),
      ...["tag", ...chosen],
    ],
    unknown: unknownFor("splunk"),
  },
  syslog: {
    options: [
      ...prefixed("syslog", "address facility format tls-ca-cert tls-cert tls-key tls-skip-verify"),
      ...["tag", ...chosen],
    ],
    unknown: unknownFor("syslog"),
    check: parseSyslog,
  },
} as const satisfies Readonly<Record<string, OptionRules>>;

export type SenderName = keyof typeof senders;

export function isSender(driver: string): driver is SenderName {
  return Object.hasOwn(senders, driver);
}

function prefixed(prefix: string, names: string): readonly string[] {
  return names.split(" ").map((name) => `${prefix}-${name}`);
}

function unknownFor(driver: string): (option: string) => string {
  return (option) => `unknown log opt '${option}' for ${driver} log driver`;
}

export function refuse(text: string): never {
  throw new EngineError("invalid", text);
}

/** The truth value of an option; undefined if it is missing or empty. */
export function flagOf(options: Options, name: string): boolean | undefined {
  const text = getOwn(options, name);
  return text ? (parseGoBool(text) ?? refuse(notGoBool(text))) : undefined;
}

/** A whole number in this range; undefined for any other text. */
export function integerIn(text: string, min: number, max = Number.MAX_SAFE_INTEGER): number | undefined {
  return /^[+-]?\d+$/.test(text) && Number(text) >= min && Number(text) <= max ? Number(text) : undefined;
}

/** Splits `scheme://host:port/path`. `URL` would change the letters of a path, and refuse an address without a host. */
function partsOf(address: string, prefix = "") {
  // compat: a user and password are ignored. As a part of the host, they would be in the error of each lookup.
  const [, scheme = "", authority = "", path = ""] =
    /^([a-z][\w+.-]*):(?:\/\/(?:[^/]*@)?([^/]*))?(.*)$/is.exec(address) ?? [];
  const [, bracketed, plain = "", port] = /^(?:\[(.*)\]|(.*?))(?::([^:\]]*))?$/s.exec(authority) ?? [];
  if (port && !/^\d+$/.test(port)) {
    // Before a later "@", this is the beginning of a password with a slash.
    const quoted = path.includes("@") ? "" : ` ":${port}"`;
    refuse(`${prefix}parse "${shownUrl(address)}": invalid port${quoted} after host`);
  }
  if (Number(port) > 65535) refuse(`${prefix}invalid port: strconv.ParseUint: parsing "${port}": value out of range`);
  return { scheme: scheme.toLowerCase(), host: bracketed ?? plain, port: port ? Number(port) : undefined, path };
}

/** The names of syslog's facilities, at the places of their numbers. */
const facilities = [
  ..."kern user mail daemon auth syslog lpr news uucp cron authpriv ftp".split(" "),
  ...["", "", "", "", "local0", "local1", "local2", "local3", "local4", "local5", "local6", "local7"],
];

export function parseSyslog(options: Options) {
  const address = options["syslog-address"] ? syslogAddress(options["syslog-address"]) : undefined;
  const name = options["syslog-facility"] || "daemon";
  const facility = facilities.includes(name) ? facilities.indexOf(name) : integerIn(name, 0, 23);
  if (facility === undefined) refuse("invalid syslog facility");
  const format = options["syslog-format"] ?? "";
  if (!["", "rfc3164", "rfc5424", "rfc5424micro"].includes(format)) refuse("Invalid syslog format");
  return { address, facility, format };
}

function syslogAddress(text: string): Address {
  const { scheme, host, port = 514, path } = partsOf(text);
  if (scheme === "unix" || scheme === "unixgram") {
    return path === "" ? refuse("stat : no such file or directory") : { scheme, path };
  }
  if (scheme !== "udp" && scheme !== "tcp" && scheme !== "tcp+tls") refuse(`unsupported scheme: '${scheme}'`);
  return { scheme: scheme === "tcp+tls" ? "tls" : scheme, host: host || "127.0.0.1", port };
}

export function parseFluentd(options: Options) {
  const address = fluentdAddress(options["fluentd-address"] ?? "");
  const { "fluentd-buffer-limit": limit, "fluentd-max-retries": retries } = options;
  if (limit && parseGoSize(limit, 1024) === undefined) refuse(`invalid size: '${limit}'`);
  if (retries && !/^\d+$/.test(retries)) refuse(`strconv.ParseUint: parsing "${retries}": invalid syntax`);
  durationOf(options["fluentd-retry-wait"], "");
  flagOf(options, "fluentd-async");
  const invalid = "invalid value for fluentd-async-reconnect-interval: ";
  const interval = options["fluentd-async-reconnect-interval"];
  const reconnectMs = durationOf(interval, invalid);
  if (reconnectMs !== 0 && (reconnectMs < 100 || reconnectMs > 10_000)) {
    refuse(`${invalid}value ("${interval}") must be between 100ms and 10s`);
  }
  const wanted = "invalid value for fluentd-write-timeout: value must be a duration";
  const timeoutMs = durationOf(options["fluentd-write-timeout"], `${wanted}: `);
  if (timeoutMs < 0) refuse(`${wanted} that is non-negative`);
  const [isPrecise, wantsAck] = ["sub-second-precision", "request-ack"].map((one) => flagOf(options, `fluentd-${one}`));
  return { address, reconnectMs, timeoutMs, isPrecise, wantsAck };
}

function fluentdAddress(text: string): Address {
  const prefix = `invalid fluentd-address (${shownUrl(text)}): `;
  const { scheme, host, port = 24224, path } = partsOf(text.includes("://") ? text : `tcp://${text}`, prefix);
  if (scheme === "unix") return /^\/*$/.test(path) ? refuse(`${prefix}path is empty`) : { scheme, path };
  if (scheme !== "tcp" && scheme !== "tls") refuse(`${prefix}unsupported scheme: '${scheme}'`);
  if (path !== "") refuse(`${prefix}should not contain a path element`);
  return { scheme, host: host || "127.0.0.1", port };
}

function durationOf(text: string | undefined, prefix: string): number {
  if (!text || text === "0") return 0;
  const reason = /^[\d.]+$/.test(text) ? "missing unit in duration" : "invalid duration";
  return parseGoDuration(text) ?? refuse(`${prefix}time: ${reason} "${text}"`);
}

export function parseGelf(options: Options) {
  const { scheme, host, port } = partsOf(options["gelf-address"] || refuse("gelf-address is a required parameter"));
  if (scheme !== "udp" && scheme !== "tcp") refuse("gelf: endpoint needs to be TCP or UDP");
  if (port === undefined) refuse("gelf: please provide gelf-address as proto://host:port");
  for (const [name, text] of Object.entries(options)) {
    if (name.startsWith("gelf-compression-") && scheme !== "udp") refuse("compression is only supported on UDP");
    if (!name.startsWith("gelf-tcp-")) continue;
    if (scheme !== "tcp") refuse(`"${name}" is only valid for TCP`);
    if (integerIn(text, 0) === undefined) refuse(`"${name}" must be a positive integer`);
  }
  const unknown = (name: string) =>
    refuse(`unknown value "${getOwn(options, name)}" for log opt "${name}" for gelf log driver`);
  const compression = options["gelf-compression-type"] ?? "gzip";
  if (!["gzip", "zlib", "none"].includes(compression)) unknown("gelf-compression-type");
  const level = integerIn(options["gelf-compression-level"] ?? "1", -1, 9) ?? unknown("gelf-compression-level");
  const address: Address = { scheme, host: host || "127.0.0.1", port };
  return { address, compression, level };
}

function checkAwslogs(options: Options): void {
  if (!options["awslogs-group"]) refuse("must specify a value for log opt 'awslogs-group'");
  for (const name of ["awslogs-create-group", "awslogs-create-stream"]) {
    const text = getOwn(options, name);
    if (text && parseGoBool(text) === undefined) {
      refuse(`must specify valid value for log opt '${name}': ${notGoBool(text)}`);
    }
  }
  for (const name of ["awslogs-force-flush-interval-seconds", "awslogs-max-buffered-events"]) {
    const text = getOwn(options, name);
    if (text && integerIn(text, 1) === undefined)
      refuse(`must specify a positive integer for log opt '${name}': ${text}`);
  }
  const [byTime, byPattern] = ["awslogs-datetime-format", "awslogs-multiline-pattern"];
  const given = [byTime, byPattern].filter((name) => Object.hasOwn(options, name)).length;
  if (given === 2) refuse(`you cannot configure log opt '${byTime}' and '${byPattern}' at the same time`);
  regularExpression(getOwn(options, byPattern) ?? "");
  const format = options["awslogs-format"];
  if (format && format !== "json/emf") refuse(`unsupported log format '${format}'`);
  if (format && given > 0) {
    refuse(
      `you cannot configure log opt '${byTime}' or '${byPattern}' when log opt 'awslogs-format' is set to 'json/emf'`,
    );
  }
}
