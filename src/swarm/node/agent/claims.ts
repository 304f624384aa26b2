import type { Clock } from "../../../lib/base/clock.ts";
import { Condition } from "../../../lib/base/condition.ts";
import { tryParseCidr } from "../../../lib/base/ip.ts";
import type { Log } from "../../../lib/base/log.ts";
import { Wakeup } from "../../../lib/base/wakeup.ts";
import type { Task } from "../../../lib/wire/gen/swarm_objects_pb.ts";

/** A container's request for a network; `target` is the network's id or name. */
export interface WantedAttachment {
  readonly containerId: string;
  readonly target: string;
  readonly addresses: readonly string[];
  /** The addresses that belong to the container, each with its network's id. */
  readonly formerAddresses?: readonly { readonly network: string; readonly address: string }[];
}

export interface ClaimsOptions {
  /** Asks the manager to delete an attachment. One that is gone already is fine. */
  readonly detach: (attachmentId: string, signal: AbortSignal) => Promise<void>;
  readonly clock: Clock;
  readonly log: Log;
}

interface ClaimsListeners {
  /** Called when `isUnused` may have become false. */
  readonly onUse?: () => void;
  /** Called once for attachments that containers use and the manager does not have any more. */
  readonly onLost?: (attachmentIds: readonly string[]) => void;
}

/**
 * `inherited`: it is from before a restart, and a living container may have it. `released`: the manager may give its
 * address to another container at any moment, so it is never used again. `deleted`: the manager has confirmed that.
 */
type Use = "inherited" | "used" | "released" | "deleted";

const detachMs = 5000;
const againMs = 2000;

/**
 * Knows which of this node's attachments its containers use, and gives the others back to the manager. Among these are
 * the ones that the manager has granted without its answer arriving.
 */
export class Claims {
  readonly #options: ClaimsOptions;
  readonly #listeners: ClaimsListeners;
  readonly #uses = new Map<string, Use>();
  /** The requests that are under way. An attachment may be listed before the request learns its id. */
  readonly #pending = new Set<WantedAttachment>();
  readonly #wakeup = new Wakeup();
  /** The manager's list; undefined until it has come. */
  #listed: ReadonlyMap<string, Task> | undefined;
  readonly #changed = new Condition();

  constructor(options: ClaimsOptions, listeners: ClaimsListeners = {}) {
    this.#listeners = listeners;
    this.#options = options;
  }

