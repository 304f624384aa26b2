import { fstatSync, writeSync } from "node:fs";
import pino from "pino";
import { visible } from "./foreign-text.ts";
import { parseJsonObject } from "./json.ts";
import { setOwn } from "./records.ts";
import { withShownUrls } from "./shown-url.ts";

export type LogLevel = "debug" | "info" | "warn" | "error" | "fatal";
export type LogFields = Readonly<Record<string, unknown>>;

/**
 * A structured log: each line has a short fixed message, and the facts are fields. Modules get their log as a parameter
 * and never import one.
 */
export interface Log {
  debug(message: string, fields?: LogFields): void;
  info(message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields): void;
  error(message: string, fields?: LogFields): void;
  child(fields: LogFields): Log;
}

/** The number of lines that are kept for a bug report, and the number of characters that are kept of a field. */
const maxRecent = 1000;
const maxRecentLength = 2000;

/** The last lines that were logged. */
export class RecentLines {
  readonly #lines: string[] = [];
  #next = 0;

  add(line: string): void {
    this.#lines[this.#next] = line.length > maxRecentLength ? withShortFields(line) : line.trimEnd();
    this.#next = (this.#next + 1) % maxRecent;
  }

  /** The lines, oldest first. */
  list(): readonly string[] {
    return [...this.#lines.slice(this.#next), ...this.#lines.slice(0, this.#next)];
  }
}

/** The line stays JSON, so that a bug report can tell its fields apart. */
function withShortFields(line: string): string {
  const fields = Object.entries(parseJsonObject(line)).map(([name, value]) => {
    const text = typeof value === "string" ? value : JSON.stringify(value);
    return [name, text.length > maxRecentLength ? text.slice(0, maxRecentLength) : value];
  });
  return JSON.stringify(Object.fromEntries(fields));
}

/** Opens a log that writes to standard error at once, so that a killed process loses nothing. `recent` gets a copy. */
export function openLog(level: () => LogLevel, format: "json" | "text" = "json", recent?: RecentLines): Log {
  const out = fstatSync(2).isFile() ? { write: writeToFile } : pino.destination({ dest: 2, sync: true });
  const root = pino(
    {
      level: "trace",
      base: null,
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
    },
    {
      write: (written: string) => {
        const line = `${visible(written.trimEnd())}\n`;
        recent?.add(line);
        out.write(format === "json" ? line : `${textOf(parseJsonObject(line))}\n`);
      },
    },
  );
  return wrap(root, level);
}

function writeToFile(line: string): void {
  try {
    writeSync(2, line);
  } catch {
    // A full disk costs this line, and must not end weftd.
  }
}

/** Writes a line in the format of dockerd: `time="…" level=info msg="ready" module=api`. Pure. */
export function textOf({ level, time, msg, ...fields }: LogFields): string {
  const pairs = Object.entries({ time, level, msg, ...fields }).filter(([, value]) => value !== undefined);
  return visible(pairs.map(([name, value]) => `${name}=${textValue(name, value)}`).join(" "));
}

function textValue(name: string, value: unknown): string {
  const text = typeof value === "string" ? value : JSON.stringify(value);
  return name === "time" || name === "msg" || !/^[\w.\-/@^+:]+$/.test(text) ? JSON.stringify(text) : text;
}

const ranks: Readonly<Record<LogLevel, number>> = { debug: 20, info: 30, warn: 40, error: 50, fatal: 60 };

function wrap(logger: pino.Logger, level: () => LogLevel): Log {
  const enabled = (at: LogLevel) => ranks[at] >= ranks[level()];
  return {
    debug: (message, fields) => {
      if (enabled("debug")) logger.debug(printable(fields), message);
    },
    info: (message, fields) => {
      if (enabled("info")) logger.info(printable(fields), message);
    },
    warn: (message, fields) => {
      if (enabled("warn")) logger.warn(printable(fields), message);
    },
    error: (message, fields) => {
      if (enabled("error")) logger.error(printable(fields), message);
    },
    child: (fields) => wrap(logger.child(printable(fields)), level),
  };
}

function printable(fields: LogFields | undefined): Record<string, unknown> {
  const out: Record<string, unknown> = {};
  for (const [key, value] of Object.entries(fields ?? {})) {
    const plain = value instanceof Error ? (value.stack ?? value.message) : value;
    // The errors of libraries, plugins and other nodes may quote a URL whole.
    setOwn(out, key, typeof plain === "string" ? withShownUrls(plain) : plain);
  }
  return out;
}

/** A log for tests that ignores everything. */
export const silentLog: Log = {
  debug: () => {},
  info: () => {},
  warn: () => {},
  error: () => {},
  child: () => silentLog,
};
