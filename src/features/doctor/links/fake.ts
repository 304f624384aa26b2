// Hosts on a model network, whose samplers run in virtual time.
import type { Clock } from "../../../lib/base/clock.ts";
import { type IpAddress, parseIp } from "../../../lib/base/ip.ts";
import { LinkTable } from "../../../lib/base/link-table.ts";
import type { Duplicate, Uplink } from "./figures.ts";
import type { MeasuredHost } from "./model.ts";
import { readingOf, worstFirst } from "./readings.ts";
import { LinkSampler } from "./sampler.ts";
import type { LinkTransport } from "./transport.ts";

export const fakeMtuBytes = 1450;
const handshakeBytes = 60;
/** TCP sends its first packet again after this time. */
const retransmitMs = 1000;

export interface FakePacket {
  readonly from: IpAddress;
  readonly to: IpAddress;
  /** `host` is a TCP packet outside the overlay. */
  readonly kind: "ping" | "tcp" | "host";
  /** The size inside the overlay. */
  readonly bytes: number;
}

export interface FakeNetwork {
  /** How long a packet takes in one direction; undefined if it is lost. */
  delayMs(packet: FakePacket): number | undefined;
  /** Whether `from` knows an endpoint of `to`. By default it does. */
  knows?(from: IpAddress, to: IpAddress): boolean;
  /** The result of an ARP request of `from` for `to`. */
  duplicate?(from: IpAddress, to: IpAddress): Duplicate | undefined;
  uplink?(host: IpAddress): Uplink | undefined;
}

export interface FakeHost extends Disposable {
  readonly address: IpAddress;
  readonly sampler: LinkSampler;
  /** The host as a manager sees it now. */
  report(): MeasuredHost;
}

/** Host 1 is `host1`, with the ID `n1`. */
export function fakeAddress(number: number): IpAddress {
  return parseIp(`192.0.2.${number}`);
}

interface FakeHostOptions {
  readonly count: number;
  readonly clock: Clock;
  readonly network: FakeNetwork;
  readonly addressOf?: (number: number) => IpAddress;
}

/** Starts one of `count` hosts. To restart its weftd, dispose it and call this again. */
export function openFakeHost(number: number, options: FakeHostOptions): FakeHost {
  const { count, clock, network, addressOf = fakeAddress } = options;
  const address = addressOf(number);
  const others = Array.from({ length: count }, (_, at) => addressOf(at + 1)).filter((other) => other !== address);
  const transport = fakeTransport({ address, others, clock, network });
  const sampler = new LinkSampler({ clock, transport, table: new LinkTable(clock) });
  const startedAt = clock.now();
  sampler.start();

  const report = (): MeasuredHost => {
    const figures = worstFirst(sampler.figures());
    const known = others.filter((host) => transport.pathTo(host) !== undefined);
    const links = known.map((host) => ({
      host,
      ...readingOf(
        figures.find((one) => one.host === host),
        fakeMtuBytes,
      ),
      sentBytesPerSecond: 0,
      isDirect: false,
      hasIpsec: false,
    }));
    const runningMs = clock.now() - startedAt;
    const sampling = { runningMs, figures, macs: [], uplink: network.uplink?.(address), withoutGossipUdp: [] };
    const ingress = { mtuBytes: fakeMtuBytes, isIngressEncrypted: false };
    const addressing = { isOutside: false, addresses: [address] };
    const measured = { dataPath: address, dataPort: 4789, ...ingress, links, withoutGossip: [], sampling, addressing };
    const names = { id: `n${number}`, name: `host${number}` };
    return { ...names, address, advertised: address, isDown: false, unchecked: null, measured };
  };
  return { address, sampler, report, [Symbol.dispose]: () => sampler[Symbol.dispose]() };
}

function fakeTransport(options: {
  readonly address: IpAddress;
  readonly others: readonly IpAddress[];
  readonly clock: Clock;
  readonly network: FakeNetwork;
}): LinkTransport {
  const { address, others, clock, network } = options;
  const knows = (host: IpAddress) => network.knows?.(address, host) ?? true;
  const roundTripMs = (host: IpAddress, kind: FakePacket["kind"], bytes: number) => {
    const thereMs = network.delayMs({ from: address, to: host, kind, bytes });
    if (thereMs === undefined) return undefined;
    const backMs = network.delayMs({ from: host, to: address, kind, bytes });
    return backMs === undefined ? undefined : thereMs + backMs;
  };
  const arrivalsSince = (sentAt: number) => (ms: number | undefined) => ms !== undefined && sentAt + ms <= clock.now();

  return {
    hosts: () => others,
    pathTo: (host) => (knows(host) ? { mtuBytes: fakeMtuBytes, answersTcp: true } : undefined),
    send: (host, { pingBytes, handshakes }) => {
      const hasArrived = arrivalsSince(clock.now());
      const pings = pingBytes.map((bytes) => roundTripMs(host, "ping", bytes));
      const tcp = Array.from({ length: handshakes }, () => roundTripMs(host, "tcp", handshakeBytes));
      const answers = () => ({
        roundTripsMs: pings.map((ms) => (hasArrived(ms) ? ms : undefined)),
        handshakes: tcp.filter((ms = retransmitMs) => ms < retransmitMs && hasArrived(ms)).length,
      });
      return { read: () => (knows(host) ? answers() : undefined), [Symbol.dispose]: () => {} };
    },
    checkOwnAddress: () => ({ read: () => network.duplicate?.(address, address), [Symbol.dispose]: () => {} }),
    checkHost: (host, { withArp }) => {
      const hasArrived = arrivalsSince(clock.now());
      const ms = roundTripMs(host, "host", handshakeBytes);
      const duplicate = withArp ? network.duplicate?.(address, host) : undefined;
      return { read: () => ({ isAnswering: hasArrived(ms), duplicate }), [Symbol.dispose]: () => {} };
    },
  };
}
