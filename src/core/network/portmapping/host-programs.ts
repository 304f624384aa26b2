/*
 * Keeps services from taking the ports of the host's programs. A service asks for its port again and again, so it would
 * get it in the moment in which the program restarts. Therefore a listener that a service has met is remembered, also
 * over a reboot.
 *
 * | the listener                                    | the service gets its address            |
 * |-------------------------------------------------|-----------------------------------------|
 * | is there                                        | no                                      |
 * | was ssh's, or ssh is set up to listen there     | only once ssh listens elsewhere         |
 * | has gone                                        | after `restartWaitMs`                   |
 * | has not come back since weftd's start           | after `bootWaitMs`                      |
 * | has gone, and was met only by another service   | at once, because somebody has asked now |
 */
import * as z from "zod";
import { Hub } from "../../../lib/base/async.ts";
import type { Clock, Instant } from "../../../lib/base/clock.ts";
import { Condition } from "../../../lib/base/condition.ts";
import { enterGroup, leaveGroup } from "../../../lib/base/groups.ts";
import {
  anyAddress,
  familyOf,
  type HostPort,
  type IpAddress,
  isLoopback,
  isUnspecified,
  parseIp,
} from "../../../lib/base/ip.ts";
import { StoredTable, type StoredTableDeps } from "../../../lib/store/mod.ts";
import type { PortBinding } from "../model/model.ts";
import type { HostListeners } from "./host-listeners.ts";
import { defaultSshPort } from "./sshd-config.ts";

const restartWaitMs = 60_000;
/** systemd lets a program wait two minutes for the network. */
const bootWaitMs = 180_000;
const checkEveryMs = 5000;
/** A listener is forgotten if its service has not asked for the port for this long. */
const forgetAfterMs = 3_600_000;

const listenerSchema = z.object({
  serviceId: z.string(),
  protocol: z.enum(["tcp", "udp"]),
  address: z.string().transform(parseIp),
  port: z.number(),
  isSsh: z.boolean(),
});
type MetListener = z.output<typeof listenerSchema>;

interface Watched {
  readonly listener: MetListener;
  isListening: boolean;
  keptUntil: Instant;
  wantedAt: Instant;
}

/** A port that a service wants on this host. */
export interface WantedPort {
  readonly serviceId: string;
  readonly protocol: PortBinding["protocol"];
  readonly port: number;
}

/** Gets the reason why a task waits, in words for its operator. */
export type OnWaiting = (reason: string) => Promise<void>;

export interface HostProgramsDeps extends StoredTableDeps {
  readonly listeners: HostListeners;
  /** The addresses at which weftd itself has the port. */
  readonly ownAddresses: (port: Omit<WantedPort, "serviceId">) => readonly IpAddress[];
  readonly clock: Clock;
}

export class HostPrograms implements AsyncDisposable {
  /** Reports that a listener was forgotten. */
  readonly changes = new Hub<void>();
  readonly #deps: HostProgramsDeps;
  readonly #stored: StoredTable<MetListener>;
  readonly #watched = new Map<string, Watched>();
  /** The ids in `#watched`, by the number of their port. */
  readonly #idsByPort = new Map<number, Set<string>>();
  readonly #configuredForSsh: RecentReading;
  readonly #ofSsh: RecentReading;
  /** The listeners in the last reading of each protocol whose ports `remember` has not been called for. */
  readonly #unasked = new Map<string, { readonly at: Instant; readonly byPort: Map<number, HostPort[]> }>();
  readonly #checked = new Condition();
  #timer: Disposable | undefined;
  #isClosed = false;

