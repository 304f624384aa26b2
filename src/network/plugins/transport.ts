import { readFileSync } from "node:fs";
import { request as httpRequest, type IncomingMessage, type RequestOptions } from "node:http";
import { request as httpsRequest } from "node:https";
import type { PluginAddress } from "./discovery.ts";

/** compat: what Docker's engines send and expect. */
const contentType = "application/vnd.docker.plugins.v1.2+json";
/** The longest answer, so that a broken plugin cannot fill the memory. */
const maxResponseBytes = 4 * 1024 * 1024;

export interface PluginResponse {
  readonly status: number;
  readonly body: string;
}

/** The connection failed before the complete answer arrived. The plugin may not have seen the request. */
export class PluginUnreachable extends Error {}

/** One POST to a plugin. @throws {PluginUnreachable}, or the signal's reason. */
export function post(address: PluginAddress, path: string, body: string, signal: AbortSignal): Promise<PluginResponse> {
  return new Promise((resolve, reject) => {
    const unreachable = (error: Error) =>
      reject(signal.aborted ? signal.reason : new PluginUnreachable(error.message, { cause: error }));
    const options: RequestOptions = {
      method: "POST",
      path,
      signal,
      agent: false,
      headers: {
        accept: contentType,
        "content-type": contentType,
        "content-length": Buffer.byteLength(body),
        host: "plugin",
      },
    };
    let request: ReturnType<typeof httpRequest>;
    try {
      request = open(address, options, (response) => read(response).then(resolve, unreachable));
    } catch (error) {
      // The certificate file of the plugin cannot be read.
      unreachable(error as Error);
      return;
    }
    request.on("error", unreachable);
    request.end(body);
  });
}

function open(address: PluginAddress, options: RequestOptions, onResponse: (response: IncomingMessage) => void) {
  if (address.kind === "unix") return httpRequest({ ...options, socketPath: address.path }, onResponse);
  const { hostname, port, host } = new URL(address.url);
  const headers = { ...(options.headers as Record<string, string>), host };
  // The brackets of an IPv6 address belong to the URL, not to the address.
  const at = { ...options, headers, host: hostname.replace(/^\[|\]$/g, ""), ...(port !== "" && { port }) };
  if (address.kind === "http") return httpRequest(at, onResponse);
  const { tls } = address;
  return httpsRequest(
    {
      ...at,
      rejectUnauthorized: tls.verifies,
      ...(tls.caFile !== undefined && { ca: readFileSync(tls.caFile), allowPartialTrustChain: true }),
      ...(tls.certificateFile !== undefined && { cert: readFileSync(tls.certificateFile) }),
      ...(tls.keyFile !== undefined && { key: readFileSync(tls.keyFile) }),
    },
    onResponse,
  );
}

async function read(response: IncomingMessage): Promise<PluginResponse> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > maxResponseBytes) throw new RangeError(`the plugin's answer is longer than ${maxResponseBytes} bytes`);
    chunks.push(chunk);
  }
  return { status: response.statusCode ?? 0, body: Buffer.concat(chunks).toString("utf8") };
}
