import { EngineError, messageOf } from "../../../../lib/base/errors.ts";
import { shownUrl } from "../../../../lib/base/shown-url.ts";
import type { RegistryAuth } from "../../engine.ts";
import { Authorizer } from "./authorizer.ts";
import { openTransport, ping, type RegistryOptions } from "./client.ts";
import { type Endpoint, endpointsFor } from "./endpoint.ts";
import { RegistryError, statusLine, TransportError } from "./errors.ts";
import { readAll } from "./transport.ts";

const maxResponseBytes = 64 << 10;

/** The response to `docker login`. */
export interface Login {
  readonly status: string;
  /** A token that replaces the password; empty if the registry has none. */
  readonly identityToken: string;
}

/**
 * The registry's name as in image names, from a server address such as `https://index.docker.io/v1/`,
 * `registry.example:5000` or `http://host/`. Pure.
 */
export function registryDomain(serverAddress: string): string {
  const host = serverAddress.replace(/^https?:\/\//, "").split("/", 1)[0] as string;
  return host === "" || host === "index.docker.io" || host === "registry-1.docker.io" ? "docker.io" : host;
}

/**
 * Checks credentials with the registry, with verified TLS first.
 *
 * compat: dockerd's texts.
 *
 * @throws {EngineError} `unauthenticated` if they are refused, `internal` without a response.
 */
export async function logIn(auth: RegistryAuth, options: RegistryOptions, signal: AbortSignal): Promise<Login> {
  const domain = registryDomain(auth.serverAddress);
  if (!/^[\w.:[\]-]+$/.test(domain)) {
    throw new EngineError("invalid", `unable to parse server address: ${JSON.stringify(shownUrl(auth.serverAddress))}`);
  }
  let failure: unknown;
  for await (const endpoint of endpointsFor(domain, options.insecureRegistries)) {
    try {
      return await logInAt(endpoint, auth, options, signal);
    } catch (error) {
      signal.throwIfAborted();
      if (!(error instanceof TransportError)) throw error;
      failure = error;
    }
  }
  throw new EngineError("internal", messageOf(failure), { cause: failure });
}

async function logInAt(
  endpoint: Endpoint,
  auth: RegistryAuth,
  options: RegistryOptions,
  signal: AbortSignal,
): Promise<Login> {
  using transport = openTransport(endpoint, options);
  const authorizer = new Authorizer({ transport, auth, scopes: [], offline: true });
  const url = `${endpoint.baseUrl}/v2/`;
  const requested = await ping(transport, endpoint, authorizer, signal);
  let { status } = requested;
  if (status === 401) {
    const authorization = await tokenFor(authorizer, url, signal);
    const again = await transport.ask(
      {
        method: "GET",
        url,
        trustedOrigin: requested.trustedOrigin,
        ...(authorization === undefined ? {} : { headers: { authorization } }),
      },
      signal,
    );
    await readAll(again, maxResponseBytes);
    status = again.status;
  }
  if (status === 200) return { status: "Login Succeeded", identityToken: authorizer.refreshToken };
  const message = `login attempt to ${url} failed with status: ${statusLine(status)}`;
  throw new EngineError(status === 401 ? "unauthenticated" : "internal", message);
}

async function tokenFor(authorizer: Authorizer, url: string, signal: AbortSignal): Promise<string | undefined> {
  try {
    return await authorizer.header({ method: "GET", url }, signal);
  } catch (error) {
    if (!(error instanceof RegistryError)) throw error;
    const code = error.status === 401 || error.status === 403 ? "unauthenticated" : "internal";
    throw new EngineError(code, `Get ${JSON.stringify(url)}: ${error.message}`, { cause: error });
  }
}
