// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { KeyedMutex } from "../../../../lib/base/async.ts";
import { EngineError } from "../../../../lib/base/errors.ts";
import type { Cidr } from "../../../../lib/base/ip.ts";
import type { Log } from "../../../../lib/base/log.ts";
import type { Kernel } from "../../../kernel/mod.ts";
import { gatewayBridgeName } from "../../drivers/bridge/gateway-bridge.ts";
import type { Driver } from "../../drivers/driver.ts";
import type { NetworksConfig } from "../../model/config.ts";
import type { Network } from "../../model/model.ts";
import type { Catalogue } from "../catalogue/catalogue.ts";
import type { LocalNetworks } from "./local-networks.ts";
import {
  changedSettings,
  defaultBridgeSpec,
  gatewayBridgeSpec,
  hostSpec,
  noneSpec,
  withFirewallOptions,
} from "./predefined.ts";

interface PredefinedNetworksDeps {
  readonly kernel: Pick<Kernel, "links">;
  readonly catalogue: Catalogue;
  readonly config: NetworksConfig;
  readonly driver: (name: string) => Driver;
  readonly local: Pick<LocalNetworks, "make">;
  readonly bridgesChanged: (signal: AbortSignal) => Promise<void>;
  readonly log: Log;
}

/** The networks that nobody creates: `host`, `none`, the default bridge, and docker_gwbridge when it is needed. */
export class PredefinedNetworks {
  readonly #deps: PredefinedNetworksDeps;
  readonly #mutex = new KeyedMutex();
  #waiting: readonly string[] = [];

  constructor(deps: PredefinedNetworksDeps) {
    this.#deps = deps;
  }

  /** Makes sure that `host` and `none` exist. */
  async ensureEmpty(signal: AbortSignal): Promise<void> {
    for (const spec of [hostSpec, noneSpec]) {
      if (this.#deps.catalogue.networks().some((network) => network.spec.name === spec.name)) continue;
      await this.#deps.local.make(spec, signal);
    }
  }

  /** A sentence for each of the daemon's settings that the default bridge could not take, because it was in use. */
  get unappliedSettings(): readonly string[] {
    const advice = "stop them and run 'weft restart'";
    return this.#waiting.map((name) => `${name} has no effect yet: containers use the default bridge; ${advice}`);
  }

  /**
   * Applies the flags: an unused default bridge is created anew if they changed, and one in use gets those that need no
   * new device or addresses. At start, dead containers may still seem to use it; `isSettled` means that they have been
   * cleaned up.
   */
  async ensureDefaultBridge(isSettled: boolean, signal: AbortSignal): Promise<void> {
    const { catalogue, config, log } = this.#deps;
    const found = catalogue.networks().find((network) => network.spec.name === "bridge");
    const isUsed = found !== undefined && catalogue.endpointsOn(found.id).length > 0;
    const wait = (settings: readonly string[]) => {
      if (!isSettled) return;
      this.#waiting = settings;
      for (const sentence of this.unappliedSettings) log.warn(sentence);
    };
    if (config.bridgeDisabled) {
      if (isUsed) wait(["--bridge"]);
      else if (found !== undefined) await this.#drop(found, signal);
      return;
    }
    const spec = defaultBridgeSpec(config, this.#deviceAddresses());
    if (found !== undefined && JSON.stringify(found.spec) === JSON.stringify(spec)) return;
    if (isUsed && found !== undefined) {
      // The first call comes before the bridge and its endpoints are set up from their records.
      if (!isSettled)
        await catalogue.putNetwork({ network: { ...found, spec: withFirewallOptions(found.spec, spec) } });
      wait(changedSettings(found.spec, spec));
      return;
    }
    if (found !== undefined) await this.#drop(found, signal);
    try {
      await this.#deps.local.make(spec, signal);
    } catch (error) {
      if (!(error instanceof EngineError)) throw error;
      const text = `Error initializing network controller: error creating default "bridge" network: ${error.message}`;
      throw new EngineError(error.code, text, { cause: error });
    }
  }

  /** Removes a network's objects. The kernel module must know them first, because an earlier process has made them. */
  async #drop(network: Network, signal: AbortSignal): Promise<void> {
    const driver = this.#deps.driver(network.spec.driver);
    await driver.ensureNetwork(network, signal);
    await driver.removeNetwork(network, signal);
    await this.#deps.catalogue.deleteNetwork(network.id);
    await this.#deps.bridgesChanged(signal);
  }

  /**
   * The addresses of a default bridge that the user has made. @throws {EngineError} if the bridge is named and does not
   * exist.
   */
  #deviceAddresses(): readonly Cidr[] {
    const name = this.#deps.config.bridgeName ?? "docker0";
    const device = this.#deps.kernel.links("host").find((link) => link.name === name);
    if (device === undefined && name !== "docker0") {
      const text = `Error initializing network controller: error creating default "bridge" network: bridge device with non default name ${name} must be created manually`;
      throw new EngineError("invalid", text);
    }
    return device === undefined || device.isOurs ? [] : device.addresses;
  }

  ensureGatewayBridge(signal: AbortSignal): Promise<Network> {
    return this.#mutex.run("gateway-bridge", async () => {
      const found = this.#deps.catalogue
        .networks()
        .find((n) => n.spec.name === gatewayBridgeName && n.scope === "local");
      return found ?? (await this.#deps.local.make(gatewayBridgeSpec, signal));
    });
  }
}