  /** Called with all of this node's tasks whenever they have changed. */
  setListed(tasks: Iterable<Task>): void {
    const listed = new Map<string, Task>();
    for (const task of tasks) if (containerOf(task) !== undefined) listed.set(task.id, task);
    if (this.#listed === undefined) {
      for (const id of listed.keys()) if (!this.#uses.has(id)) this.#uses.set(id, "inherited");
    }
    for (const [id, use] of this.#uses) if (isGivenBack(use) && !listed.has(id)) this.#uses.delete(id);
    this.#listed = listed;
    this.#reportLost();
    this.#changed.notify();
    this.#wakeup.notify();
  }

  /** Marks a request as under way, until this is disposed. It must have called `use` by then, if it has succeeded. */
  begin(wanted: WantedAttachment): Disposable {
    this.#pending.add(wanted);
    return {
      [Symbol.dispose]: () => {
        this.#pending.delete(wanted);
        this.#wakeup.notify();
      },
    };
  }

  /**
   * Takes an attachment that the manager has for this request already. If there is none, this waits until the addresses
   * that the container wants or owns are free, as far as this node is giving them back.
   */
  async claim(wanted: WantedAttachment, signal: AbortSignal): Promise<string | undefined> {
    for (;;) {
      const onNetwork = [...(this.#listed?.values() ?? [])].filter((task) => isOn(task, wanted.target));
      const own = onNetwork.find((task) => {
        const isFree = (this.#uses.get(task.id) ?? "inherited") === "inherited";
        return isFree && containerOf(task) === wanted.containerId && wanted.addresses.every((ip) => has(task, ip));
      });
      if (own !== undefined) {
        this.use(own.id);
        return own.id;
      }
      if (this.#listed !== undefined && !onNetwork.some((task) => this.#isInTheWay(task, wanted))) return undefined;
      await this.#changed.wait(signal);
    }
  }

  #isInTheWay(task: Task, { addresses, formerAddresses = [] }: WantedAttachment): boolean {
    if (!this.#isUnwanted(task)) return false;
    if (addresses.some((ip) => has(task, ip))) return true;

    // The leader would give the container another address. An ordinary restart need not wait for the next list.
    const isHeld = this.#uses.get(task.id) !== "deleted";
    return isHeld && formerAddresses.some(({ network, address }) => isOn(task, network) && has(task, address));
  }

  use(attachmentId: string): void {
    this.#uses.set(attachmentId, "used");
    this.#listeners.onUse?.();
  }

  /** Whether the attachment is given back, or is from before a restart and no container has claimed it yet. */
  isUnused(attachmentId: string): boolean {
    return (this.#uses.get(attachmentId) ?? "used") !== "used";
  }

  /** Gives an attachment back as soon as a manager answers. */
  release(attachmentId: string): void {
    this.#uses.set(attachmentId, "released");
    this.#wakeup.notify();
  }

  /** Like `release`, but waits some seconds for the manager if it has listed the attachment. */
  async releaseNow(attachmentId: string, signal: AbortSignal): Promise<void> {
    if (this.#listed?.has(attachmentId) !== true) return this.release(attachmentId);
    // The loop leaves it alone meanwhile.
    this.#uses.set(attachmentId, "deleted");
    if (!(await this.#detach(attachmentId, signal))) this.release(attachmentId);
  }

  /** Releases the attachments from before a restart, except these and those that were claimed since. */
  async keepOnly(attachmentIds: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
    while (this.#listed === undefined) await this.#changed.wait(signal);
    for (const [id, use] of this.#uses) {
      if (use === "inherited") this.#uses.set(id, attachmentIds.has(id) ? "used" : "released");
    }
    for (const id of attachmentIds) if (!this.#uses.has(id)) this.#uses.set(id, "used");
    this.#reportLost();
    this.#listeners.onUse?.();
    this.#wakeup.notify();
  }

  /** Gives back what nobody uses. */
  async run(signal: AbortSignal): Promise<void> {
    for (;;) {
      const unwanted = [...(this.#listed?.values() ?? [])].filter(
        (task) => this.#isUnwanted(task) && this.#uses.get(task.id) !== "deleted",
      );
      for (const { id } of unwanted) this.#uses.set(id, "released");
      const done = await Promise.all(unwanted.map(({ id }) => this.#detach(id, signal)));
      await (done.includes(false) ? this.#options.clock.sleep(againMs, signal) : this.#wakeup.wait(signal));
    }
  }

  #reportLost(): void {
    const lost = [...this.#uses].flatMap(([id, use]) => (use === "used" && !this.#listed?.has(id) ? id : []));
    for (const id of lost) this.#uses.set(id, "released");
    if (lost.length > 0) this.#listeners.onLost?.(lost);
  }

  #isUnwanted(task: Task): boolean {
    const use = this.#uses.get(task.id);
    if (use !== undefined) return isGivenBack(use);
    return !this.#pending.values().some(({ containerId }) => containerId === containerOf(task));
  }

  async #detach(attachmentId: string, signal: AbortSignal): Promise<boolean> {
    const { detach, clock, log } = this.#options;
    try {
      await detach(attachmentId, AbortSignal.any([signal, clock.timeout(detachMs)]));
      if (this.#uses.has(attachmentId)) this.#uses.set(attachmentId, "deleted");
      return true;
    } catch (error) {
      log.debug("cannot detach yet", { attachment: attachmentId, error });
      return false;
    }
  }
}

function isGivenBack(use: Use): boolean {
  return use === "released" || use === "deleted";
}

function containerOf({ spec }: Task): string | undefined {
  return spec?.runtime.case === "attachment" ? spec.runtime.value.containerId : undefined;
}

function isOn({ networks: [attachment] }: Task, target: string): boolean {
  return attachment?.network?.id === target || attachment?.network?.spec?.annotations?.name === target;
}

function has({ networks: [attachment] }: Task, ip: string): boolean {
  return attachment?.addresses.some((text) => tryParseCidr(text)?.address === ip) === true;
}
