// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import { withSignal } from "../../../../../lib/base/async.ts";
import type { Clock } from "../../../../../lib/base/clock.ts";
import { crashPoint } from "../../../../../lib/base/crash-point.ts";
import { EngineError } from "../../../../../lib/base/errors.ts";
import { familyOf, type IpAddress, isLinkLocal } from "../../../../../lib/base/ip.ts";
import type { Log } from "../../../../../lib/base/log.ts";
import type { Kernel } from "../../../../kernel/mod.ts";
import { type DataPath, dataPathLinks } from "../../../model/data-path-address.ts";
import type { Endpoint, Network } from "../../../model/model.ts";
import { securityMark, securityObjects } from "./desired.ts";
import { HostPairs } from "./host-pairs.ts";
import { contradicts, isLingering, type KeyRing, keyBytes, ringOf, rotateRing, settled } from "./key-ring.ts";
import type { EncryptionKey, EncryptionReport } from "./model.ts";
import { NetworkSecurity } from "./network-security.ts";
import { encryptionReport, type SecuredNetwork } from "./report.ts";

interface EncryptionDeps {
  readonly kernel: Kernel;
  readonly clock: Clock;
  readonly log: Log;
  readonly dataPath: () => DataPath | undefined;
}

/**
 * Encryption on this host: the keys, which are only in memory, the states towards other hosts, how long old states
 * stay after a restart, and who may join.
 */
export class Encryption {
  readonly #deps: EncryptionDeps;
  readonly #pairs: HostPairs;
  readonly #networks: () => readonly SecuredNetwork[];
  readonly #closed = new AbortController();
  #ring: KeyRing | undefined;
  #generation = 0;
  #keysSinceMs: number | undefined;
  #haveKeys = Promise.withResolvers<void>();
  #lingering: Disposable | undefined;
  #inside: readonly IpAddress[] | undefined;
  #addressWatch: Disposable | undefined;
  #isRecovered = false;
  /** Whether all states from before the restart have been removed. */
  #isSwept = false;
  #sweeping: Promise<void> | undefined;

  constructor(deps: EncryptionDeps, networks: () => readonly SecuredNetwork[]) {
    this.#deps = deps;
    this.#networks = networks;
    this.#pairs = new HostPairs({ ...deps, desired: (vtep) => this.#desired(vtep) });
  }

