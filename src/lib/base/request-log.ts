// Reads the lines that HTTP proxies log. http-routing/haproxy/access-log.ts has their format.
import * as z from "zod";
import { parseJson } from "./json.ts";

/** A connection whose TLS ends at the task has no method, path or status. */
const schema = z.object({
  service: z.string(),
  time: z.string(),
  client: z.string(),
  host: z.string(),
  ms: z.number(),
  end: z.string(),
  method: z.string().default("TLS"),
  path: z.string().default(""),
  status: z.number().default(-1),
});

export type LoggedRequest = z.infer<typeof schema>;

/** In `GET /weft/logs`, a proxy's lines have this in place of a replica's number. */
export const proxySlot = "proxy";

/** Undefined for other lines, such as the proxy's own errors. */
export function parseLoggedRequest(line: string): LoggedRequest | undefined {
  return schema.safeParse(parseJson(line)).data;
}

/** Whether HAProxy reports a connection that failed before its first request, as those of scanners and TCP health checks do. */
export function isConnectionError(line: string): boolean {
  return /^\S+:\d+ \[\S+\] \w+\/\S+: /.test(line);
}

/** The result has text from the client, which is not yet safe for a terminal. */
export function formatLoggedRequest({ time, status, ms, method, host, path, client, end }: LoggedRequest): string {
  // The path of an HTTP/2 request has the scheme and host.
  const url = `${host}${path.replace(/^https?:\/\/[^/]*/, "")}`;
  const ending = end === "--" ? "" : `, ${end.startsWith("C") ? "the client left" : `termination state ${end}`}`;
  return `${time} ${status < 0 ? "---" : status} ${ms} ms ${method} ${url} from ${client}${ending}`;
}
