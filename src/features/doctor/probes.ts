import { createSocket, type Socket as DatagramSocket } from "node:dgram";
import { Socket } from "node:net";
import { giveToDgram, type Kernel, type Netns, setBufferSize, setHopLimit } from "../../core/kernel/mod.ts";
import { probeHopLimit } from "../../core/network/mod.ts";
import type { Clock } from "../../lib/base/clock.ts";
import { anyAddress, familyOf, type IpAddress } from "../../lib/base/ip.ts";
import { afterRunningFor } from "../../lib/base/running-time.ts";
import type { ConnectOutcome, OpenEchoSocket } from "./probe-series.ts";

type Sockets = Pick<Kernel, "openSocket" | "openUnbound">;

/** The lengths of the headers (RFC 791, RFC 768). */
const ipHeaderBytes = 20;
const headerBytes = ipHeaderBytes + 8;
export const smallProbeBytes = 100;
/** The type and the position of the sequence number in an ICMP header (RFC 792). */
const echoRequest = 8;
const icmpSequenceOffset = 6;
/** Holds a whole series of jumbo frames while this process is busy. */
const receiveBufferBytes = 2 * 1024 * 1024;

/** Answers probes with the same bytes until it is disposed. */
export interface Listener extends Disposable {
  readonly port: number;
  /** The sizes of the whole packets that have arrived. */
  readonly sizes: ReadonlySet<number>;
}

/** Listens for probes at one address of a container. Packets that do not begin with `ticket` are ignored. */
export function listenForProbes(
  kernel: Sockets,
  { ns, address, ticket }: { readonly ns: Netns; readonly address: IpAddress; readonly ticket: string },
): Listener {
  const fd = kernel.openSocket(ns, { type: "udp", address, portHostOrder: 0 });
  const socket = datagramSocket(fd);
  const sizes = new Set<number>();
  const start = Buffer.from(ticket);
  socket.on("message", (bytes, from) => {
    if (!bytes.subarray(0, start.length).equals(start)) return;
    sizes.add(bytes.length + headerBytes);
    socket.send(bytes, from.port, from.address);
  });
  giveToDgram(socket, fd);
  return { port: socket.address().port, sizes, [Symbol.dispose]: () => socket.close() };
}

/** Sends probes to a listener. Each has the ticket, followed by its sequence number. */
export function udpEcho(
  kernel: Sockets,
  to: { readonly ns: Netns; readonly address: IpAddress; readonly port: number; readonly ticket: string },
): OpenEchoSocket {
  const { ns, address, port, ticket } = to;
  return (onReply) => {
    const fd = kernel.openSocket(ns, { type: "udp", address: anyAddress[4], portHostOrder: 0 });
    setHopLimit(fd, probeHopLimit);
    const socket = datagramSocket(fd);
    socket.on("message", (reply) => {
      if (reply.length >= ticket.length + 2) onReply(reply.readUInt16BE(ticket.length));
    });
    giveToDgram(socket, fd);

    return {
      send: (sequence, bytes) => {
        const probe = Buffer.alloc(Math.max(bytes, smallProbeBytes) - headerBytes);
        probe.write(ticket);
        probe.writeUInt16BE(sequence, ticket.length);
        // A size that the interface refuses counts as lost.
        socket.send(probe, port, address, () => {});
      },
      [Symbol.dispose]: () => socket.close(),
    };
  };
}

/** Sends pings, for an address at which no listener can be opened. */
export function icmpEcho(
  kernel: Sockets,
  { ns, address }: { readonly ns: Netns; readonly address: IpAddress },
): OpenEchoSocket {
  return async (onReply) => {
    const fd = kernel.openUnbound(ns, "icmp4");
    setHopLimit(fd, probeHopLimit);
    const socket = datagramSocket(fd);
    socket.on("message", (reply) => onReply(reply.readUInt16BE(icmpSequenceOffset)));
    await new Promise<void>((resolve) => socket.bind({ fd, exclusive: true }, resolve));

    return {
      send: (sequence, bytes) => {
        const probe = Buffer.alloc(Math.max(bytes, smallProbeBytes) - ipHeaderBytes);
        probe[0] = echoRequest;
        probe.writeUInt16BE(sequence, icmpSequenceOffset);
        // The kernel fills in the rest of the header. Such a socket has no ports, but Node requires one.
        socket.send(probe, 1, address, () => {});
      },
      [Symbol.dispose]: () => socket.close(),
    };
  };
}

/** Opens a TCP connection and closes it. */
export async function tryConnection(
  { kernel, clock }: { readonly kernel: Sockets; readonly clock: Clock },
  to: { readonly ns: Netns; readonly address: IpAddress; readonly port: number; readonly timeoutMs: number },
): Promise<ConnectOutcome> {
  const isIpv4 = familyOf(to.address) === 4;
  const fd = kernel.openUnbound(to.ns, isIpv4 ? "tcp4" : "tcp6");
  if (isIpv4) setHopLimit(fd, probeHopLimit);

  const { promise, resolve } = Promise.withResolvers<ConnectOutcome>();
  using _timeout = afterRunningFor(clock, to.timeoutMs, () => resolve("silent"));
  const socket = new Socket({ fd });
  socket.on("error", (error: NodeJS.ErrnoException) => {
    if (error.code === "EADDRNOTAVAIL") resolve("crowded");
    else resolve(error.code === "ECONNREFUSED" || error.code === "ECONNRESET" ? "refused" : "silent");
  });
  socket.connect({ host: to.address, port: to.port }, () => resolve("open"));

  try {
    return await promise;
  } finally {
    socket.destroy();
  }
}

/** A UDP socket for addresses only, which need no look-up of names. */
function datagramSocket(fd: number): DatagramSocket {
  setBufferSize("open a socket for probes", fd, "receive", receiveBufferBytes);
  const socket = createSocket({ type: "udp4", lookup: (host, _options, done) => done(null, host, 4) });
  // The socket reports an ICMP error. It can be ignored, because the other probes show more.
  socket.on("error", () => {});
  return socket;
}
