import { isIP } from "node:net";
import { connect as tlsConnect } from "node:tls";
import type { Clock } from "../../../lib/base/clock.ts";
import { EngineError, messageOf } from "../../../lib/base/errors.ts";
import { fetchText } from "../../../lib/base/http-client.ts";
import { shownUrl } from "../../../lib/base/shown-url.ts";
import type { NodeCredentials } from "./model.ts";
import { isForeignCertificate } from "./tls-errors.ts";

// Reference: swarm-control-plane 3.5.
const callTimeoutMs = 5000;
const maxResponseBytes = 256 * 1024;
const shownBytes = 300;

/** The request to CFSSL's `sign`. It only uses the key of the CSR. */
export interface SignOrder {
  readonly csrPem: Uint8Array;
  readonly subject: { readonly CN: string; readonly names: readonly Readonly<Record<string, string>>[] };
  readonly hosts: readonly string[];
  /** The profile in the external CA's configuration; undefined for its default. */
  readonly profile?: string;
}

export interface ExternalCasOptions {
  /** This manager's own certificate, which external CAs require. */
  readonly credentials: () => Pick<NodeCredentials, "chainPem" | "keyPem">;
  readonly clock: Clock;
}

/** External certificate authorities that speak CFSSL's JSON over mutual TLS. Does not check what they sign. */
export class ExternalCas {
  readonly #options: ExternalCasOptions;

  constructor(options: ExternalCasOptions) {
    this.#options = options;
  }

  /**
   * Asks the external CAs one after another until one signs.
   *
   * @param trustPem the roots for the external CA's own certificate.
   * @returns the certificate as PEM, unchecked.
   * @throws {EngineError} `unavailable` with the last one's error.
   */
  async sign(
    urls: readonly string[],
    order: SignOrder,
    trustPem: Uint8Array,
    signal: AbortSignal,
  ): Promise<Uint8Array> {
    let failure: unknown = unavailable("no external CA is configured");
    for (const url of urls) {
      try {
        return certificateIn(await this.#post(url, order, trustPem, signal));
      } catch (error) {
        signal.throwIfAborted();
        failure = unavailable(`external CA ${shownUrl(url)}: ${messageOf(error)}`, error);
      }
    }
    throw failure;
  }

  /** @throws {EngineError} `unavailable` unless a server answers that has a certificate by that root. */
  async check(url: string, rootPem: Uint8Array, signal: AbortSignal): Promise<void> {
    const { hostname, port } = parseCaUrl(url);
    const host = hostname.replace(/^\[|\]$/g, "");
    const until = AbortSignal.any([signal, this.#options.clock.timeout(callTimeoutMs)]);
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const socket = tlsConnect({
      host,
      port: port === "" ? 443 : Number(port),
      ...(isIP(host) === 0 ? { servername: host } : {}),
      ...this.#tls(rootPem),
    });
    const onAbort = () => reject(until.reason);
    until.addEventListener("abort", onAbort, { once: true });
    socket.once("secureConnect", resolve);
    socket.once("error", reject);
    try {
      await promise;
    } catch (error) {
      throw unavailable(
        `external CA ${shownUrl(url)}: ${until.aborted ? "it does not answer" : tlsReason(error)}`,
        error,
      );
    } finally {
      until.removeEventListener("abort", onAbort);
      socket.on("error", () => {});
      socket.destroy();
    }
  }

  #tls(rootPem: Uint8Array) {
    const { chainPem, keyPem } = this.#options.credentials();
    return {
      ca: Buffer.from(rootPem),
      cert: Buffer.from(chainPem),
      key: keyPem.reveal(),
      minVersion: "TLSv1.2",
    } as const;
  }

  async #post(url: string, order: SignOrder, trustPem: Uint8Array, signal: AbortSignal): Promise<string> {
    parseCaUrl(url);
    const body = JSON.stringify({
      certificate_request: new TextDecoder().decode(order.csrPem),
      subject: order.subject,
      hosts: order.hosts,
      ...(order.profile === undefined ? {} : { profile: order.profile }),
    });
    const request = { url, body, method: "POST", agent: false, headers: { "Content-Type": "application/json" } };
    const limits = { timeoutMs: callTimeoutMs, maxBytes: maxResponseBytes, clock: this.#options.clock };
    const { status, text } = await fetchText({ ...request, ...limits, ...this.#tls(trustPem) }, signal).catch(
      (error: unknown) => {
        throw new Error(tlsReason(error));
      },
    );
    if (status !== 200) throw new Error(`it answered ${status}: ${text.slice(0, shownBytes).trim()}`);
    return text;
  }
}

/** Parses the address of an external CA. @throws {EngineError} `invalid` unless it is an https address. */
export function parseCaUrl(text: string): URL {
  if (!URL.canParse(text))
    throw new EngineError("invalid", `invalid external CA URL ${JSON.stringify(shownUrl(text))}`);
  const url = new URL(text);
  if (url.protocol !== "https:") {
    throw new EngineError(
      "invalid",
      `invalid HTTP scheme in external CA URL ${JSON.stringify(shownUrl(text))}: expected https`,
    );
  }
  return url;
}

function certificateIn(response: string): Uint8Array {
  let parsed: unknown;
  try {
    parsed = JSON.parse(response);
  } catch {
    throw new Error("its response is not JSON");
  }
  const { success, result, errors } = (parsed ?? {}) as {
    success?: unknown;
    result?: { certificate?: unknown } | null;
    errors?: readonly { message?: unknown }[] | null;
  };
  if (success !== true || typeof result !== "object" || result === null) {
    const reason = Array.isArray(errors) ? errors.map(({ message }) => String(message)).join("; ") : "";
    throw new Error(`it refused: ${reason === "" ? "no reason given" : reason.slice(0, shownBytes)}`);
  }
  if (typeof result.certificate !== "string") throw new Error("its response contains no certificate");
  return new TextEncoder().encode(result.certificate);
}

function tlsReason(error: unknown): string {
  const { code = "" } = (error ?? {}) as { code?: string };
  if (isForeignCertificate(error)) return "its certificate is not signed by the swarm's root CA";
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID") return "its certificate is for another name";
  if (code === "ECONNREFUSED" || code === "EHOSTUNREACH" || code === "ENETUNREACH" || code === "ENOTFOUND") {
    return `it cannot be reached (${code})`;
  }
  const text = messageOf(error);
  return /alert|ECONNRESET|socket hang up/.test(`${code} ${text}`)
    ? `it closed the connection; does it trust the swarm's root CA for client certificates? (${text})`
    : text;
}

function unavailable(text: string, cause?: unknown): EngineError {
  return new EngineError("unavailable", text, { cause });
}
