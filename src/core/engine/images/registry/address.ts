import { DestinationPolicy } from "../../../../lib/base/destination-policy.ts";
import { EngineError } from "../../../../lib/base/errors.ts";
import { shownUrl } from "../../../../lib/base/shown-url.ts";
import type { FetchedContent } from "../../engine.ts";
import type { RegistryOptions } from "./client.ts";
import { statusLine, TransportError } from "./errors.ts";
import { HttpTransport } from "./transport.ts";

/**
 * Fetches the content of a web address that a user named, with the daemon's proxies.
 *
 * @throws {EngineError} `invalid` if it is no http address, `internal` without that content, `forbidden` for a
 * redirect that is not followed.
 */
export async function openAddress(url: string, options: RegistryOptions, signal: AbortSignal): Promise<FetchedContent> {
  if (!/^https?:/i.test(url) || !URL.canParse(url)) {
    throw new EngineError("invalid", `invalid source ${JSON.stringify(shownUrl(url))}: not an HTTP URL`);
  }
  const policy = new DestinationPolicy({ start: url, remedy: () => "if you trust that address, name it yourself" });
  using transport = new HttpTransport({ ...options, tls: { ca: [], pairs: [] }, verifyTls: true, policy });
  try {
    const { status, headers, body } = await transport.ask({ method: "GET", url, isLong: true }, signal);
    const modifiedAt = new Date(String(headers["last-modified"]));
    if (status === 200) return { body, modifiedAt: Number.isNaN(modifiedAt.getTime()) ? undefined : modifiedAt };
    body.destroy();
    throw new EngineError("internal", `Get ${JSON.stringify(shownUrl(url))}: received status ${statusLine(status)}`);
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof TransportError) throw new EngineError("internal", error.message, { cause: error });
    throw error;
  }
}
