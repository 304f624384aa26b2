import { messageOf } from "../../../../../lib/base/errors.ts";
import { familyOf, type IpAddress } from "../../../../../lib/base/ip.ts";
import type { Kernel, SecurityAssociation } from "../../../../kernel/mod.ts";
import type { Network } from "../../../model/model.ts";
import type { OverlayHost } from "../desired.ts";
import { receiveSpis, securityMark, sendSpi } from "./desired.ts";
import { guardFamily, guardTable, stoppedSets, vniSet } from "./guards.ts";
import type { KeyRing } from "./key-ring.ts";
import type { EncryptedNetwork, EncryptedPeer, EncryptionReport } from "./model.ts";
import type { NetworkSecurity } from "./network-security.ts";

interface ReportInput {
  readonly kernel: Pick<Kernel, "loadModules" | "securityProblem" | "securityAssociations" | "nftCounters">;
  readonly dataPath: OverlayHost["dataPath"] | undefined;
  readonly ring: KeyRing | undefined;
  readonly keysSinceMs: number | undefined;
  readonly nowMs: number;
  readonly networks: readonly SecuredNetwork[];
  /** The kernel's last refusal for that host. */
  readonly refusalOf: (vtep: IpAddress) => unknown;
}

/** Compares what should exist with what the kernel has, and adds its counters. */
export async function encryptionReport(input: ReportInput): Promise<EncryptionReport> {
  const { kernel, dataPath, ring, keysSinceMs } = input;
  const family = dataPath === undefined ? 4 : familyOf(dataPath.address);
  await kernel.loadModules(`ipsec${family}`);
  const problem = kernel.securityProblem("host", family);
  const isUsed = problem === undefined && input.networks.some(({ isUp }) => isUp);
  const associations = isUsed ? kernel.securityAssociations("host", securityMark) : [];
  const table = dataPath && { family: guardFamily(dataPath), name: guardTable };
  const counters = isUsed && table !== undefined ? await kernel.nftCounters("host", table) : new Map();
  const byHost = {
    to: Map.groupBy(associations, ({ destination }) => destination),
    from: Map.groupBy(associations, ({ source }) => source),
  };
  const networks = input.networks.map(({ network, security, isUp }): EncryptedNetwork => {
    const stopped = (set: string) =>
      network.vnis.reduce((sum, vni) => sum + (counters.get(`${set} ${vni}`)?.packets ?? 0n), 0n);
    const hosts = isUp && dataPath !== undefined ? security.hosts() : [];
    return {
      id: network.id,
      name: network.spec.name,
      vnis: network.vnis,
      isUp,
      isGuarded: isUp && network.vnis.every((vni) => counters.has(`${vniSet} ${vni}`)),
      peers: hosts.map((vtep) => peerOf(vtep, dataPath as OverlayHost["dataPath"], byHost, input)),
      stoppedOut: stopped(stoppedSets.out),
      stoppedIn: stopped(stoppedSets.in),
    };
  });
  return { fault: problem, keyTags: ring?.keys.map(({ tag }) => tag) ?? [], keysSinceMs, networks };
}

type ByHost = Readonly<Record<"to" | "from", ReadonlyMap<IpAddress, readonly SecurityAssociation[]>>>;

function peerOf(
  vtep: IpAddress,
  { address: own, portHostOrder }: OverlayHost["dataPath"],
  byHost: ByHost,
  { ring, nowMs, refusalOf }: ReportInput,
): EncryptedPeer {
  const pair = { own, peer: vtep, portHostOrder };
  const sending = byHost.to.get(vtep) ?? [];
  const receiving = byHost.from.get(vtep) ?? [];
  // Without keys the old states are still in use; the newest one sends.
  const now = ring === undefined ? sending.toSorted((a, b) => b.addedAt - a.addedAt)[0] : bySpi(sending, pair, ring);
  const sent = totalOf(sending);
  const received = totalOf(receiving);
  const reason = reasonNotEncrypted({ now, sent, received, receiving, pair, ring, refusal: refusalOf(vtep) });
  return {
    vtep,
    isEncrypted: reason === undefined,
    reason,
    sendSpi: now?.spi,
    receiveSpis: [...new Set(receiving.map(({ spi }) => spi))],
    keyAgeS: now === undefined ? undefined : Math.max(0, Math.floor(nowMs / 1000) - now.addedAt),
    sentPackets: sent.packets,
    sentBytes: sent.bytes,
    receivedPackets: received.packets,
    receivedBytes: received.bytes,
    replayed: received.replayed,
    unauthentic: received.unauthentic,
  };
}

function bySpi(sending: readonly SecurityAssociation[], pair: Parameters<typeof sendSpi>[0], ring: KeyRing) {
  const wanted = sendSpi(pair, ring);
  return sending.find(({ spi }) => spi === wanted);
}

interface Total {
  readonly packets: bigint;
  readonly bytes: bigint;
  readonly replayed: bigint;
  readonly unauthentic: bigint;
}

function totalOf(associations: readonly SecurityAssociation[]): Total {
  const sum = (one: (association: SecurityAssociation) => bigint) => associations.reduce((all, a) => all + one(a), 0n);
  return {
    packets: sum(({ packets }) => packets),
    bytes: sum(({ bytes }) => bytes),
    replayed: sum(({ replayed, outsideWindow }) => BigInt(replayed + outsideWindow)),
    unauthentic: sum(({ unauthentic }) => BigInt(unauthentic)),
  };
}

/** With so many frames sent and none received, something is wrong. */
const enoughSent = 5n;

function reasonNotEncrypted(found: {
  readonly now: SecurityAssociation | undefined;
  readonly sent: Total;
  readonly received: Total;
  readonly receiving: readonly SecurityAssociation[];
  readonly pair: Parameters<typeof sendSpi>[0];
  readonly ring: KeyRing | undefined;
  readonly refusal: unknown;
}): string | undefined {
  const { now, sent, received, receiving, pair, ring, refusal } = found;
  if (refusal !== undefined) return `the kernel refused: ${messageOf(refusal)}`;
  if (ring === undefined && now === undefined) return "no keys from the manager yet";
  if (now === undefined) return "the outgoing IPsec state is missing in the kernel";
  const there = new Set(receiving.map(({ spi }) => spi));
  const missing = ring === undefined ? 0 : receiveSpis(pair, ring).filter((spi) => !there.has(spi)).length;
  if (missing > 0) return `${missing} of the incoming IPsec states are missing in the kernel`;
  if (received.packets > 0n) return undefined;
  if (received.unauthentic > 0n) {
    return `all its packets (${received.unauthentic}) are encrypted with other keys than this host's`;
  }
  if (sent.packets >= enoughSent) {
    return `${sent.packets} packets sent, and none received that this host can decrypt: the other host has other keys, or does not answer`;
  }
  return undefined;
}

/** An installed encrypted network. */
export interface SecuredNetwork {
  readonly network: Network;
  readonly security: NetworkSecurity;
  readonly isUp: boolean;
  /** Whether gossip has delivered everything about the network and old entries are gone. */
  readonly isSynced: boolean;
}
