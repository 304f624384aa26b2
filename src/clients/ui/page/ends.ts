import type { FlowEnd } from "../../../server/api/mod.ts";
import { isGatewayName, isPeerName } from "./plain-containers.ts";
import type { Index, Member } from "./state.ts";
import { isInSubnet } from "./subnets.ts";
import { valueFor } from "./value-for.ts";

/** A caller or callee on the traffic page. */
export interface End {
  readonly key: string;
  readonly name: string;
  /** The stack or compose project; empty if it has none. */
  readonly stack: string;
  readonly page: Member["page"] | undefined;
  /** Both are set if it has a page. */
  readonly link?: string;
  readonly term?: string;
}

/** Stands for the clients of published ports, and for servers that are not containers of the swarm. */
export const outside: End = { key: "", name: "Outside", stack: "", page: undefined };

/** Stands for containers whose names are unknown, such as removed ones, or too many to draw. */
const otherContainers: End = { key: "other containers", name: "Other containers", stack: "", page: undefined };

/** The number of outside hosts, and of containers that have gone, beyond which they are drawn as one. */
const maxNamed = 20;

/**
 * Finds what the user knows behind ids, addresses and the flow log's names. Weft's own attachments look like containers:
 * that of an HTTP proxy belongs to its service, that of a peer to the device, and an egress gateway stands for the outside.
 */
export class Ends {
  readonly #byId = new Map<string, End>();
  readonly #byName = new Map<string, End>();
  /** With the network, because networks of different hosts may have the same addresses. */
  readonly #byAddress = new Map<string, End>();
  readonly #counts = { domain: 0, container: 0 };
  readonly #networks: Index["world"]["networks"];

  constructor({ world, members, workerTasks }: Index) {
    this.#networks = world.networks;
    const tasks = [...world.tasks.values()];
    const services = new Map(tasks.filter(({ service }) => service !== "").map((one) => [one.container, one.service]));
    for (const { key, name, plainName, term, stack, page, link, networks } of members) {
      const end = this.#byId.get(services.get(key) ?? "") ??
        this.#ofWeft(plainName) ?? { key, name, stack, page, link, term };
      this.#byId.set(key, end);
      // This host's containers come first, and keep a name that another host uses too.
      valueFor(this.#byName, `${page === "services" ? "service" : "container"} ${plainName}`, () => end);
      for (const [network, address] of networks) this.#byAddress.set(`${network} ${address}`, end);
    }
    for (const { service, networks } of workerTasks) {
      const end = this.#byId.get(service.id);
      if (end !== undefined)
        for (const { network, address } of networks) this.#byAddress.set(`${network} ${address}`, end);
    }
    // An address may have had several tasks, of which the newest counts.
    for (const { service, container, networks } of tasks.sort((a, b) => a.createdMs - b.createdMs)) {
      const end = this.#byId.get(service || container);
      if (end !== undefined)
        for (const { network, address } of networks) this.#byAddress.set(`${network} ${address}`, end);
    }
  }

  /** The services and containers that exist. */
  members(): readonly End[] {
    return [...new Set(this.#byId.values())].filter(({ page }) => page !== undefined);
  }

  withId(id: string): End | undefined {
    return this.#byId.get(id);
  }

  at(network: string, address: string): End {
    const known = this.#byAddress.get(`${network} ${address}`);
    if (known !== undefined) return known;
    const view = this.#networks.get(network);
    // On ingress and on bridges, a client from outside can have the address of a node or of the gateway.
    const subnets = view?.driver === "overlay" && !view.isIngress ? view.subnets : [];
    return subnets.some((subnet) => isInSubnet(address, subnet)) ? otherContainers : outside;
  }

  of({ kind, name, stack = "" }: FlowEnd): End {
    if (kind !== "service" && kind !== "container" && kind !== "domain") return outside;
    const known = this.#byName.get(`${kind} ${name}`) ?? (kind === "container" ? this.#ofWeft(name) : undefined);
    if (known !== undefined) return known;
    if (kind === "service" || ++this.#counts[kind] <= maxNamed) return this.#withoutPage({ kind, name, stack });
    return kind === "domain" ? outside : otherContainers;
  }

  #ofWeft(name: string): End | undefined {
    if (isGatewayName(name)) return outside;
    return isPeerName(name)
      ? this.#withoutPage({ kind: "container", name: name.replace(/^peer\./, "peer:") })
      : undefined;
  }

  #withoutPage({ kind, name, stack = "" }: FlowEnd): End {
    const key = `${kind} ${name}`;
    return valueFor(this.#byName, key, () => ({ key, name, stack, page: undefined }));
  }
}
