import { parseJsonObject } from "../../../lib/base/json.ts";

/** An entry in Docker's json-file format: a line of output, or a part of one. */
export interface Entry {
  readonly log: string;
  readonly stream: LogStream;
  readonly time: string;
  readonly attrs?: Readonly<Record<string, string>>;
}

/** Returns a function that encodes entries with the same time. */
export function entryFormatter(stream: LogStream, time: string, attrs?: Entry["attrs"]): (log: string) => string {
  const middle = attrs === undefined ? "" : `,"attrs":${JSON.stringify(attrs)}`;
  const end = `,"stream":"${stream}"${middle},"time":"${time}"}\n`;
  return (log) => `{"log":${JSON.stringify(log)}${end}`;
}

/** An entry whose line needed no escapes, and that has no attributes. */
const plainEntry = /^\{"log":"([ !#-[\]-~]*)\\n","stream":"(stdout|stderr)","time":"([\w:.+-]*)"\}$/;

/** Parses a line of the file; undefined for an incomplete line, which a crash of the machine can leave. */
export function parseEntry(text: string): Entry | undefined {
  // `JSON.parse` interns short strings, so millions of short lines would pile up until a full garbage collection.
  const plain = plainEntry.exec(text);
  if (plain !== null) return { log: `${plain[1]}\n`, stream: plain[2] as LogStream, time: plain[3] as string };

  try {
    const { log, stream, time, attrs } = parseJsonObject(text);
    if (typeof log !== "string" || typeof time !== "string") return undefined;
    if (stream !== "stdout" && stream !== "stderr") return undefined;
    return { log, stream, time, ...(isTextMap(attrs) && { attrs }) };
  } catch {
    return undefined;
  }
}

function isTextMap(value: unknown): value is NonNullable<Entry["attrs"]> {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return false;
  return Object.values(value).every((item) => typeof item === "string");
}

export type LogStream = "stdout" | "stderr";
