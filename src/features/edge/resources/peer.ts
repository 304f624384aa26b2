import { createHash } from "node:crypto";
import * as z from "zod";
import type { Network } from "../../../core/network/mod.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import {
  type Cidr,
  familyOf,
  formatCidr,
  type IpAddress,
  networkOf,
  nthAddress,
  overlaps,
  sizeOf,
  tryParseIp,
} from "../../../lib/base/ip.ts";
import { stackOf } from "../../../lib/base/labels/stack.ts";
import { cidrField } from "../../../lib/wire/json/fields.ts";
import type { ResourceKind } from "../../../swarm/shared/mod.ts";

/** Common resolvers ask at most three name servers, and each gateway is one. */
export const maxGateways = 3;

export const wireGuardKeyField = z.string().regex(/^[A-Za-z0-9+/]{43}=$/, "expected a WireGuard key");

export function isHostName(text: string): boolean {
  return tryParseIp(text) !== undefined || /^[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?$/i.test(text);
}

const peerNetworkSchema = z.object({
  id: z.string(),
  name: z.string(),
  /** One for each alias that the peer's file names. Their number and sizes never change. */
  subnets: z.array(cidrField),
  /** Those of `subnets` that the network no longer has. Their aliases lead nowhere. */
  formerSubnets: z.array(cidrField).optional(),
  /** Its other subnets, each with the place of its alias in the gateways' spare ranges. */
  laterSubnets: z.array(z.object({ subnet: cidrField, offset: z.int().min(0) })).optional(),
  isInternal: z.boolean(),
  /** The stack that the network belongs to. */
  stack: z.string().optional(),
  /** A removed network keeps its aliases, for the next one that its stack creates with its name. */
  isRemoved: z.boolean().optional(),
});
export type PeerNetwork = z.infer<typeof peerNetworkSchema>;

const peerSchema = z.object({
  publicKey: wireGuardKeyField,
  /** The UDP port on each gateway. With 0 the leader chooses one. */
  port: z.int().min(0).max(65535),
  /** The addresses that the peer routes into its tunnels; see `layoutOf`. */
  range: cidrField,
  /** Whether its file routes a spare range to each gateway. Those of release 0.8.0 do not. */
  hasSpareRanges: z.boolean().optional(),
  /** Whether the containers of its networks may connect to it. */
  isCallable: z.boolean().optional(),
  networks: z.array(peerNetworkSchema).min(1),
  /** The nodes at which the peer's tunnels end. `host` is the address or DNS name at which the peer reaches one. */
  gateways: z
    .array(z.object({ nodeId: z.string(), host: z.string().refine(isHostName), publicKey: wireGuardKeyField }))
    .min(1)
    .max(maxGateways),
});

/** A laptop or phone that reaches some overlays through WireGuard. Its owner's file must stay valid whatever changes here. */
export type WireGuardPeer = z.infer<typeof peerSchema>;

export const peerKind: ResourceKind<WireGuardPeer> = { name: "peer", noun: "peer", schema: peerSchema };

/** The id of the peer's sandboxes. It also stands for a container's id in attachments and endpoints. */
export function peerId({ publicKey }: Pick<WireGuardPeer, "publicKey">): string {
  return createHash("sha256").update(`weft peer ${publicKey}`).digest("hex");
}

export function presentNetworks({ networks }: Pick<WireGuardPeer, "networks">): readonly PeerNetwork[] {
  return networks.filter(({ isRemoved }) => isRemoved !== true);
}

/** Undefined for a network that peers cannot join. */
export function peerNetworkOf({ id, spec, scope, pools }: Network): PeerNetwork | undefined {
  if (spec.driver !== "overlay" || scope !== "swarm" || spec.ingress) return undefined;
  const subnets = pools.map(({ subnet }) => networkOf(subnet)).filter(({ address }) => familyOf(address) === 4);
  const stack = stackOf(spec.labels);
  return { id, name: spec.name, subnets, isInternal: spec.internal, ...(stack !== undefined && { stack }) };
}

/** The subnets of the network that have an alias. */
export function reachedSubnetsOf(network: PeerNetwork): readonly Cidr[] {
  const later = (network.laterSubnets ?? []).map(({ subnet }) => subnet);
  return [...network.subnets.filter((subnet) => !isFormer(network, subnet)), ...later];
}

function isFormer({ formerSubnets = [] }: PeerNetwork, subnet: Cidr): boolean {
  return formerSubnets.some((former) => formatCidr(former) === formatCidr(subnet));
}

/** The addresses at which a peer sees one gateway. */
export interface GatewayLayout {
  readonly resolver: IpAddress;
  /** Each subnet of the peer's networks appears once more at `alias`, which has the same size. */
  readonly mappings: readonly { readonly subnet: Cidr; readonly alias: Cidr }[];
  /** Room for the aliases of subnets that the networks get later. */
  readonly spare: Cidr | undefined;
}

type PeerRanges = Pick<WireGuardPeer, "range" | "networks" | "hasSpareRanges"> & {
  readonly gateways: readonly unknown[];
};

/**
 * Divides the range. WireGuard routes an address to one gateway only, so each gateway has its own aliases and answers
 * names with them: a peer whose resolver moves on to the next gateway takes its connections along. Peers' files contain
 * the result, so it must never change. Pure.
 * @throws {EngineError} `invalid` if the range is too small, or overlaps a network.
 */
export function layoutOf(peer: PeerRanges): {
  readonly address: IpAddress;
  readonly gateways: readonly GatewayLayout[];
} {
  const { range, networks } = peer;
  const refuse = (reason: string) =>
    new EngineError("invalid", `the range ${formatCidr(range)} ${reason}: choose another one with --range`);
  const clash = networks.find(({ subnets }) => subnets.some((subnet) => overlaps(subnet, range)));
  if (clash !== undefined) throw refuse(`overlaps network ${clash.name}`);

  // The first addresses are the peer's own and those of the resolvers.
  let next = 8n;
  const aliasFor = (subnet: Cidr): Cidr => {
    const size = sizeOf(subnet);
    const start = ((next + size - 1n) / size) * size;
    next = start + size;
    if (next > sizeOf(range)) throw refuse("is too small to hold each network once for each gateway");
    return { address: nthAddress(range, start), prefix: subnet.prefix };
  };
  const firstMappingsOf = (network: PeerNetwork) => {
    const mappings = network.subnets.map((subnet) => ({ subnet, alias: aliasFor(subnet) }));
    return network.isRemoved === true ? [] : mappings.filter(({ subnet }) => !isFormer(network, subnet));
  };
  const firstMappings = peer.gateways.map(() => networks.flatMap(firstMappingsOf));

  const hasSpare = peer.hasSpareRanges === true && next <= sizeOf(range) / 2n;
  const gateways = firstMappings.map((mappings, index) => {
    const spare = hasSpare ? spareRangeOf(peer, index) : undefined;
    const later = spare === undefined ? [] : laterMappingsOf(peer, spare);
    return { mappings: [...mappings, ...later], resolver: nthAddress(range, BigInt(2 + index)), spare };
  });
  return { address: nthAddress(range, 1n), gateways };
}

/** The gateways share the upper half of the range. */
function spareRangeOf({ range, gateways }: PeerRanges, index: number): Cidr {
  const prefix = range.prefix + 1 + Math.ceil(Math.log2(gateways.length));
  const start = sizeOf(range) / 2n + BigInt(index) * sizeOf({ ...range, prefix });
  return { address: nthAddress(range, start), prefix };
}

function laterMappingsOf(peer: PeerRanges, spare: Cidr): GatewayLayout["mappings"] {
  return presentNetworks(peer)
    .flatMap(({ laterSubnets = [] }) => laterSubnets)
    .map(({ subnet, offset }) => ({
      subnet,
      alias: { address: nthAddress(spare, BigInt(offset)), prefix: subnet.prefix },
    }));
}
