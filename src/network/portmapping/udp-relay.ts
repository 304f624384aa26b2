import { createSocket, type RemoteInfo, type Socket } from "node:dgram";
import type { IpFamily } from "../../base/ip.ts";
import type { Log } from "../../base/log.ts";
import { giveToDgram } from "../../kernel/mod.ts";
import type { Relay } from "./relay.ts";

/** The time after which connection tracking forgets an answered UDP flow. */
const idleMs = 120_000;
/** A limit on clients, so that a flood cannot use up all descriptors. The one that was silent longest is dropped. */
const maxClients = 1024;

interface Client {
  readonly socket: Socket;
  timer: NodeJS.Timeout;
}

/**
 * Like `startRelay`, for datagrams. Each client gets a socket towards the container, so that answers find their way
 * back. Disposing it closes all of them.
 */
export function startUdpRelay(options: {
  readonly descriptor: number;
  /** The family of the descriptor's socket. */
  readonly family: IpFamily;
  readonly to: { readonly host: string; readonly port: number };
  readonly log: Log;
  /** Called when a client is forgotten for a new one. */
  readonly onFull?: () => void;
}): Relay {
  const { to, log } = options;
  const server = createSocket(`udp${options.family}`);
  /** The clients, least recently active first. */
  const clients = new Map<string, Client>();
  const forget = (key: string) => {
    const client = clients.get(key);
    if (client === undefined) return;
    clients.delete(key);
    clearTimeout(client.timer);
    client.socket.close();
  };
  const enter = (key: string, from: RemoteInfo): Client => {
    const [oldest] = clients.keys();
    if (clients.size >= maxClients && oldest !== undefined) {
      forget(oldest);
      options.onFull?.();
    }
    const socket = createSocket(to.host.includes(":") ? "udp6" : "udp4");
    socket.unref();
    // The container answers ECONNREFUSED while nobody listens there. The client may ask again.
    socket.on("error", (error) => log.debug("a relayed datagram was refused", { to, error: error.message }));
    socket.on("message", (reply) => server.send(reply, from.port, from.address));
    socket.connect(to.port, to.host);
    return { socket, timer: setTimeout(() => forget(key), idleMs).unref() };
  };
  server.on("message", (message, from) => {
    const key = `${from.address} ${from.port}`;
    const client = clients.get(key) ?? enter(key, from);
    clients.delete(key);
    clients.set(key, client);
    client.timer.refresh();
    send(client.socket, message);
  });
  server.on("error", (error) => log.warn("a relay stopped", { to, error: error.message }));
  giveToDgram(server, options.descriptor);
  server.unref();
  return {
    [Symbol.dispose]() {
      server.close();
      for (const key of [...clients.keys()]) forget(key);
    },
  };
}

/** Sends when the socket is connected, which is a moment after its creation. */
function send(socket: Socket, message: Buffer): void {
  try {
    socket.remoteAddress();
  } catch {
    socket.once("connect", () => socket.send(message));
    return;
  }
  socket.send(message);
}
