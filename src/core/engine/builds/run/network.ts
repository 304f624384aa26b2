// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { EngineError } from "../../../../lib/base/errors.ts";
import { newHexId } from "../../../../lib/base/ids.ts";
import type { Random } from "../../../../lib/base/random.ts";
import { type ContainerNetworks, type DnsOptions, plainEndpoint } from "../../../network/mod.ts";
import type { RunNetwork } from "../../dockerfile/model.ts";
import { ensureDataDirectory } from "../../lifecycle/data-directory.ts";
import { normaliseNetworkMode } from "../../lifecycle/sandbox-request.ts";

export interface BuildNetworkDeps {
  readonly networks: ContainerNetworks;
  readonly random: Random;
  /** The network namespace of a running container, and the directory with its hosts file and resolv.conf. */
  readonly networkOf: (container: string) => OpenNetwork;
}

/** The network of one command at a time. */
export interface OpenNetwork {
  /** Undefined: the host's. */
  readonly netnsPath: string | undefined;
  /** The directory with `hosts`, `hostname` and `resolv.conf`. */
  readonly filesDirectory: string;
  /** Undefined: the command gets a name of its own. */
  readonly hostname?: string;
}

export interface BuildNetworkRequest {
  /** The network for `RUN` without `--network`. */
  readonly mode: string;
  readonly extraHosts: readonly string[];
  /** A directory for files. It is made when it is needed. */
  readonly directory: string;
  /** The name of the host that commands see; undefined: each network has its own. */
  readonly hostname: string | undefined;
}

const noDns: DnsOptions = { servers: [], search: [], options: [] };

/**
 * The networks of a build's commands. Commands that run at the same time have networks of their own, as containers do,
 * so that both can listen on a port. The next command uses them again.
 */
export class BuildNetworks implements AsyncDisposable {
  readonly #request: BuildNetworkRequest;
  readonly #deps: BuildNetworkDeps;
  readonly #idle = new Map<string, OpenNetwork[]>();
  readonly #closing = new AsyncDisposableStack();

  constructor(request: BuildNetworkRequest, deps: BuildNetworkDeps) {
    this.#request = request;
    this.#deps = deps;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#closing.disposeAsync();
  }

  /** @throws {EngineError} with the text that a container would get if there is no such network. */
  async use<T>(wanted: RunNetwork, act: (network: OpenNetwork) => Promise<T>, signal: AbortSignal): Promise<T> {
    const mode = normaliseNetworkMode(wanted === "default" ? this.#request.mode : wanted);
    const idle = this.#idle.getOrInsert(mode, []);
    const network = idle.pop() ?? (await this.#open(mode, signal));
    try {
      return await act(network);
    } finally {
      idle.push(network);
    }
  }

  /** Opens a network as for a container: a network by name, `host`, `none` or `container:NAME`. */
  async #open(mode: string, signal: AbortSignal): Promise<OpenNetwork> {
    const { networks, random, networkOf } = this.#deps;
    const { extraHosts } = this.#request;
    const shared = /^container:(.+)$/.exec(mode)?.[1];
    if (shared !== undefined) {
      if (extraHosts.length > 0) {
        throw new EngineError("invalid", "conflicting options: custom host-to-IP mapping and the network mode");
      }
      return networkOf(shared);
    }
    const endpoints = mode === "host" || mode === "none" ? [] : [plainEndpoint(mode)];
    const sandboxId = newHexId(random);
    const id = sandboxId.slice(0, 12);
    const { hostname = id } = this.#request;
    const name = `build-${id}`;
    const directory = join(this.#request.directory, name);
    await mkdir(directory, { recursive: true });
    ensureDataDirectory(directory, hostname);
    const kind = mode === "host" ? "host" : "private";
    await networks.check({ mode: kind, endpoints, publish: [] });
    this.#closing.defer(() => networks.closeSandbox(sandboxId, new AbortController().signal));
    const path = await networks.prepareSandbox(sandboxId, kind);
    await networks.openSandbox(
      {
        sandboxId,
        containerId: newHexId(random),
        containerName: name,
        hostname,
        domainname: "",
        mode: kind,
        endpoints,
        dns: noDns,
        extraHosts,
        linkedHosts: [],
        publish: [],
        sysctls: {},
        filesDirectory: directory,
      },
      signal,
    );
    return { netnsPath: kind === "host" ? undefined : path, filesDirectory: directory, hostname };
  }
}
