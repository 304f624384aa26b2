import type { Clock } from "../../../lib/base/clock.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import type { MacAddress } from "../../../lib/base/ip.ts";
import { getOwn } from "../../../lib/base/records.ts";
import type { Kernel } from "../../kernel/mod.ts";
import { parentAttachmentOf } from "../drivers/parent/attachment.ts";
import type { Endpoint, NetworkSpec } from "../model/model.ts";
import type { Attached } from "./gateway.ts";

interface Limits {
  readonly min: number;
  readonly max: number;
  readonly byDefault: number;
}

/** compat: three announcements, a second apart, as in RFC 5227 and RFC 4861. */
const settings = {
  "com.docker.network.advertise_addr_nmsgs": { min: 0, max: 3, byDefault: 3 },
  "com.docker.network.advertise_addr_ms": { min: 100, max: 2000, byDefault: 1000 },
} as const satisfies Readonly<Record<string, Limits>>;
type Setting = keyof typeof settings;

/** Refuses the values that dockerd refuses. Pure. @throws {EngineError} in its words. */
export function checkAdvertising({ options }: Pick<NetworkSpec, "options">): void {
  for (const [key, { min, max }] of Object.entries(settings)) {
    const text = getOwn(options, key);
    if (text === undefined) continue;
    const kind = key.endsWith("_ms") ? "integer milliseconds" : "an integer";
    // compat: both messages below are dockerd's.
    if (!/^[+-]?\d+$/.test(text)) {
      throw new EngineError("invalid", `value for option ${key} ${JSON.stringify(text)} must be ${kind}`);
    }
    if (Number(text) < min || Number(text) > max) {
      throw new EngineError("invalid", `${key} must be in the range ${min} to ${max}`);
    }
  }
}

/** Reads a setting. Networks from older versions may have any text there. */
function read(options: NetworkSpec["options"], key: Setting): number {
  const { min, max, byDefault } = settings[key];
  const value = Number(options[key] ?? byDefault);
  return value >= min && value <= max ? value : byDefault;
}

/**
 * Announces the new owner of an address to its network. Neighbours may still use the previous owner's hardware
 * address, and one message may get lost. Disposing cancels pending announcements.
 */
export class Advertiser implements Disposable {
  readonly #kernel: Pick<Kernel, "announce">;
  readonly #clock: Clock;
  readonly #pending = new Map<string, Disposable>();

  constructor({ kernel, clock }: { readonly kernel: Pick<Kernel, "announce">; readonly clock: Clock }) {
    this.#kernel = kernel;
    this.#clock = clock;
  }

  advertise(
    endpoint: Endpoint,
    {
      path,
      mac,
      options,
    }: { readonly path: string; readonly mac: MacAddress; readonly options: NetworkSpec["options"] },
  ): void {
    const intervalMs = read(options, "com.docker.network.advertise_addr_ms");
    const announce = (left: number) => {
      this.#pending.delete(endpoint.id);
      if (left === 0) return;
      for (const address of [endpoint.ipv4?.address, endpoint.ipv6?.address]) {
        if (address !== undefined) this.#kernel.announce({ path }, endpoint.interfaceName, address, mac);
      }
      if (left > 1)
        this.#pending.set(
          endpoint.id,
          this.#clock.after(intervalMs, () => announce(left - 1)),
        );
    };
    announce(read(options, "com.docker.network.advertise_addr_nmsgs"));
  }

  /** Stops announcing an endpoint that is gone or has new addresses. */
  stop(endpointId: string): void {
    this.#pending.get(endpointId)?.[Symbol.dispose]();
    this.#pending.delete(endpointId);
  }

  [Symbol.dispose](): void {
    for (const id of [...this.#pending.keys()]) this.stop(id);
  }
}

/** The hardware address to announce to neighbours; undefined if others announce it or no neighbour needs it. */
export function announcedMac(
  kernel: Pick<Kernel, "links">,
  path: string,
  { endpoint, network }: Attached,
): MacAddress | undefined {
  if (network.spec.driver === "bridge") return endpoint.mac;
  const wire = parentAttachmentOf(network);
  if (wire === undefined || wire.isRouted) return undefined;
  if (!wire.sharesMac) return endpoint.mac;
  return kernel.links({ path }).find(({ name }) => name === endpoint.interfaceName)?.mac;
}
