import { systemClock } from "../../lib/base/clock.ts";
import { parseCidr, parseIp } from "../../lib/base/ip.ts";
import { type Log, silentLog } from "../../lib/base/log.ts";
import { systemRandom } from "../../lib/base/random.ts";
import { MemoryStore, type Seal } from "../../lib/store/mod.ts";
import type { LinkInfo } from "../kernel/mod.ts";
import { type NetworkSpec, type NodeNetworks, plainNetworkSpec, type SwarmNetwork } from "../network/mod.ts";
import { Addresses } from "./addresses.ts";
import { Audit } from "./audit.ts";
import { Directory } from "./directory.ts";
import { Endpoints } from "./endpoints.ts";
import { type Kv, Swaps } from "./kv/mod.ts";
import { type ClusterStore, openClusterStore } from "./open.ts";
import { keysBelow } from "./records/keys.ts";
import { parseClusterStore } from "./settings.ts";
import { Vnis } from "./vnis.ts";

const noSeal: Seal = { seal: (plain) => plain, open: (sealed) => sealed };

/** Hosts that answer although they have no key in the store. */
export const answering = new Set<string>();

/** A host of a test: the cluster store without a kernel. */
export interface TestHost extends AsyncDisposable {
  readonly address: string;
  readonly store: ClusterStore;
  /** Ids of networks that are installed. */
  readonly installed: ReadonlyMap<string, SwarmNetwork>;
  /** Kills the process and starts the next weftd on the same disk. */
  restart(): Promise<void>;
}

export async function openTestHost(
  kv: Kv,
  number: number,
  more: {
    readonly options?: Readonly<Record<string, string>>;
    readonly log?: Log;
    readonly advertise?: string;
    /** The real network module. Without it, the test only has a list of installed networks. */
    readonly networks?: () => NodeNetworks;
  } = {},
): Promise<TestHost> {
  const { options = {}, log = silentLog, advertise = "eth0:2376" } = more;
  const address = `192.0.2.${number}`;
  const disk = new MemoryStore();
  const installed = new Map<string, SwarmNetwork>();
  const settings = parseClusterStore({ store: "consul://fake", advertise, options });
  if (settings === undefined) throw new TypeError("no store");
  const listing = {
    installSwarmNetwork: async (network: SwarmNetwork) => void installed.set(network.network.id, network),
    removeSwarmNetwork: async (id: string) => void installed.delete(id),
  } as unknown as NodeNetworks;
  const open = () =>
    openClusterStore({
      settings,
      store: disk,
      seal: noSeal,
      clock: systemClock,
      random: systemRandom,
      log,
      kv,
      environment: {},
      links: () => [{ name: "eth0", addresses: [parseCidr(`${address}/24`)] } as unknown as LinkInfo],
      isAnswering: async (host) => answering.has(host),
      networks: more.networks ?? (() => listing),
    });
  const host = {
    address,
    store: await open(),
    installed,
    restart: async () => {
      await host.store[Symbol.asyncDispose]();
      host.store = await open();
    },
    [Symbol.asyncDispose]: () => host.store[Symbol.asyncDispose](),
  };
  return host;
}

/** Opens an audit whose clock the test sets. */
export function openAudit(kv: Kv, { lost = [] as readonly string[], forgetAfterMs = 0 } = {}) {
  const time = { now: 0 };
  const clock = { ...systemClock, now: () => time.now };
  const keys = keysBelow({ prefix: "", nodesPath: "docker/nodes" });
  const swaps = new Swaps(kv, { clock: systemClock, random: systemRandom });
  const addresses = new Addresses(swaps, keys);
  const vnis = new Vnis({ kv, swaps, keys });
  const parts = { kv, swaps, keys, addresses, clock, log: silentLog };
  const directory = new Directory({ ...parts, vnis, ownNetworks: () => [], random: systemRandom });
  const hosts = { lostFor: () => new Set(lost.map(parseIp)), setFound() {} };
  const audit = new Audit({ ...parts, endpoints: new Endpoints(parts), directory, hosts, forgetAfterMs });
  return { ...parts, vnis, directory, audit, time };
}

export function overlaySpec(name: string, more: Partial<NetworkSpec> = {}): NetworkSpec {
  return { ...plainNetworkSpec(name, "overlay"), ...more };
}

export function attachRequest(target: string, name: string, address?: string) {
  return {
    target,
    addresses: address === undefined ? [] : [parseIp(address)],
    containerId: name.padEnd(64, "0"),
    endpoint: { sandboxId: `sandbox-${name}`, name, aliases: ["www"], mac: undefined },
  };
}