  constructor(deps: HostProgramsDeps) {
    this.#deps = deps;
    this.#stored = new StoredTable(deps, {
      prefix: "host-listener",
      codec: { version: 1, upgrade: (json) => listenerSchema.parse(json) },
      idOf,
      isSame: (one, other) => one.isSsh === other.isSsh,
    });
    this.#configuredForSsh = new RecentReading(deps.clock, () => deps.listeners.configuredForSsh());
    this.#ofSsh = new RecentReading(deps.clock, () => this.#readSshListeners());
  }

  async load(): Promise<void> {
    await this.#stored.load();
    const now = this.#deps.clock.now();
    for (const listener of this.#stored.values()) {
      this.#watch({ listener, isListening: false, keptUntil: now + bootWaitMs, wantedAt: now });
    }
    if (this.#watched.size > 0) await this.#check();
  }

  /** Reads what `refusal` needs to know about ssh. */
  async prepare(wanted: readonly WantedPort[]): Promise<void> {
    const isInUse = (port: WantedPort) => this.#on(port).some(({ isListening }) => isListening);
    const unused = wanted.filter((port) => port.protocol === "tcp" && !isInUse(port));
    if (unused.length === 0) return;

    const configured = await this.#configuredForSsh.refresh();
    for (const port of unused.filter((one) => configured.some((ssh) => ssh.port === one.port))) {
      await this.#ofSsh.refresh();
      await this.remember(port);
    }
  }

  /** Remembers the listeners that other programs have on this port now. */
  async remember(wanted: WantedPort): Promise<void> {
    const { serviceId, protocol, port } = wanted;
    if (protocol === "sctp") return;
    const found = await this.#listenersOn(protocol, port);
    if (found.length === 0) return;

    const isSsh = protocol === "tcp" && (await this.#isSshPort(port));
    const now = this.#deps.clock.now();
    const changed = found.map(({ address }) => ({
      serviceId,
      protocol,
      address,
      port,
      isSsh: isSsh && !isLoopback(address),
    }));
    for (const listener of changed) {
      this.#watch({ listener, isListening: true, keptUntil: now + restartWaitMs, wantedAt: now });
    }
    this.#stored.update({ isComplete: false, changed, removed: [] });
    this.#checkLater();
  }

  /** The loopback addresses at which the port is kept for a program. */
  keptOnLoopback(wanted: WantedPort): readonly IpAddress[] {
    return this.#on(wanted)
      .map(({ listener }) => listener.address)
      .filter(isLoopback);
  }

  /** Why the service must not bind this address now, and what its operator can do; undefined if it may. */
  refusal(wanted: WantedPort, address: IpAddress): string | undefined {
    const binding = { address, port: wanted.port };
    const met = this.#on(wanted).filter(({ listener }) => overlap(listener, binding));
    for (const watched of met) watched.wantedAt = this.#deps.clock.now();

    const wasSsh = met.some(({ listener }) => listener.isSsh);
    if (met.some(({ isListening }) => isListening)) return wasSsh ? refusals.usedBySsh : refusals.used;

    const isForSsh =
      wanted.protocol === "tcp" &&
      this.#configuredForSsh.last.some((ssh) => !isLoopback(ssh.address) && overlap(ssh, binding));
    if ((wasSsh || isForSsh) && !this.#hasSshBeside(binding)) return refusals.keptForSsh;
    return met.length > 0 ? refusals.kept : undefined;
  }

  /**
   * Waits while one of the ports is kept for a program that has gone: until that is back, or has lost the port.
   * The only port of ssh is kept without a limit, so this does not wait for it.
   */
  async waitWhileKept(wanted: readonly WantedPort[], onWaiting: OnWaiting, signal: AbortSignal): Promise<void> {
    const met = () => wanted.flatMap((port) => this.#on(port));
    if (met().length === 0) return;

    // The program may have stopped since the last check.
    await this.#observe();
    const findKept = () => met().find((watched) => this.#isKeptForAWhile(watched))?.listener;
    const kept = findKept();
    if (kept === undefined) return;

    await onWaiting(`port ${kept.port}/${kept.protocol}: ${refusals.kept}`);
    await this.#checked.until(() => findKept() === undefined, signal);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true;
    this.#timer?.[Symbol.dispose]();
    await this.#stored.flush();
  }

  #watch(watched: Watched): void {
    const id = idOf(watched.listener);
    this.#watched.set(id, watched);
    enterGroup(this.#idsByPort, watched.listener.port, id);
  }

  #on({ serviceId, protocol, port }: WantedPort): readonly Watched[] {
    const onPort = [...(this.#idsByPort.get(port) ?? [])].flatMap((id) => this.#watched.get(id) ?? []);
    return onPort.filter(({ listener }) => listener.serviceId === serviceId && listener.protocol === protocol);
  }

  /** One reading serves all ports of a range that are in use, because the kernel's table has weftd's thousands too. */
  async #listenersOn(protocol: MetListener["protocol"], port: number): Promise<readonly HostPort[]> {
    const now = this.#deps.clock.now();
    let reading = this.#unasked.get(protocol);
    if (reading === undefined || now - reading.at >= checkEveryMs || !reading.byPort.has(port)) {
      reading = { at: now, byPort: Map.groupBy(await this.#readOthers(protocol), (one) => one.port) };
      this.#unasked.set(protocol, reading);
    }
    const found = reading.byPort.get(port) ?? [];
    reading.byPort.delete(port);
    return found;
  }

  async #readOthers(protocol: MetListener["protocol"]): Promise<readonly HostPort[]> {
    const { listeners, ownAddresses } = this.#deps;
    const all = await listeners.all(protocol);
    return all.filter(({ address, port }) => !ownAddresses({ protocol, port }).includes(address));
  }

  /** The socket of `ssh.socket` belongs to systemd, so a listener at a configured address counts too. */
  async #readSshListeners(): Promise<readonly HostPort[]> {
    const configured = await this.#configuredForSsh.refresh();
    const others = await this.#readOthers("tcp");
    const atConfigured = others.filter((one) => configured.some((ssh) => overlap(ssh, one)));
    return [...(await this.#deps.listeners.ofSsh()), ...atConfigured].filter(({ address }) => !isLoopback(address));
  }

  async #isSshPort(port: number): Promise<boolean> {
    return port === defaultSshPort || (await this.#readSshListeners()).some((ssh) => ssh.port === port);
  }

  #hasSshBeside(binding: HostPort): boolean {
    // A port that is taken in one family is lost for most clients.
    const isBeside = (ssh: HostPort) => ssh.port !== binding.port || areDistinct(ssh.address, binding.address);
    return this.#ofSsh.last.some(isBeside);
  }

  #checkLater(): void {
    if (this.#isClosed || this.#watched.size === 0) return;
    // The check never rejects.
    this.#timer ??= this.#deps.clock.after(checkEveryMs, () => void this.#check());
  }

  async #check(): Promise<void> {
    try {
      await this.#observe();
      if (!this.#isClosed) this.#forgetGone();
    } catch (error) {
      this.#deps.log.warn("cannot read where the host's programs listen", { error });
    }
    this.#timer = undefined;
    this.#checkLater();
  }

  #forgetGone(): void {
    const over = [...this.#watched].filter(([, watched]) => this.#isOver(watched));
    for (const [id, { listener }] of over) {
      this.#watched.delete(id);
      leaveGroup(this.#idsByPort, listener.port, id);
    }
    const removed = over.map(([id]) => id);
    this.#stored.update({ isComplete: false, changed: [], removed });
    if (removed.length > 0) this.changes.emit();
    this.#checked.notify();
  }

  /** Finds out which of the remembered listeners are there now. */
  async #observe(): Promise<void> {
    const byProtocol = Map.groupBy(this.#watched.values(), ({ listener }) => listener.protocol);
    for (const [protocol, group] of byProtocol) {
      const present = Map.groupBy(await this.#readOthers(protocol), ({ port }) => port);
      const now = this.#deps.clock.now();
      for (const watched of group) {
        const { address, port } = watched.listener;
        const wasListening = watched.isListening;
        watched.isListening = present.get(port)?.some((one) => one.address === address) === true;
        // It may have listened until just now.
        if (wasListening || watched.isListening) watched.keptUntil = now + restartWaitMs;
        if (this.#deps.ownAddresses(watched.listener).length > 0) watched.wantedAt = now;
      }
    }

    const isSshAway = [...this.#watched.values()].some(({ listener, isListening }) => listener.isSsh && !isListening);
    if (isSshAway) await this.#ofSsh.refresh();
  }

  /** A listener on loopback holds up no task, which gets the other addresses. */
  #isKeptForAWhile({ listener, isListening }: Watched): boolean {
    return !isListening && !isLoopback(listener.address) && !this.#isLastOfSsh(listener);
  }

  #isLastOfSsh(listener: MetListener): boolean {
    return listener.isSsh && !this.#hasSshBeside(listener);
  }

  #isOver({ listener, keptUntil, wantedAt }: Watched): boolean {
    const now = this.#deps.clock.now();
    if (now - wantedAt >= forgetAfterMs) return true;
    if (this.#isLastOfSsh(listener)) return false;
    return now >= keptUntil;
  }
}

/** compat: scripts look for the words with which the first two begin. */
const refusals = {
  used: "address already in use. The service gets the port a minute after the host's program has given it up",
  usedBySsh: "address already in use by ssh. The service gets the port a minute after ssh has moved to another",
  kept:
    "the port is kept for a program of this host that may be starting. The service gets it a minute after that has " +
    "stopped, or three minutes after weftd has started. To get it at once, remove the service and create it again",
  keptForSsh:
    "the port is kept for ssh, which has no other on this host. Start ssh on another port; or disable ssh, " +
    "remove the service and create it again",
};

/** A reading that is repeated only when it is older than `checkEveryMs`. */
class RecentReading {
  last: readonly HostPort[] = [];
  readonly #clock: Clock;
  readonly #read: () => Promise<readonly HostPort[]>;
  #reading: { readonly at: Instant; readonly result: Promise<readonly HostPort[]> } | undefined;

  constructor(clock: Clock, read: () => Promise<readonly HostPort[]>) {
    this.#clock = clock;
    this.#read = read;
  }

  async refresh(): Promise<readonly HostPort[]> {
    const now = this.#clock.now();
    if (this.#reading === undefined || now - this.#reading.at >= checkEveryMs) {
      this.#reading = { at: now, result: this.#read() };
    }
    this.last = await this.#reading.result;
    return this.last;
  }
}

/** Whether a binding would collide with a program's listener, which on [::] may take IPv4 too. */
function overlap(listener: HostPort, binding: HostPort): boolean {
  if (listener.port !== binding.port) return false;
  if (listener.address === anyAddress[6]) return true;
  return familyOf(listener.address) === familyOf(binding.address) && !areDistinct(listener.address, binding.address);
}

function areDistinct(one: IpAddress, other: IpAddress): boolean {
  return one !== other && !isUnspecified(one) && !isUnspecified(other);
}

function idOf({ serviceId, protocol, address, port }: MetListener): string {
  return `${serviceId}-${protocol}-${port}-${address}`;
}
