import { type Cidr, contains, type IpAddress } from "../../../lib/base/ip.ts";
import type { Log } from "../../../lib/base/log.ts";
import type { Kernel } from "../../kernel/mod.ts";
import { flushMovedFlows } from "./flush-flows.ts";

interface MovedAddressesDeps {
  readonly kernel: Pick<Kernel, "links" | "flushConntrack" | "watchAddresses">;
  /** The subnets from which containers' packets come. */
  readonly subnets: () => readonly Cidr[];
  readonly log: Log;
}

/**
 * Lets UDP flows follow an address that comes to this host or leaves it, as one of keepalived does. Only a flow's first
 * packet is checked for a published port, and a sender that goes on keeps that decision for ever.
 */
export class MovedAddresses implements Disposable {
  readonly #deps: MovedAddressesDeps;
  readonly #closed = new AbortController();
  #watch: Disposable | undefined;
  #addresses: ReadonlySet<IpAddress> = new Set();

  constructor(deps: MovedAddressesDeps) {
    this.#deps = deps;
  }

  start(): void {
    const { kernel, subnets } = this.#deps;
    // Reading the addresses lists every container's link, so those that come and go with a network are ignored.
    const isWanted = (address: IpAddress, change: "added" | "removed") =>
      change === "added" ? !subnets().some((subnet) => contains(subnet, address)) : this.#addresses.has(address);
    this.#watch = kernel.watchAddresses("host", () => this.#follow(), isWanted);
    this.#addresses = this.#read();
  }

  [Symbol.dispose](): void {
    this.#watch?.[Symbol.dispose]();
    this.#closed.abort(new Error("closed"));
  }

  #follow(): void {
    const before = this.#addresses;
    this.#addresses = this.#read();
    const [gained, lost] = [this.#addresses.difference(before), before.difference(this.#addresses)];
    const subnets = this.#deps.subnets();
    const isContainer = (ip: IpAddress) => subnets.some((subnet) => contains(subnet, ip));
    void flushMovedFlows(this.#deps, { gained, lost, isContainer }, this.#closed.signal); // never rejects
  }

  #read(): ReadonlySet<IpAddress> {
    const links = this.#deps.kernel.links("host").filter(({ isOurs }) => !isOurs);
    return new Set(links.flatMap(({ addresses }) => addresses.map(({ address }) => address)));
  }
}
