import { readFileSync } from "node:fs";
import { messageOf } from "../../../../lib/base/errors.ts";
import { fetchText, type HttpRequest } from "../../../../lib/base/http-client.ts";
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
export async function post(
  address: PluginAddress,
  path: string,
  body: string,
  signal: AbortSignal,
): Promise<PluginResponse> {
  const headers = { accept: contentType, "content-type": contentType };
  const limits = { timeoutMs: Number.POSITIVE_INFINITY, maxBytes: maxResponseBytes };
  try {
    const request = { ...endpointOf(address), ...limits, method: "POST", path, headers, body, agent: false };
    const { status, text } = await fetchText(request, signal);
    return { status, body: text };
  } catch (error) {
    signal.throwIfAborted();
    throw new PluginUnreachable(messageOf(error), { cause: error });
  }
}

/** @throws if a certificate file of the plugin cannot be read. */
function endpointOf(address: PluginAddress): HttpRequest {
  if (address.kind === "unix") return { url: "http://plugin", socketPath: address.path };
  const url = `${address.kind}://${new URL(address.url).host}`;
  if (address.kind === "http") return { url };
  const { tls } = address;
  return {
    url,
    rejectUnauthorized: tls.verifies,
    ...(tls.caFile !== undefined && { ca: readFileSync(tls.caFile), allowPartialTrustChain: true }),
    ...(tls.certificateFile !== undefined && { cert: readFileSync(tls.certificateFile) }),
    ...(tls.keyFile !== undefined && { key: readFileSync(tls.keyFile) }),
  };
}
