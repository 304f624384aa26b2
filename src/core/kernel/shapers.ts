/*
 * Builds a shaper from qdiscs. The token bucket is the root because it segments large packets, which HTB does not.
 *
 *   tbf 1: ── fq_codel 2:
 *
 *   tbf 1: ── htb 2: ─┬─ 2:1 ── bfifo 3:    lookups and neighbour discovery, if the kernel lacks fq_codel
 *                     └─ 2:2 ── bfifo 4:    all else
 */
import { isFeatureDisabled } from "./disabled-features.ts";
import { errno } from "./ffi/errno.ts";
import { KernelError } from "./kernel.ts";
import { currentIndexOf } from "./links.ts";
import type { Shaper } from "./model.ts";
import { loadModules } from "./modules.ts";
import type { MessageBuilder } from "./netlink/codec.ts";
import {
  deleteQdisc,
  listQdiscs,
  newByteFifo,
  newFairQueue,
  newHtb,
  newPriorityClass,
  newTokenBucket,
  type QdiscRecord,
  TC_H_ROOT,
} from "./netlink/qdisc.ts";
import { newClassFilter, type PacketMatch } from "./netlink/tc.ts";
import type { Namespaces, OpenNamespace } from "./netns/namespaces.ts";
import { describeStep, type StepContext, type StepOf } from "./ops.ts";

const bucket = { parent: TC_H_ROOT, handle: 0x1_0000 };
const queue = { parent: 0x1_0001, handle: 0x2_0000 };
const urgentFifo = { parent: 0x2_0001, handle: 0x3_0000 };
const otherFifo = { parent: 0x2_0002, handle: 0x4_0000 };

const etherTypes = { ipv4: 0x0800, arp: 0x0806, ipv6: 0x86dd } as const;
const dnsPort = 53;
const icmp6 = 58;

/** Small packets as such do not go first: a FIN would overtake its data, and TCP would send all of that again. */
const urgentPackets: readonly PacketMatch[] = [
  { etherType: etherTypes.arp },
  { etherType: etherTypes.ipv4, word: { offset: 20, mask: 0xffff, value: dnsPort } },
  { etherType: etherTypes.ipv4, word: { offset: 20, mask: 0xffff0000, value: dnsPort << 16 } },
  { etherType: etherTypes.ipv6, word: { offset: 40, mask: 0xffff, value: dnsPort } },
  { etherType: etherTypes.ipv6, word: { offset: 40, mask: 0xffff0000, value: dnsPort << 16 } },
  { etherType: etherTypes.ipv6, word: { offset: 4, mask: 0xff00, value: icmp6 << 8 } },
];

/** Covers the kernel's rounding of a burst. */
const burstTolerance = 0.001;

/** Each request for a missing qdisc would wait for modprobe. */
let lacksFairQueue = false;

/** A change drops the packets that wait. The rate is limited all the time. */
export async function ensureShaper(
  namespaces: Namespaces,
  step: StepOf<"shaper.ensure">,
  { isRepair }: StepContext,
): Promise<undefined> {
  const { ns, shaper } = step.object;
  const name = describeStep(step);
  if (isFeatureDisabled("shaping")) throw new KernelError(name, errno.ENOENT, "WEFT_WITHOUT");

  const linkIndex = currentIndexOf(namespaces, name, step.object);
  const send = (message: MessageBuilder) => namespaces.get(ns).route().request(name, message);
  const found = qdiscsOf(namespaces.get(ns), linkIndex);
  if (!isRepair && isComplete(found, shaper)) return undefined;

  // A waiting packet that is larger than the new burst would block the queue for ever.
  const former = found.find(({ parent }) => parent === queue.parent);
  if (former !== undefined && former.handle !== 0) send(deleteQdisc(former));
  send(newTokenBucket({ linkIndex, ...bucket }, shaper));

  try {
    if (!lacksFairQueue) send(fairQueue(linkIndex, shaper));
  } catch (error) {
    if (!(error instanceof KernelError) || error.errno !== errno.ENOENT) throw error;
    lacksFairQueue = true;
  }
  if (!lacksFairQueue) return undefined;

  await loadModules("htb");
  for (const message of priorityQueues(linkIndex, shaper)) send(message);
  return undefined;
}

/** Whether the bucket is the wanted one, and the qdisc that is made last is there. */
function isComplete(found: readonly QdiscRecord[], { bytesPerSecond, burstBytes, queueBytes }: Shaper): boolean {
  const root = found.find(({ handle }) => handle === bucket.handle)?.tokenBucket;
  if (root?.bytesPerSecond !== bytesPerSecond || root.queueBytes !== queueBytes) return false;
  if (Math.abs(root.burstBytes - burstBytes) > burstTolerance * burstBytes) return false;

  return found.some(({ kind, handle }) => kind === "fq_codel" || handle === otherFifo.handle);
}

function fairQueue(linkIndex: number, { bytesPerSecond, queueBytes }: Shaper): MessageBuilder {
  const frameBytes = 1514;
  // The usual 5 ms are less than one frame takes on a slow link (RFC 8290 s5.2.2).
  const targetUs = Math.max(5000, Math.round((1.5 * frameBytes * 1e6) / bytesPerSecond));
  // CoDel drops once packets have waited for an interval. What fits the queue must pass, or a large datagram never would.
  const intervalUs = Math.max(100_000, Math.round((queueBytes * 1e6) / bytesPerSecond));
  const maxPackets = Math.max(1000, Math.ceil(queueBytes / frameBytes));
  return newFairQueue({ linkIndex, ...queue }, { targetUs, intervalUs, maxPackets });
}

function priorityQueues(linkIndex: number, { queueBytes }: Shaper): readonly MessageBuilder[] {
  const fifos = [urgentFifo, otherFifo];
  return [
    newHtb({ linkIndex, ...queue }, otherFifo.parent),
    ...fifos.map((fifo, rank) => newPriorityClass({ linkIndex, parent: queue.handle, handle: fifo.parent }, rank)),
    ...urgentPackets.map((match) => newClassFilter(linkIndex, urgentFifo.parent, match)),
    ...fifos.map((fifo) => newByteFifo({ linkIndex, ...fifo }, queueBytes)),
  ];
}

export function qdiscsOf(namespace: OpenNamespace, linkIndex?: number): readonly QdiscRecord[] {
  try {
    return listQdiscs(namespace.route(), linkIndex);
  } catch (error) {
    // The kernel has no traffic control.
    if (error instanceof KernelError && error.errno === errno.EOPNOTSUPP) return [];
    throw error;
  }
}

/** The bytes that have passed the shapers that this process has ensured, by the names of their links. */
export function readShapedBytes(namespace: OpenNamespace): ReadonlyMap<string, number> {
  const roots = qdiscsOf(namespace).filter(({ handle, kind }) => handle === bucket.handle && kind === "tbf");
  const byIndex = new Map(roots.map((root) => [root.linkIndex, root]));

  const counters = new Map<string, number>();
  for (const [name, index] of namespace.linkIndexes) {
    const root = byIndex.get(index);
    if (root !== undefined) counters.set(name, root.sentBytes);
  }
  return counters;
}
