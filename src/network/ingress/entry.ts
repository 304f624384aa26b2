import type { Cidr } from "../../base/ip.ts";
import type { Log } from "../../base/log.ts";
import type { Kernel } from "../../kernel/mod.ts";
import { flushFlowsTo } from "../portmapping/flush-flows.ts";
import { type MeshSandbox, sandboxObjects } from "./desired.ts";
import { ipv6Uplink } from "./ipv6-uplink.ts";

export interface EntryDeps {
  readonly kernel: Kernel;
  readonly log: Log;
  /** Makes the host forward IPv6 for containers, if it can and may. Resolves to whether it does. */
  readonly forwardIpv6: (signal: AbortSignal) => Promise<boolean>;
  /** Called when `hasIpv6` has changed, for firewalls that admit interfaces by name. */
  readonly linksChanged: (signal: AbortSignal) => Promise<void>;
}

const unit = "mesh/sandbox";
/** Stands for the ports of the process before a restart, until they are known again. */
const inherited = "inherited";

/** Keeps the objects that all published ports of this node share. The part for IPv6 exists only while a port uses it. */
export class MeshEntry {
  readonly #deps: EntryDeps;
  readonly #sandbox: MeshSandbox;
  readonly #ipv6Users = new Set<string>();
  #near: readonly Cidr[] = [];

  constructor(deps: EntryDeps, sandbox: MeshSandbox) {
    this.#deps = deps;
    this.#sandbox = sandbox;
  }

  get hasIpv6(): boolean {
    return this.#ipv6Users.size > 0;
  }

  /** Makes the objects, and keeps those for IPv6 that the process before has left. */
  async open(near: readonly Cidr[], signal: AbortSignal): Promise<void> {
    this.#near = near;
    const links = this.#deps.kernel.links({ path: this.#sandbox.path });
    if (links.some(({ name }) => name === ipv6Uplink.sandbox.link)) await this.useIpv6(inherited, signal);
    await this.#apply(signal);
  }

  setNear(near: readonly Cidr[], signal: AbortSignal): Promise<void> {
    this.#near = near;
    return this.#apply(signal);
  }

  /** Resolves to whether IPv6 clients can enter. A failure is only logged, because IPv4 must not depend on it. */
  async useIpv6(user: string, signal: AbortSignal): Promise<boolean> {
    if (this.hasIpv6) {
      this.#ipv6Users.add(user);
      return true;
    }
    try {
      if (!(await this.#deps.forwardIpv6(signal))) return false;
      this.#ipv6Users.add(user);
      await this.#apply(signal);
      await this.#deps.linksChanged(signal);
      return true;
    } catch (error) {
      this.#ipv6Users.delete(user);
      signal.throwIfAborted();
      this.#deps.log.warn("cannot lead IPv6 clients into the routing mesh", { error });
      await this.#apply(signal);
      return false;
    }
  }

  /** Removes the part for IPv6 with its last user. Idempotent. */
  async releaseIpv6(user: string, signal: AbortSignal): Promise<void> {
    if (!this.#ipv6Users.delete(user) || this.hasIpv6) return;
    await this.#apply(signal);
    await this.#endIpv6(signal);
  }

  /** Called when every port of this process has said whether it uses IPv6. */
  releaseInherited(signal: AbortSignal): Promise<void> {
    return this.releaseIpv6(inherited, signal);
  }

  /** Removes all objects. Idempotent. */
  async close(signal: AbortSignal): Promise<void> {
    await this.#deps.kernel.reconcile(unit, [], signal);
    if (!this.hasIpv6) return;
    this.#ipv6Users.clear();
    await this.#endIpv6(signal);
  }

  #endIpv6(signal: AbortSignal): Promise<void> {
    flushFlowsTo(this.#deps, ipv6Uplink.sandbox.address);
    return this.#deps.linksChanged(signal);
  }

  #apply(signal: AbortSignal): Promise<void> {
    const objects = sandboxObjects(this.#sandbox, { near: this.#near, hasIpv6: this.hasIpv6 });
    return this.#deps.kernel.reconcile(unit, objects, signal);
  }
}
