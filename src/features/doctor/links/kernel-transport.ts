import { readFileSync } from "node:fs";
import { gossipPort } from "../../../core/gossip/mod.ts";
import { KernelError, type KernelProbes } from "../../../core/kernel/mod.ts";
import { type ProbePath, type ProbePaths, probeHopLimit } from "../../../core/network/mod.ts";
import { contains, familyOf, type IpAddress } from "../../../lib/base/ip.ts";
import type { Log } from "../../../lib/base/log.ts";
import type { Duplicate } from "./figures.ts";
import { foreignMacs } from "./foreign-macs.ts";
import type { Answers, HostAnswers, HostCheck, LinkTransport, Probes, Sent } from "./transport.ts";
import type { UplinkReader } from "./uplink.ts";

interface KernelTransportOptions {
  readonly kernel: KernelProbes;
  readonly paths: Pick<ProbePaths, "hosts" | "overlay" | "pathsTo">;
  readonly uplink: Pick<UplinkReader, "link" | "macs">;
  /** This host's data path address. */
  readonly ownAddress: () => IpAddress | undefined;
  readonly routeTo: (host: IpAddress) => Route;
  readonly log: Log;
}

export interface Route {
  /** For containers; undefined without a route. */
  readonly mtuBytes: number | undefined;
  readonly tunnel: string | undefined;
}

/** ESP adds 26 bytes, and pads to a multiple of four. */
const maxEspBytes = 29;

/** Nothing listens there, so the other host's kernel refuses the connection, and no process wakes up. */
export const closedPort = 9;

export class KernelTransport implements LinkTransport {
  readonly #options: KernelTransportOptions;
  /** The path to each host that has answered last. */
  readonly #working = new Map<IpAddress, ProbePath>();
  /** Counts the probes without a working path, so that each tries another one. */
  readonly #attempts = new Map<IpAddress, number>();

  constructor(options: KernelTransportOptions) {
    this.#options = options;
  }

  hosts(): readonly IpAddress[] {
    const hosts = this.#options.paths.hosts();
    const known = new Set(hosts);
    for (const host of this.#attempts.keys()) {
      if (known.has(host)) continue;
      this.#attempts.delete(host);
      this.#working.delete(host);
    }
    return hosts;
  }

  pathTo(host: IpAddress): ReturnType<LinkTransport["pathTo"]> {
    const overlay = this.#options.paths.overlay();
    const paths = this.#options.paths.pathsTo(host);
    if (overlay === undefined || paths.length === 0) return undefined;
    return { mtuBytes: overlay.mtuBytes, answersTcp: paths.every(({ isEntry }) => isEntry) };
  }

  send(host: IpAddress, { pingBytes, handshakes }: Probes): Sent<Answers | undefined> | undefined {
    const { kernel, paths } = this.#options;
    const path = this.#choosePath(host);
    if (path === undefined) return undefined;

    // A larger packet would be refused here, each time that the namespace has forgotten the path's MTU.
    const { mtuBytes = Number.POSITIVE_INFINITY, tunnel } = this.#options.routeTo(host);
    const maxBytes = paths.overlay()?.isEncrypted ? mtuBytes - maxEspBytes : mtuBytes;
    const sizesBytes = pingBytes.map((bytes) => Math.min(bytes, maxBytes));

    using sockets = new DisposableStack();
    const { ns, address } = path;
    const sent = this.#attempt(() => ({
      pings: sockets.use(kernel.sendPings(ns, { to: address, sizesBytes, hopLimit: probeHopLimit })),
      tcp: Array.from({ length: handshakes }, () => sockets.use(kernel.sendHandshake(ns, address, closedPort))),
    }));
    if (sent === undefined) return undefined;

    const read = () => {
      const roundTripsMs = sent.pings.read();
      const answered = sent.tcp.filter((handshake) => handshake.read() === "answered").length;
      if (roundTripsMs.some((ms) => ms !== undefined)) this.#working.set(host, path);

      const hasAll = answered === handshakes && !roundTripsMs.includes(undefined);
      const isValid = hasAll || paths.pathsTo(host).some((other) => isSamePath(other, path));
      return isValid ? { roundTripsMs, handshakes: answered, route: tunnel } : undefined;
    };
    const owned = sockets.move();
    return { read, [Symbol.dispose]: () => owned.dispose() };
  }

  checkHost(host: IpAddress, { withArp }: HostCheck): Sent<HostAnswers> {
    const { kernel } = this.#options;
    const sockets = new DisposableStack();
    const handshake = sockets.use(this.#attempt(() => kernel.sendHandshake("host", host, gossipPort)));
    const arp = withArp ? sockets.use(this.#attempt(() => this.#sendArpRequest(host))) : undefined;

    const read = () => {
      const state = handshake?.read();
      const macs = [...(arp?.read() ?? [])];
      const duplicate = macs.length > 1 ? { address: host, macs } : undefined;
      return { isAnswering: state === "answered" || state === "late", duplicate };
    };
    return { read, [Symbol.dispose]: () => sockets.dispose() };
  }

  checkOwnAddress(): Sent<Duplicate | undefined> {
    const { uplink, ownAddress } = this.#options;
    const address = ownAddress();
    const ownMac = uplink.link()?.mac;
    const neighbours = this.hosts().filter((host) => this.#isNeighbour(host));
    if (address === undefined || ownMac === undefined || neighbours.length === 0) {
      return { read: () => undefined, [Symbol.dispose]: () => {} };
    }

    const arp = this.#attempt(() => this.#sendArpRequest(address));
    const read = () => {
      const answers = arp?.read() ?? [];
      if (answers.length === 0) return undefined;

      const arpTable = readFileSync("/proc/net/arp", "utf8");
      const others = foreignMacs(answers, { ownMacs: uplink.macs(), neighbours, arpTable });
      return others.length === 0 ? undefined : { address, macs: [ownMac, ...others] };
    };
    return { read, [Symbol.dispose]: () => arp?.[Symbol.dispose]() };
  }

  /** A path is used again only if it has answered since its last use, because a container may ignore pings. */
  #choosePath(host: IpAddress): ProbePath | undefined {
    const paths = this.#options.paths.pathsTo(host);
    const working = this.#working.get(host);
    this.#working.delete(host);
    if (working !== undefined && paths.some((path) => isSamePath(path, working))) return working;

    const attempts = this.#attempts.get(host) ?? 0;
    this.#attempts.set(host, attempts + 1);
    return paths[attempts % paths.length];
  }

  #isNeighbour(address: IpAddress): boolean {
    const subnets = this.#options.uplink.link()?.addresses ?? [];
    return familyOf(address) === 4 && subnets.some((subnet) => contains(subnet, address));
  }

  #sendArpRequest(address: IpAddress) {
    const { kernel, uplink, ownAddress } = this.#options;
    const link = uplink.link();
    const own = ownAddress();
    if (link?.mac === undefined || own === undefined || familyOf(own) !== 4) return undefined;
    if (!this.#isNeighbour(address)) return undefined;

    const sender = address === own ? undefined : own;
    return kernel.sendArpRequest({ linkIndex: link.index, linkMac: link.mac, address, sender });
  }

  /** A failure on this side says nothing about the link. The namespace may just have been removed. */
  #attempt<T>(send: () => T): T | undefined {
    try {
      return send();
    } catch (error) {
      if (!(error instanceof KernelError)) throw error;
      this.#options.log.debug("cannot probe a link", { error });
      return undefined;
    }
  }
}

function isSamePath(a: ProbePath, b: ProbePath): boolean {
  return a.ns.path === b.ns.path && a.address === b.address;
}
