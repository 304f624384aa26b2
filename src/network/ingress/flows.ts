import { setImmediate as nextTurn } from "node:timers/promises";
import type { IpAddress } from "../../base/ip.ts";
import type { Log } from "../../base/log.ts";
import type { Kernel, Netns } from "../../kernel/mod.ts";
import { addressesOf, keepsFlows, resetConnections } from "../services/flush-flows.ts";
import type { ServiceState } from "../services/service-table.ts";
import type { RemoteName } from "../swarm.ts";
import type { MeshSandbox } from "./desired.ts";
import { ipv6Uplink } from "./ipv6-uplink.ts";

interface MeshFlowsDeps {
  readonly kernel: Pick<Kernel, "flushConntrack">;
  readonly log: Log;
}

/** Deletes connection tracking entries in the ingress sandbox, so that clients' flows follow their service. */
export class MeshFlows implements Disposable {
  readonly #deps: MeshFlowsDeps;
  readonly #ns: Netns;
  /** The sandbox's addresses to which the host forwards clients. */
  readonly #entryAddresses: readonly IpAddress[];
  readonly #programmed: () => Promise<void>;
  /** The addresses of the backends that keep their flows, by service. */
  readonly #backends = new Map<string, ReadonlySet<IpAddress>>();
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
    const now = new Set(backends.filter(keepsFlows).flatMap(({ address, ipv6 }) => (ipv6 ? [address, ipv6] : address)));
    const lost = this.#backends.get(serviceId)?.difference(now) ?? new Set();
    if (now.size === 0) this.#backends.delete(serviceId);
    else this.#backends.set(serviceId, now);
    if (lost.size === 0) return;
    this.#afterProgramming(() => {
      for (const replySource of lost) this.#deps.kernel.flushConntrack(this.#ns, { replySource, isHalfOpen: true });
    });
  }

  /** Resets TCP connections to a task that was given up, unless another task has its address by now. */
  abandoned(task: RemoteName): void {
    this.#afterProgramming(() =>
      resetConnections(this.#deps.kernel, this.#ns, new Set(addressesOf(task)).difference(this.#allBackends())),
    );
  }

  /** Ends UDP flows that began while the port had no task. Their senders would keep them alive for ever. */
  cutUntranslated(port: number): void {
    const isReplySource = (ip: IpAddress) => this.#entryAddresses.includes(ip);
    const originalPorts = new Set([port]);
    this.#bestEffort(() =>
      this.#deps.kernel.flushConntrack(this.#ns, { protocol: "udp", originalPorts, isReplySource }),
    );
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
