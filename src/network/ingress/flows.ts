import { setImmediate as nextTurn } from "node:timers/promises";
import { familyOf, type IpAddress } from "../../base/ip.ts";
import type { Log } from "../../base/log.ts";
import type { Kernel, Netns } from "../../kernel/mod.ts";
import { flushEarlierFlows } from "../portmapping/flush-flows.ts";
import { addressesOf, byReplySource, keepingFlows, resetConnections } from "../services/flush-flows.ts";
import type { ServiceState } from "../services/service-table.ts";
import type { RemoteName } from "../swarm.ts";
import type { MeshSandbox } from "./desired.ts";
import { ipv6Uplink } from "./ipv6-uplink.ts";

interface MeshFlowsDeps {
  readonly kernel: Pick<Kernel, "links" | "flushConntrack">;
  readonly log: Log;
}

/** The UDP ports and the backends whose flows are still to be ended. */
interface Pending {
  /** With each port, whether the host translates IPv6 clients too. */
  readonly earlier: Map<number, boolean>;
  readonly untranslated: Set<number>;
  readonly backends: Set<IpAddress>;
  readonly abandoned: Set<IpAddress>;
}

/**
 * Deletes connection tracking entries, so that clients' flows follow their service. Each search reads the kernel's whole
 * table, so all that changes together shares one.
 */
export class MeshFlows implements Disposable {
  readonly #deps: MeshFlowsDeps;
  readonly #ns: Netns;
  /** The sandbox's addresses to which the host forwards clients. */
  readonly #entryAddresses: readonly IpAddress[];
  readonly #programmed: () => Promise<void>;
  /** The addresses of the backends that keep their flows, by service. */
  readonly #backends = new Map<string, ReadonlySet<IpAddress>>();
  #pending: Pending | undefined;
  #isClosed = false;

  /** @param programmed resolves when all changes of ports so far are in the kernel. */
  constructor(deps: MeshFlowsDeps, sandbox: MeshSandbox, programmed: () => Promise<void>) {
    this.#deps = deps;
    this.#ns = { path: sandbox.path };
    this.#entryAddresses = [sandbox.uplink.address, ipv6Uplink.sandbox.address];
    this.#programmed = programmed;
  }

  /** Ends UDP flows and unanswered connections to backends that are gone, so that they are balanced again. */
  changed({ serviceId, backends }: ServiceState): void {
    const now = new Set(keepingFlows(backends).flatMap(({ address, ipv6 }) => (ipv6 ? [address, ipv6] : address)));
    const lost = this.#backends.get(serviceId)?.difference(now) ?? [];
    if (now.size === 0) this.#backends.delete(serviceId);
    else this.#backends.set(serviceId, now);
    for (const backend of lost) this.#schedule().backends.add(backend);
  }

  /** Resets TCP connections to a task that is gone, unless another task has its address by now. */
  abandoned(task: RemoteName): void {
    for (const address of addressesOf(task)) this.#schedule().abandoned.add(address);
  }

  /** Ends UDP flows that began while the port had no task. Their senders would keep them alive for ever. */
  cutUntranslated(port: number): void {
    this.#schedule().untranslated.add(port);
  }

  /** Ends the host's UDP flows that began before the port was published. */
  cutEarlier(port: number, { hasIpv6 }: { readonly hasIpv6: boolean }): void {
    this.#schedule().earlier.set(port, hasIpv6);
  }

  /** Ends the flows that wait for the ports to be programmed. That must have happened. */
  cutPending(): void {
    if (this.#pending === undefined || this.#isClosed) return;
    const { earlier, untranslated, backends, abandoned } = this.#pending;
    this.#pending = undefined;
    const flush = (match: Parameters<Kernel["flushConntrack"]>[1]) =>
      this.#bestEffort(() => this.#deps.kernel.flushConntrack(this.#ns, match));
    for (const [hasIpv6, ports] of Map.groupBy(earlier.keys(), (port) => earlier.get(port))) {
      const targets = this.#entryAddresses.filter((ip) => hasIpv6 || familyOf(ip) === 4);
      flushEarlierFlows(this.#deps, { ports: new Set(ports), targets });
    }
    if (untranslated.size > 0) {
      for (const replySource of this.#entryAddresses)
        flush({ protocol: "udp", originalPorts: untranslated, replySource });
    }
    for (const match of byReplySource(backends)) flush({ ...match, isHalfOpen: true });
    if (abandoned.size > 0)
      this.#bestEffort(() => resetConnections(this.#deps.kernel, this.#ns, abandoned.difference(this.#allBackends())));
  }

  /** Ends flows to backends that ended while weftd was not running. */
  cutForgotten(): void {
    const backends = this.#allBackends();
    this.#bestEffort(() =>
      this.#deps.kernel.flushConntrack(this.#ns, {
        isOriginalAddress: (ip) => this.#entryAddresses.includes(ip),
        isReplySource: (ip) => !backends.has(ip),
        isHalfOpen: true,
      }),
    );
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
  }

  #schedule(): Pending {
    if (this.#pending === undefined) this.#afterProgramming(() => this.cutPending());
    this.#pending ??= { earlier: new Map(), untranslated: new Set(), backends: new Set(), abandoned: new Set() };
    return this.#pending;
  }

  #allBackends(): ReadonlySet<IpAddress> {
    return new Set([...this.#backends.values()].flatMap((addresses) => [...addresses]));
  }

  /** Flows are cut when no new ones go to the same backend. */
  #afterProgramming(flush: () => unknown): void {
    // Neither wait rejects.
    void nextTurn()
      .then(this.#programmed)
      .then(() => this.#bestEffort(flush));
  }

  #bestEffort(flush: () => unknown): void {
    if (this.#isClosed) return;
    try {
      flush();
    } catch (error) {
      this.#deps.log.debug("could not flush connection tracking", { error });
    }
  }
}
