import { KeyedMutex } from "../../../lib/base/async.ts";
import { familyOf, type IpAddress } from "../../../lib/base/ip.ts";
import { baseChain, type Kernel, type KernelObject, type NftTable, nftLines, nftTables } from "../../kernel/mod.ts";
import { gatewayBridgeName } from "../drivers/bridge/gateway-bridge.ts";
import type { Catalogue } from "../networks/catalogue/catalogue.ts";
import { addressInGatewayName } from "./choose-gateway.ts";

/**
 * Routes only steer a task's packets, and a program may avoid them by binding to an address. This table is what keeps
 * them from leaving by the task's own host. Replies of its host-mode ports pass, and so do calls to published ports.
 */
const table: NftTable = {
  family: "inet",
  name: nftTables.egress.name,
  isGuard: true,
  body: nftLines([
    "set confined4 { type ipv4_addr; }",
    "set confined6 { type ipv6_addr; }",
    "map gateways { type ipv4_addr : ipv4_addr; }",
    baseChain(nftTables.egress, "forward", [
      "ct direction reply accept",
      "ct status dnat accept",
      "ip saddr @confined4 reject with icmp type admin-prohibited",
      "ip6 saddr @confined6 reject with icmpv6 type admin-prohibited",
    ]),
    baseChain(nftTables.egress, "source", [`oifname != "${gatewayBridgeName}" snat ip to ip saddr map @gateways`]),
  ]),
};

const element = { family: table.family, table: table.name };

/** Keeps the host from forwarding what a task sends from this address. */
export function confinement(address: IpAddress): KernelObject {
  return {
    kind: "nft-element",
    ns: "host",
    element: { ...element, set: `confined${familyOf(address)}`, key: address },
  };
}

/** Gives the connections of a gateway's sandbox their source address. */
export function translation(sandbox: IpAddress, source: IpAddress): KernelObject {
  return { kind: "nft-element", ns: "host", element: { ...element, set: "gateways", key: sandbox, value: source } };
}

/**
 * The elements for stored endpoints. After a start they come before the host's own table, which would let these
 * sandboxes out if somebody has flushed the rules meanwhile.
 */
export function storedElements(catalogue: Pick<Catalogue, "endpoints" | "endpointsOf">): readonly KernelObject[] {
  return catalogue.endpoints().flatMap(({ networkName, sandboxId, containerName, ipv4, ipv6 }) => {
    if (networkName !== gatewayBridgeName || ipv4 === undefined) return [];
    const source = addressInGatewayName(containerName);
    if (source !== undefined) return translation(ipv4.address, source);
    const hasEgress = catalogue.endpointsOf(sandboxId).some(({ request }) => request.task?.egress !== undefined);
    return hasEgress ? [ipv4, ipv6].flatMap((cidr) => (cidr ? confinement(cidr.address) : [])) : [];
  });
}

/** Owns `storedElements` until the sandboxes are recovered. */
export const storedOwner = "stored";

/** Keeps the table while a sandbox has elements in it, so that other hosts pay nothing for it. */
export class EgressHostTable {
  readonly #kernel: Pick<Kernel, "reconcile">;
  readonly #users = new Set<string>();
  readonly #mutex = new KeyedMutex();

  constructor(kernel: Pick<Kernel, "reconcile">) {
    this.#kernel = kernel;
  }

  /** Makes these the sandbox's elements. Idempotent. */
  set(sandboxId: string, elements: readonly KernelObject[], signal: AbortSignal): Promise<void> {
    return this.#mutex.run(table.name, async () => {
      if (elements.length === 0 && !this.#users.has(sandboxId)) return;
      if (elements.length > 0) {
        this.#users.add(sandboxId);
        await this.#kernel.reconcile("egress/host", [{ kind: "nft-table", ns: "host", table }], signal);
      }
      await this.#kernel.reconcile(`egress/host/${sandboxId}`, elements, signal);
      if (elements.length === 0) this.#users.delete(sandboxId);
      if (this.#users.size === 0) await this.#kernel.reconcile("egress/host", [], signal);
    });
  }
}