  open(network: Network): NetworkSecurity {
    return new NetworkSecurity({ kernel: this.#deps.kernel, pairs: this.#pairs, network });
  }

  /**
   * Sets the complete list of keys. New states are created before the policies change, and old ones go later. So every
   * frame finds its state, here and on hosts that are one rotation behind.
   */
  setKeys(keys: readonly EncryptionKey[]): void {
    if (keys.length === 0) {
      // Without keys, the kernel keeps what it has, as after a restart.
      this.#ring = undefined;
      this.#keysSinceMs = undefined;
      this.#lingering?.[Symbol.dispose]();
      this.#haveKeys = Promise.withResolvers();
      return;
    }
    const next = ringOf(keys);
    if (next === undefined) {
      const problem = `none of the keys has ${keyBytes} bytes`;
      this.#deps.log.error("cannot use the keys of encrypted networks", { fault: problem, keys: keys.length });
      return;
    }
    if (this.#ring !== undefined && contradicts(this.#ring, next)) {
      this.#generation += 1;
      this.#ring = next;
    } else this.#ring = rotateRing(this.#ring, next);
    this.#keysSinceMs = this.#deps.clock.wall().getTime();
    this.#haveKeys.resolve();
    this.#pairs.markAll();
    this.#lingering?.[Symbol.dispose]();
    if (isLingering(this.#ring)) this.#lingering = this.#deps.clock.after(lingerMs, () => this.#endLingering());
    void this.sweepIfDue(); // logs its own failure
  }

  #endLingering(): void {
    if (this.#ring === undefined) return;
    this.#ring = settled(this.#ring);
    this.#pairs.markAll();
  }

  #desired(vtep: IpAddress) {
    const dataPath = this.#deps.dataPath();
    if (dataPath === undefined || this.#ring === undefined) return undefined;
    // This is a record of this host itself, from before it knew its address.
    if (vtep === dataPath.address) return { objects: [], generation: this.#generation };
    const inside = dataPath.isBehindNat && this.#insideAddresses(dataPath);
    const pair = { own: dataPath.address, peer: vtep, portHostOrder: dataPath.portHostOrder, inside };
    return { objects: securityObjects(pair, this.#ring), generation: this.#generation };
  }

  /** The addresses to which the NAT may pass packets on. They are read once for all peers, and again after a change. */
  #insideAddresses(dataPath: DataPath): readonly IpAddress[] {
    const { kernel } = this.#deps;
    this.#addressWatch ??= kernel.watchAddresses("host", () => this.refresh());
    this.#inside ??= dataPathLinks(dataPath, { links: kernel.links("host"), routes: kernel.routes("host") })
      .filter(({ isOurs }) => !isOurs)
      .flatMap(({ addresses }) => addresses.map(({ address }) => address))
      .filter((address) => familyOf(address) === familyOf(dataPath.address) && !isLinkLocal(address));
    return this.#inside;
  }

  /**
   * Refuses an endpoint that could not communicate, before anything is created. An endpoint from before a restart is
   * taken over without keys: existing states still work, and the guards stop all other frames.
   *
   * @throws {EngineError} `unsupported` if the host cannot encrypt, `unavailable` if no manager sends the keys.
   */
  async admit(network: Network, endpoint: Endpoint, namespacePath: string, signal: AbortSignal): Promise<void> {
    const dataPath = this.#deps.dataPath();
    const family = dataPath === undefined ? 4 : familyOf(dataPath.address);
    await this.#deps.kernel.loadModules(`ipsec${family}`);
    const problem = this.#deps.kernel.securityProblem("host", family);
    if (problem !== undefined) throw cannotEncrypt(network.spec.name, problem);
    if (this.#ring !== undefined || this.#isThere(namespacePath, endpoint.interfaceName)) return;
    // During a start nobody has sent the keys yet. Endpoints that cannot be created now are requested again later.
    if (this.#isRecovered) {
      const late = this.#deps.clock.timeout(keysWaitMs);
      await withSignal(this.#haveKeys.promise, AbortSignal.any([signal, late])).catch(() => signal.throwIfAborted());
    }
    if (this.#ring !== undefined) return;
    throw new EngineError("unavailable", "cannot join secure network: encryption keys not present");
  }

  #isThere(path: string, interfaceName: string): boolean {
    try {
      return this.#deps.kernel.links({ path }).some(({ name }) => name === interfaceName);
    } catch {
      // There is no namespace, so nothing is left from before the restart.
      return false;
    }
  }

  /** Called when all containers from before the restart have been taken over. */
  recovered(): Promise<void> {
    this.#isRecovered = true;
    return this.sweepIfDue();
  }

  get isRecovered(): boolean {
    return this.#isRecovered;
  }

  /**
   * Removes old states once the keys are known and gossip has delivered all peers. Until then living containers use
   * them; without such containers they go at once. Never rejects.
   */
  sweepIfDue(): Promise<void> {
    if (this.#isSwept || !this.#isRecovered || this.#closed.signal.aborted) return Promise.resolve();
    const up = this.#networks().filter(({ isUp }) => isUp);
    const isDue = up.length === 0 || (this.#ring !== undefined && up.every(({ isSynced }) => isSynced));
    if (!isDue) return Promise.resolve();
    this.#sweeping ??= this.#sweep().finally(() => {
      this.#sweeping = undefined;
    });
    return this.#sweeping;
  }

  async #sweep(): Promise<void> {
    const { kernel, log, clock } = this.#deps;
    const own = { reqid: securityMark, mark: securityMark };
    try {
      await this.#pairs.settle();
      const removed = await kernel.sweepSecurity("host", own, this.#closed.signal);
      this.#isSwept = true;
      if (removed.length === 0) return;
      log.info("removed stale security associations", { objects: removed.length });
      crashPoint("overlay.sweep-security");
    } catch (error) {
      if (this.#closed.signal.aborted) return;
      log.warn("cannot remove stale security associations, trying again", { error });
      clock.after(sweepRetryMs, () => void this.sweepIfDue()); // logs its own failure
    }
  }

  report(): Promise<EncryptionReport> {
    const { kernel, clock, dataPath } = this.#deps;
    return encryptionReport({
      kernel,
      dataPath: dataPath(),
      ring: this.#ring,
      keysSinceMs: this.#keysSinceMs,
      nowMs: clock.wall().getTime(),
      networks: this.#networks(),
      refusalOf: (vtep) => this.#pairs.refusalOf(vtep),
    });
  }

  /** Called when this host has a new address, so that every pair of states has to change. */
  refresh(): void {
    this.#inside = undefined;
    this.#pairs.markAll();
  }

  settle(): Promise<void> {
    return this.#pairs.settle();
  }

  /** Stops, and leaves the kernel as it is. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#closed.abort(new Error("closed"));
    this.#lingering?.[Symbol.dispose]();
    await this.#pairs.stop();
    this.#addressWatch?.[Symbol.dispose]();
    await this.#sweeping;
  }
}

/**
 * How long states stay after their keys have left the list. Frames in transit still find their state, and nodes that
 * are two rotations behind are understood.
 */
const lingerMs = 30_000;

/**
 * Keys arrive with a node's session, before its networks. A host without keys either gets them soon or has no
 * manager.
 */
const keysWaitMs = 5000;

const sweepRetryMs = 15_000;

/** The response of a host that cannot encrypt: what the kernel lacks, and what to do about it. */
export function cannotEncrypt(networkName: string, problem: string): EngineError {
  const remedy =
    'load the missing module here, run it on another node, or use a network made without "--opt encrypted"';
  const message = `cannot join encrypted network ${JSON.stringify(networkName)}: ${problem}; ${remedy}`;
  return new EngineError("unsupported", message);
}
