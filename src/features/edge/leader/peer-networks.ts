// Peers outlive their networks and these networks' subnets. So a stack can be removed and deployed again, and a network
// can grow or be renumbered, without new files for its peers.
import { isDeepStrictEqual } from "node:util";
import { type Cidr, formatCidr, overlaps, sizeOf } from "../../../lib/base/ip.ts";
import type { Network } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import {
  type Draft,
  decodeNetwork,
  type LeaderContext,
  ReconcileLoop,
  resourcesOf,
  writeResource,
} from "../../../swarm/shared/mod.ts";
import {
  layoutOf,
  type PeerNetwork,
  peerKind,
  peerNetworkOf,
  reachedSubnetsOf,
  type WireGuardPeer,
} from "../resources/peer.ts";

type LaterSubnet = NonNullable<PeerNetwork["laterSubnets"]>[number];

export function detachPeers(draft: Draft, networkId: string): void {
  updateNetworks(draft, (network) => (network.id === networkId ? { ...network, isRemoved: true } : network));
}

/** Gives peers the successor of a removed network, if their files have addresses for a subnet of it. */
export function reattachPeers(draft: Draft, created: Network): void {
  updateNetworks(draft, (former, peer) => {
    if (former.isRemoved !== true) return former;
    const next = withNetwork(former, created, peer);
    return isSuccessor(next, former) && reachedSubnetsOf(next).length > 0 ? next : former;
  });
}

/** A name alone is not enough, because anybody may use it again for something else. */
function isSuccessor(next: PeerNetwork, former: PeerNetwork): boolean {
  return former.stack !== undefined && next.stack === former.stack && next.name === former.name;
}

/** The leader's loop that keeps the subnets of peers as their networks have them. */
export function followSubnets(term: LeaderContext): Disposable {
  const { objects } = term;
  const round = async () => {
    if (resourcesOf(objects, peerKind).length > 0) await objects.write(updateSubnets);
  };
  const stack = new DisposableStack();
  const loop = stack.use(new ReconcileLoop(round, { ...term, name: "subnets of peers" }));
  stack.use(
    objects.changes.listen((changes) => {
      // A new peer may have been made for an earlier form of its network.
      if (changes.some(({ kind }) => kind === "network" || kind === "resource")) loop.trigger();
    }),
  );
  loop.trigger();
  return stack;
}

export function updateSubnets(draft: Draft): void {
  updateNetworks(draft, (former, peer) => {
    const network = draft.get("network", former.id);
    return network === undefined ? former : withNetwork(former, network, peer);
  });
}

/** A subnet keeps its alias. A new one takes that of a former subnet of its size, or else a free part of the spare range. */
function withNetwork(former: PeerNetwork, network: Network, peer: WireGuardPeer): PeerNetwork {
  const next = peerNetworkOf(decodeNetwork(network));
  if (next === undefined) return former;
  const present = next.subnets.filter((subnet) => !overlaps(subnet, peer.range));

  const subnets = [...former.subnets];
  const laterSubnets = (former.laterSubnets ?? []).filter(({ subnet }) => includes(present, subnet));
  const ofOthers = peer.networks.filter((other) => other !== former).flatMap((other) => other.laterSubnets ?? []);
  const spare = layoutOf(peer).gateways[0]?.spare;
  const known = [...subnets, ...laterSubnets.map(({ subnet }) => subnet)];
  for (const subnet of present.filter((one) => !includes(known, one))) {
    const unused = subnets.findIndex((one) => one.prefix === subnet.prefix && !includes(present, one));
    const offset = spare && findFreeRange(subnet, { spare, taken: [...ofOthers, ...laterSubnets] });
    if (unused >= 0) subnets[unused] = subnet;
    else if (offset !== undefined) laterSubnets.push({ subnet, offset });
  }

  const formerSubnets = subnets.filter((subnet) => !includes(present, subnet));
  return {
    ...next,
    subnets,
    ...(formerSubnets.length > 0 && { formerSubnets }),
    ...(laterSubnets.length > 0 && { laterSubnets }),
  };
}

/** The first offset in the spare range at which an alias of the subnet's size is aligned and free. */
function findFreeRange(
  subnet: Cidr,
  { spare, taken }: { readonly spare: Cidr; readonly taken: readonly LaterSubnet[] },
): number | undefined {
  const size = Number(sizeOf(subnet));
  let start = 0;
  for (const other of taken.toSorted((a, b) => a.offset - b.offset)) {
    if (start + size <= other.offset) break;
    const end = other.offset + Number(sizeOf(other.subnet));
    start = Math.max(start, Math.ceil(end / size) * size);
  }
  return start + size <= sizeOf(spare) ? start : undefined;
}

function includes(subnets: readonly Cidr[], subnet: Cidr): boolean {
  return subnets.map(formatCidr).includes(formatCidr(subnet));
}

function updateNetworks(draft: Draft, update: (network: PeerNetwork, peer: WireGuardPeer) => PeerNetwork): void {
  for (const { name, value } of resourcesOf(draft, peerKind)) {
    // One network after the other, because they share the spare range.
    const peer = { ...value, networks: [...value.networks] };
    for (const [index, network] of value.networks.entries()) peer.networks[index] = update(network, peer);
    if (!isDeepStrictEqual(peer, value))
      writeResource(draft, { kind: peerKind.name, name, json: JSON.stringify(peer) });
  }
}
