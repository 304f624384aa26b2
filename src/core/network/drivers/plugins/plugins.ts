// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import type { Clock } from "../../../../lib/base/clock.ts";
import { EngineError, messageOf } from "../../../../lib/base/errors.ts";
import type { Log } from "../../../../lib/base/log.ts";
import { findPlugin, type PluginAddress, type PluginDirectories } from "./discovery.ts";
import { type PluginResponse, PluginUnreachable, post } from "./transport.ts";

type PluginKind = "NetworkDriver" | "IpamDriver" | "authz";

/** compat: a plugin that does not listen is retried until the next pause would end after this time, so for 16 s. */
const connectForMs = 30_000;
/** How long a plugin may take to answer. */
const responseTimeoutMs = 60_000;

interface PluginsDeps {
  readonly clock: Clock;
  readonly log: Log;
  readonly directories: PluginDirectories;
}

interface CallOptions {
  /** An unreachable plugin is tried for at most this long. */
  readonly retryForMs?: number;
}

/** The plugin answered that it has no such method. */
export class MethodMissing extends EngineError {
  constructor(plugin: string, method: string) {
    super("unsupported", `plugin ${JSON.stringify(plugin)} does not implement ${method}`);
  }
}

/** The plugin answered, and refused. */
export class PluginRefusal extends EngineError {
  constructor(text: string) {
    super("internal", text);
  }
}

/** Plugins by Docker's protocol: HTTP POST with JSON (reference: network-data-plane 12). */
export class Plugins {
  readonly #deps: PluginsDeps;
  /** The interfaces that each plugin implements, by name and address, because another address may be another plugin. */
  readonly #activated = new Map<string, ReadonlySet<string>>();

  constructor(deps: PluginsDeps) {
    this.#deps = deps;
  }

  /**
   * Finds the plugin and checks its kind.
   *
   * @throws {EngineError} `not-found` if there is none or it is of another kind; `unavailable` if it does not answer.
   */
  async activate(name: string, kind: PluginKind, signal: AbortSignal): Promise<void> {
    const implemented = await this.#implemented(name, signal);
    if (implemented.has(kind)) return;
    throw new EngineError(
      "not-found",
      `could not find plugin ${name} in v1 plugin registry: plugin does not implement the requested driver`,
    );
  }

  /**
   * One call. Repeated with growing pauses if the plugin cannot be reached or the connection breaks.
   *
   * @param errorField The field with the error in its response: `Err` (network) or `Error` (IPAM).
   * @throws {MethodMissing}, {PluginRefusal} with the plugin's own words, {EngineError} `unavailable` when it is away.
   */
  async call(
    name: string,
    method: string,
    body: unknown,
    errorField: "Err" | "Error",
    signal: AbortSignal,
    options: CallOptions = {},
  ): Promise<unknown> {
    const response = await this.#post(name, method, body === undefined ? "" : JSON.stringify(body), signal, options);
    if (response.status === 404) throw new MethodMissing(name, method);
    const json = parseResponse(response);
    const message = (json as Record<string, unknown> | undefined)?.[errorField] ?? (json as { Err?: unknown })?.Err;
    if (typeof message === "string" && message !== "") {
      throw new PluginRefusal(response.status === 200 ? `remote: ${message}` : `${method}: ${message}`);
    }
    if (response.status !== 200)
      throw new PluginRefusal(`${method}: ${response.body.trim() || `status ${response.status}`}`);
    if (json === undefined) {
      throw new PluginRefusal(
        `plugin ${JSON.stringify(name)} answered ${method} with something that is not a JSON object`,
      );
    }
    return json;
  }

  async #implemented(name: string, signal: AbortSignal): Promise<ReadonlySet<string>> {
    const key = `${name} ${JSON.stringify(this.#find(name))}`;
    const known = this.#activated.get(key);
    if (known !== undefined) return known;
    const response = await this.#post(name, "Plugin.Activate", "", signal, {});
    const json = response.status === 200 ? parseResponse(response) : undefined;
    const list = (json as { Implements?: unknown } | undefined)?.Implements;
    if (!Array.isArray(list)) {
      throw new EngineError(
        "unavailable",
        `plugin ${JSON.stringify(name)} did not report its interfaces: it answered Plugin.Activate with status ${response.status}`,
      );
    }
    const implemented = new Set(list.map(String));
    this.#activated.set(key, implemented);
    this.#deps.log.info("activated a plugin", { plugin: name, implements: [...implemented] });
    return implemented;
  }

  #find(name: string): PluginAddress {
    const address = findPlugin(name, this.#deps.directories);
    if (address !== undefined) return address;
    throw new EngineError("not-found", `could not find plugin ${name} in v1 plugin registry: plugin not found`);
  }

  async #post(
    name: string,
    method: string,
    body: string,
    signal: AbortSignal,
    { retryForMs = connectForMs }: CallOptions,
  ): Promise<PluginResponse> {
    const { clock } = this.#deps;
    const until = clock.now() + retryForMs;
    for (let pauseMs = 250; ; pauseMs *= 2) {
      // The plugin is looked up each time, because it may return at another address.
      const address = this.#find(name);
      const late = clock.timeout(responseTimeoutMs);
      try {
        return await post(address, `/${method}`, body, AbortSignal.any([signal, late]));
      } catch (error) {
        if (signal.aborted) throw signal.reason;
        if (late.aborted) {
          const text = `plugin ${JSON.stringify(name)} received ${method} but did not respond within ${responseTimeoutMs / 1000} s`;
          throw new EngineError("unavailable", text);
        }
        if (!(error instanceof PluginUnreachable)) throw error;
        if (clock.now() + pauseMs > until) {
          throw new EngineError(
            "unavailable",
            `cannot reach plugin ${JSON.stringify(name)} for ${method}: ${messageOf(error)}; start the plugin and try again`,
            { cause: error },
          );
        }
      }
      await clock.sleep(pauseMs, signal);
    }
  }
}

/** The object of a response; an empty body is an empty object. */
function parseResponse({ body }: PluginResponse): object | undefined {
  if (body.trim() === "") return {};
  try {
    const json: unknown = JSON.parse(body);
    return typeof json === "object" && json !== null && !Array.isArray(json) ? json : undefined;
  } catch {
    // The caller reports the error, together with the method.
    return undefined;
  }
}
