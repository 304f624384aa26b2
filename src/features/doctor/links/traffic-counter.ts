import { baseChain, type Kernel, type NftTable, nftLines, nftTables } from "../../../core/kernel/mod.ts";
import type { Clock, Instant } from "../../../lib/base/clock.ts";
import { familyOf, type IpAddress } from "../../../lib/base/ip.ts";
import type { Log } from "../../../lib/base/log.ts";
import { closedPort } from "./kernel-transport.ts";

export interface TrafficCounterOptions {
  readonly kernel: Pick<Kernel, "reconcile" | "nftCounters">;
  readonly clock: Clock;
  readonly log: Log;
}

interface DataPath {
  readonly address: IpAddress;
  readonly portHostOrder: number;
}

interface Sample {
  readonly at: Instant;
  readonly counters: Awaited<ReturnType<Kernel["nftCounters"]>>;
}

const unit = "doctor/links";
const minIntervalMs = 1000;
const idleMs = 20_000;

/** Counts the VXLAN bytes that this host sends to each other host. Its rules are removed when nobody reads them. */
export class TrafficCounter implements AsyncDisposable {
  readonly #options: TrafficCounterOptions;
  #last: Sample | undefined;
  #idleTimer: Disposable | undefined;

  constructor(options: TrafficCounterOptions) {
    this.#options = options;
  }

  /** Returns the bytes per second since the last call. Calls must not overlap. */
  async read(dataPath: DataPath, signal: AbortSignal): Promise<(host: IpAddress) => number> {
    const { kernel, clock } = this.#options;
    this.#idleTimer?.[Symbol.dispose]();
    this.#idleTimer = clock.after(idleMs, () => void this[Symbol.asyncDispose]()); // never rejects
    const table = counterTable(dataPath);
    const sample = async () => ({ counters: await kernel.nftCounters("host", table), at: clock.now() });
    await kernel.reconcile(unit, [{ kind: "nft-table", ns: "host", table }], signal);
    const before = this.#last ?? (await sample());
    await clock.sleep(Math.max(0, before.at + minIntervalMs - clock.now()), signal);
    const now = await sample();
    this.#last = now;
    return (host) => {
      const bytesOf = ({ counters }: Sample) => Number(counters.get(`sent ${host}`)?.bytes ?? 0n);
      return Math.max(0, Math.round(((bytesOf(now) - bytesOf(before)) * 1000) / (now.at - before.at)));
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#idleTimer === undefined) return;
    this.#idleTimer[Symbol.dispose]();
    this.#idleTimer = undefined;
    this.#last = undefined;
    await this.#options.kernel.reconcile(unit, [], new AbortController().signal).catch((error: unknown) => {
      this.#options.log.warn("cannot remove the counters of links; they remain until weftd restarts", { error });
    });
  }
}

/**
 * Matches the probes inside VXLAN, so that they do not count as traffic. After UDP and VXLAN, 16 bytes, the frame has the
 * EtherType at byte 12, the IPv4 protocol at 23, and TCP's ports at 34 and 36 (RFC 7348 s5).
 */
const field = (atByte: number, bits: number) => `@th,${(16 + atByte) * 8},${bits}`;
const hasProtocol = (protocol: number) => `${field(12, 16)} 0x0800 ${field(23, 8)} ${protocol}`;
const probeMatches = [
  hasProtocol(1),
  `${hasProtocol(6)} ${field(34, 16)} ${closedPort}`,
  `${hasProtocol(6)} ${field(36, 16)} ${closedPort}`,
];

function counterTable({ address, portHostOrder }: DataPath): NftTable {
  const family = familyOf(address) === 4 ? "ip" : "ip6";
  return {
    family,
    name: `${nftTables.doctor.name}links`,
    body: nftLines([
      `set sent { type ipv${familyOf(address)}_addr; size 1024; flags dynamic; }`,
      baseChain(nftTables.doctor, "departing", [
        ...probeMatches.map((match) => `udp dport ${portHostOrder} ${match} return`),
        `udp dport ${portHostOrder} add @sent { ${family} daddr counter }`,
      ]),
    ]),
  };
}
