import { type Cidr, formatCidr, type IpAddress } from "../../base/ip.ts";
import type { KernelObject, Netns } from "../../kernel/mod.ts";
import { hostElement, joined } from "../firewall/host-table.ts";
import type { ServicePort } from "../model.ts";
import type { ServiceState } from "../services/service-table.ts";
import { affinitySlots, assignByHash, assignSlots, slotCounts } from "../services/slots.ts";

/** The mesh's sandbox on this node. */
export interface MeshSandbox {
  readonly path: string;
  /** The sandbox's interface on the ingress network. */
  readonly ingress: { readonly link: string; readonly address: IpAddress };
  /** The MTU of the ingress network. */
  readonly mtuBytes: number;
  /** The sandbox's interface on docker_gwbridge. */
  readonly wayIn: { readonly link: string; readonly address: IpAddress };
}

export const meshTableName = "weft-mesh";

/** Ports whose numbers differ by a multiple of this share a counter. */
const counters = 8;

/** The key of a published port, on the host and in the sandbox. */
export type MeshPort = Pick<ServicePort, "protocol" | "publishedPort">;

export function portKey({ protocol, publishedPort }: MeshPort): string {
  return `${protocol} ${publishedPort}`;
}

/**
 * The sandbox's table. Chains are fixed and all data is in sets and maps, so a change of a service is a few elements.
 *
 * A connection to a published port gets a slot, and the slot leads to a task under the same port. The task's own
 * namespace leads it to the port it listens at, as with Docker's tasks and balancers (reference: network-data-plane
 * 8.3, 8.4). The client keeps its address only towards tasks on nodes that know the way back (`learntKeeping`), and
 * never if the address may be one of this node's (`near`) or of the task's networks (`learntNear`). The segment size
 * is limited, because neither end knows the MTU between them.
 *
 * A set with intervals is searched by `ip protocol`. For `meta l4proto`, nft 1.0.6 would swap two bytes of a value that
 * has one, and newer kernels (7.3) refuse that.
 */
function sandboxTable({ ingress, wayIn, mtuBytes }: MeshSandbox): string {
  return `  map learntPorts { type inet_proto . inet_service : verdict; }
  map learntSlots { type inet_proto . inet_service . mark : ipv4_addr; }
  set learntKeeping { type ipv4_addr . inet_proto . inet_service; }
  set learntNear { type ipv4_addr . inet_proto . inet_service . ipv4_addr; flags interval; }
  set near { type ether_type . ipv4_addr; flags interval; }
${slotChains()}
  chain lead {
    dnat to meta l4proto . th dport . meta mark map @learntSlots
  }
  chain prerouting {
    type nat hook prerouting priority dstnat; policy accept;
    iifname "${wayIn.link}" ip daddr ${wayIn.address} meta l4proto . th dport vmap @learntPorts
  }
  chain forward {
    type filter hook forward priority filter; policy drop;
    tcp flags & (syn | rst) == syn tcp option maxseg size set ${mtuBytes - 40}
    ct state established,related accept
    iifname "${wayIn.link}" oifname "${ingress.link}" ct status dnat accept
  }
  chain postrouting {
    type nat hook postrouting priority srcnat; policy accept;
    oifname != "${ingress.link}" return
    meta protocol . ip saddr @near snat to ${ingress.address}
    ip daddr . ip protocol . th dport . ip saddr @learntNear snat to ${ingress.address}
    ip daddr . meta l4proto . th dport @learntKeeping return
    ct status dnat snat to ${ingress.address}
  }`;
}

/** Each chain picks a slot, in turn or by the client's address, and stores it in the packet's mark. */
function slotChains(): string {
  const chain = (name: string, pick: string) => `  chain ${name} {\n    meta mark set ${pick} goto lead\n  }`;
  const turns = slotCounts.flatMap((count) =>
    Array.from({ length: counters }, (_, i) => chain(`turns${count}x${i}`, `numgen inc mod ${count}`)),
  );
  return [...turns, chain("stay", `jhash ip saddr mod ${affinitySlots} seed ${affinitySeed}`)].join("\n");
}

