import { rmSync } from "node:fs";
import { connect, createServer, type Server, type Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import type { Clock } from "../../base/clock.ts";
import type { Log } from "../../base/log.ts";
import { setUserTimeout } from "../../kernel/mod.ts";
import type { EtcdMember } from "../../store/etcd/mod.ts";
import { managerServerName, type NodeCredentials } from "../../swarm/ca/model.ts";
import { connectToManager, silenceLimits } from "../../swarm/connection.ts";
import type { ManagerProtocol } from "../control/server.ts";

/** The socket through which a member's client reaches a voter on another host. */
export const voterSocket = "voter";

/** etcd 3.4 repeats a forwarded request without a pause if its connection fails, so it learns of that a little later. */
const failureDelayMs = 100;

export interface TunnelOptions {
  readonly member: EtcdMember;
  readonly nodeId: string;
  readonly credentials: () => NodeCredentials;
  /** `host:port` of a manager; undefined if it is not known. */
  readonly addressOf: (nodeId: string) => string | undefined;
  /** The nodes that may have a voter, the most likely first. */
  readonly voters: () => readonly string[];
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * Carries etcd's connections between managers through their port 2377, with the nodes' certificates. So etcd needs no
 * port, key or address of its own.
 */
export class Tunnel implements Disposable {
  readonly #options: TunnelOptions;
  readonly #servers = new Map<string, Server>();
  readonly #sockets = new Set<Socket>();
  #turn = 0;

  constructor(options: TunnelOptions) {
    this.#options = options;
    this.#offer(voterSocket, "weft-store", () => {
      const voters = options.voters();
      // A manager need not be a voter, so after a refusal the next one is tried.
      return voters[this.#turn++ % Math.max(1, voters.length)];
    });
  }

  /** Sets the managers whose members this host's member may reach. */
  setPeers(nodeIds: Iterable<string>): void {
    const peers = new Set(nodeIds);
    for (const [name, server] of this.#servers) {
      if (name === voterSocket || peers.has(name)) continue;
      server.close();
      this.#servers.delete(name);
    }
    for (const nodeId of peers) {
      if (nodeId === this.#options.nodeId || this.#servers.has(nodeId)) continue;
      this.#offer(nodeId, "weft-peer", () => this.#options.addressOf(nodeId));
    }
  }

  /** Accepts the connection of another manager to this host's member. */
  accept(socket: TLSSocket, protocol: ManagerProtocol): void {
    const { member, nodeId } = this.#options;
    if (!member.isRunning) return void socket.destroy();
    setUserTimeout(socket, silenceLimits);
    this.#join(socket, connect(protocol === "weft-peer" ? member.socketOf(nodeId) : member.clientSocket));
  }

  [Symbol.dispose](): void {
    for (const server of this.#servers.values()) server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #offer(name: string, protocol: ManagerProtocol, address: () => string | undefined): void {
    const { member, credentials, log } = this.#options;
    const path = member.socketOf(name);
    rmSync(path, { force: true });
    const server = createServer((socket) => {
      const [, host = "", port = ""] = /^(.*):(\d+)$/.exec(address() ?? "") ?? [];
      if (host === "") return void socket.destroy();
      const own = credentials();
      const trust = { kind: "root", rootPem: own.rootPem, serverName: managerServerName, own } as const;
      this.#join(socket, connectToManager({ host, port, protocol }, trust));
    });
    server.on("error", (error) => log.error("cannot relay etcd's connections", { to: name, error }));
    server.listen(path);
    this.#servers.set(name, server);
  }

  #join(one: Socket, other: Socket): void {
    for (const [from, to] of [[one, other] as const, [other, one] as const]) {
      this.#sockets.add(from);
      from.setNoDelay(true);
      from.pipe(to);
      // When one end breaks, both are closed. etcd connects again by itself.
      from.on("error", () => {});
      from.on("close", (hadError) => {
        this.#sockets.delete(from);
        if (hadError) this.#options.clock.after(failureDelayMs, () => to.destroy());
        else to.destroy();
      });
    }
  }
}
