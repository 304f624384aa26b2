import { EngineError } from "../../../lib/base/errors.ts";
import { randomMac } from "../../../lib/base/ids.ts";
import { type MacAddress, macFromIpv4 } from "../../../lib/base/ip.ts";
import type { Random } from "../../../lib/base/random.ts";
import { parseBridgeOptions } from "../drivers/bridge/options.ts";
import { wantedInterface } from "../drivers/endpoint-options.ts";
import { parentAttachmentOf } from "../drivers/parent/attachment.ts";
import type { Endpoint, EndpointRequest, Network } from "../model/model.ts";
import type { EndpointAddresses } from "../networks/ipam/addresses.ts";

/**
 * compat: random with the local bit on bridges (as in Docker 28), derived from the address on overlays, where peers
 * may expect that.
 */
export function macFor(network: Network, addresses: EndpointAddresses, random: Random): MacAddress | undefined {
  if (parentAttachmentOf(network)?.sharesMac === true) return undefined;
  if (network.spec.driver === "overlay" && addresses.ipv4 !== undefined) return macFromIpv4(addresses.ipv4.address);
  return randomMac(random);
}

/** Gives out the names of one sandbox's interfaces. */
export class InterfaceNames {
  readonly #taken: Set<string>;
  readonly #requested: ReadonlySet<string | undefined>;

  /** No interface gets a name by chance that one of the `requests` asks for. */
  constructor(existing: readonly Endpoint[], requests: readonly EndpointRequest[]) {
    this.#taken = new Set(existing.map(({ interfaceName }) => interfaceName));
    this.#requested = new Set(requests.map(({ driverOptions }) => wantedInterface(driverOptions)));
  }

  take(name: string): void {
    this.#taken.add(name);
  }

  /** Keeps the next `ethN` free until the result is disposed. */
  setAside(): Disposable {
    const name = this.#firstFree("eth");
    this.#taken.add(name);
    return { [Symbol.dispose]: () => void this.#taken.delete(name) };
  }

  /**
   * The requested name, or the next free `ethN` (some networks have another prefix). Empty for networks without an interface.
   * @throws {EngineError} `internal` when another interface has the requested name.
   */
  next(network: Network, request: EndpointRequest, driverPrefix = "eth"): string {
    const { driver, options } = network.spec;
    if (driver === "host" || driver === "null") return "";
    const wanted = wantedInterface(request.driverOptions);
    if (wanted === undefined) {
      return this.#firstFree(driver === "bridge" ? parseBridgeOptions(options).interfacePrefix : driverPrefix);
    }
    if (!this.#taken.has(wanted)) return wanted;
    // compat: dockerd's words and status. It has a random name in the place of `veth`.
    const reason = `error renaming interface "veth" to ${JSON.stringify(wanted)}: file exists`;
    throw new EngineError("internal", `failed to add interface veth to sandbox: ${reason}`);
  }

  #firstFree(prefix: string): string {
    for (let n = 0; ; n++) {
      const name = `${prefix}${n}`;
      if (!this.#taken.has(name) && !this.#requested.has(name)) return name;
    }
  }
}
