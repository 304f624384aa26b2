import { messageOf } from "../../../lib/base/errors.ts";
import type { Cidr } from "../../../lib/base/ip.ts";
import type { Log } from "../../../lib/base/log.ts";
import type { Kernel } from "../../kernel/mod.ts";
import { flushFlowsTo } from "../portmapping/flush-flows.ts";
import { ipv6Uplink } from "./ipv6-uplink.ts";
import type { MeshSandbox } from "./mesh-sandbox.ts";
import { sandboxObjects } from "./sandbox-desired.ts";

export interface EntryDeps {
  readonly kernel: Kernel;
  readonly log: Log;
  /** Makes the host forward IPv6 for containers, if it can and may. Resolves to whether it does. */
  readonly forwardIpv6: (signal: AbortSignal) => Promise<boolean>;
  /** Called when `hasIpv6` has changed, for firewalls that admit interfaces by name. */
  readonly linksChanged: (signal: AbortSignal) => Promise<void>;
}

/** A failure that concerns only the IPv6 clients of a port. IPv4 must not depend on them. */
export class Ipv6Error extends Error {
  constructor(cause: unknown) {
    super(`IPv6 clients cannot enter the routing mesh: ${messageOf(cause)}`, { cause });
  }
}

const unit = "mesh/sandbox";
/** Stands for the ports of the process before a restart, until they are known again. */
const unknownPorts = "unknown";

/** Keeps the objects that all published ports of this node share. The part for IPv6 exists only while a port uses it. */
export class MeshEntry {
  readonly #deps: EntryDeps;
  #sandbox: MeshSandbox;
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
    if (links.some(({ name }) => name === ipv6Uplink.sandbox.link)) {
      await this.useIpv6(unknownPorts, signal).catch((error: unknown) => {
        if (!(error instanceof Ipv6Error)) throw error;
        // The ports that need it try again.
        this.#deps.log.warn("cannot keep IPv6 clients in the routing mesh", { error });
      });
    }
    await this.#apply(signal);
  }

  /** Takes the same sandbox on a changed ingress network. */
  update(sandbox: MeshSandbox, near: readonly Cidr[], signal: AbortSignal): Promise<void> {
    this.#sandbox = sandbox;
    return this.setNear(near, signal);
  }

  setNear(near: readonly Cidr[], signal: AbortSignal): Promise<void> {
    this.#near = near;
    return this.#apply(signal);
  }

  /**
   * Resolves to whether this host lets IPv6 clients enter.
   * @throws {Ipv6Error} after restoring the objects for IPv4 alone.
   */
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
      await this.#apply(signal);
      throw new Ipv6Error(error);
    }
  }

  /** Removes the part for IPv6 with its last user. Idempotent. */
  async releaseIpv6(user: string, signal: AbortSignal): Promise<void> {
    if (!this.#ipv6Users.delete(user) || this.hasIpv6) return;
    try {
      await this.#apply(signal);
      await this.#endIpv6(signal);
    } catch (error) {
      // The user stays, so that its next attempt continues.
      this.#ipv6Users.add(user);
      throw error;
    }
  }

  /** Called when every port of this process has said whether it uses IPv6. */
  sweep(signal: AbortSignal): Promise<void> {
    return this.releaseIpv6(unknownPorts, signal);
  }

  /** Removes all objects. Idempotent. */
  async close(signal: AbortSignal): Promise<void> {
    await this.#deps.kernel.reconcile(unit, [], signal);
    if (!this.hasIpv6) return;
    this.#ipv6Users.clear();
    await this.#endIpv6(signal);
  }

  async #endIpv6(signal: AbortSignal): Promise<void> {
    await flushFlowsTo(this.#deps, ipv6Uplink.sandbox.address, signal);
    await this.#deps.linksChanged(signal);
  }

  #apply(signal: AbortSignal): Promise<void> {
    const objects = sandboxObjects(this.#sandbox, { near: this.#near, hasIpv6: this.hasIpv6 });
    return this.#deps.kernel.reconcile(unit, objects, signal);
  }
}