/** The seed of the hash. It is the same on every node, so that a client reaches the same task through any node. */
const affinitySeed = "0x77656674";

/**
 * The objects that the sandbox and the host need for any published port. `near`: clients with these addresses never
 * keep them.
 */
export function sandboxObjects(sandbox: MeshSandbox, near: readonly Cidr[]): readonly KernelObject[] {
  const ns: Netns = { path: sandbox.path };
  return [
    { kind: "nft-table", ns, table: { family: "ip", name: meshTableName, body: sandboxTable(sandbox) } },
    { kind: "sysctl", ns, key: "net.ipv4.ip_forward", value: "1" },
    // weftd's group may send echo requests, because `weft doctor` tries the way to other nodes from here.
    { kind: "sysctl", ns, key: "net.ipv4.ping_group_range", value: "0 0" },
    // A client's address may also exist on another interface.
    { kind: "sysctl", ns, key: `net.ipv4.conf.${sandbox.wayIn.link}.rp_filter`, value: "0" },
    ...[...new Set(near.map(formatCidr))].map((cidr) => element(ns, "near", joined("ip", cidr))),
    hostElement(4, "meshes", sandbox.wayIn.address),
  ];
}

interface BalancedPort {
  readonly objects: readonly KernelObject[];
  /** The backends of the slots, from which the next change starts. */
  readonly slots: readonly IpAddress[];
}

/** One published port of a service: on the host, and in the sandbox that balances it. Pure. */
export function balancePort(
  port: MeshPort,
  service: ServiceState,
  {
    sandbox,
    obeysInput,
    isPreferred = () => false,
    before,
  }: {
    readonly sandbox: MeshSandbox;
    readonly obeysInput: boolean;
    readonly isPreferred?: (endpointId: string) => boolean;
    readonly before: readonly IpAddress[];
  },
): BalancedPort {
  const ns: Netns = { path: sandbox.path };
  const { protocol, publishedPort } = port;
  const key = joined(protocol, publishedPort);
  const to = sandbox.wayIn.address;
  const objects = [
    hostElement(4, "learntMesh", key, joined(to, publishedPort)),
    hostElement(4, "learntMeshPorts", joined(to, protocol, publishedPort)),
  ];
  if (obeysInput) objects.push(hostElement(4, "obeying", key));
  // During an update not all tasks have the port.
  const all = service.backends.filter(
    ({ isDraining, ingressPorts }) => !isDraining && ingressPorts.some((one) => portKey(one) === portKey(port)),
  );
  const preferred = all.filter(({ endpointId }) => isPreferred(endpointId));
  const live = preferred.length > 0 ? preferred : all;
  const addresses = [...new Set(live.map(({ address }) => address))];
  const slots = service.sourceAffinity ? assignByHash(addresses) : assignSlots(before, addresses);
  const chain = service.sourceAffinity ? "stay" : `turns${slots.length}x${publishedPort % counters}`;
  // While all tasks are stopping, packets are dropped, so that clients try again. A refusal would be final.
  objects.push(element(ns, "learntPorts", key, slots.length === 0 ? "drop" : `goto ${chain}`));
  for (const [slot, address] of slots.entries()) {
    objects.push(element(ns, "learntSlots", joined(key, slot), address));
  }
  if (service.masquerade) return { objects, slots };
  const keeping = new Map(live.filter(({ isWeft }) => isWeft).map(({ address, near }) => [address, near]));
  for (const [address, near] of keeping) {
    const called = joined(address, protocol, publishedPort);
    objects.push(element(ns, "learntKeeping", called));
    for (const subnet of near) objects.push(element(ns, "learntNear", joined(called, formatCidr(subnet))));
  }
  return { objects, slots };
}

function element(ns: Netns, set: string, key: string, value?: string): KernelObject {
  const base = { family: "ip", table: meshTableName, set, key } as const;
  return { kind: "nft-element", ns, element: value === undefined ? base : { ...base, value } };
}
