import { createSocket } from "node:dgram";
import { closeSync } from "node:fs";
import type { IpAddress } from "../../../../../lib/base/ip.ts";
import type { Kernel, Netns } from "../../../../kernel/mod.ts";

export interface EchoListener {
  readonly onReply: (from: IpAddress) => void;
  /** Called for a request that has not left this host. */
  readonly onUnsent: (to: IpAddress, error: unknown) => void;
}

/** Sends ICMP echo requests from one namespace, which it keeps alive until it is disposed. */
export interface EchoSocket extends Disposable {
  send(to: IpAddress, data?: Uint8Array): void;
}

/** The header of an echo request (RFC 792). The kernel fills in the checksum and the identifier. */
const header = Uint8Array.of(8, 0, 0, 0, 0, 0, 0, 0);

/** @throws if the namespace is gone, or does not allow this process to send echo requests. */
export function openEchoSocket(kernel: Pick<Kernel, "openUnbound">, ns: Netns, listener: EchoListener): EchoSocket {
  const fd = kernel.openUnbound(ns, "icmp4");
  const socket = createSocket({ type: "udp4", lookup: (host, _options, done) => done(null, host, 4) }).unref();
  try {
    socket.bind({ fd, exclusive: true });
  } catch (error) {
    socket.close();
    closeSync(fd);
    throw error;
  }
  // A failed read loses one reply, as the network may.
  socket.on("error", () => {});
  socket.on("message", (_bytes, { address }) => listener.onReply(address as IpAddress));
  return {
    send(to, data = new Uint8Array()) {
      // Requests to hosts that do not answer ARP stay in the buffer for seconds, and would delay those to all others.
      if (socket.getSendQueueCount() > 0) listener.onUnsent(to, new Error("the socket's send buffer is full"));
      // Such a socket has no ports, but Node requires one.
      else socket.send([header, data], 1, to, (error) => error && listener.onUnsent(to, error));
    },
    [Symbol.dispose]: () => void socket.close(),
  };
}
