// Reads the kernel's tables of sockets: /proc/net/tcp, udp and their twins for IPv6.
import { open, readdir, readFile, readlink } from "node:fs/promises";
import { type IpAddress, ipFromBytes, isLoopback } from "./ip.ts";
import { ifNotShown, isMissing } from "./missing.ts";

export interface SocketAddress {
  readonly address: IpAddress;
  readonly port: number;
}

export interface SocketRow {
  readonly local: SocketAddress;
  readonly remote: SocketAddress;
  /** It listens (TCP), or has no peer (UDP). */
  readonly isWaiting: boolean;
  /** This is 0 if no process has the socket, as for a connection that has ended or is not accepted yet. */
  readonly inode: number;
}

/** TCP_LISTEN and TCP_CLOSE of net/tcp_states.h. UDP uses the second for sockets without a peer. */
const waitingStates = new Set(["0A", "07"]);

/** The sockets of both families in a process's network namespace. A process that has ended has none. */
export async function readSockets(protocol: string, pid: number | "self" = "self"): Promise<readonly SocketRow[]> {
  const read = (name: string) => readFile(`/proc/${pid}/net/${name}`, "utf8").catch(ifNotShown(""));
  return (await Promise.all([read(protocol), read(`${protocol}6`)])).flatMap(parseSockets);
}

/** This namespace's waiting sockets. The kernel lists TCP's listeners first, so its connections are not read. */
export async function readWaitingSockets(protocol: "tcp" | "udp"): Promise<readonly SocketRow[]> {
  const rows: SocketRow[] = [];
  for (const name of [protocol, `${protocol}6`]) {
    try {
      await using file = await open(`/proc/self/net/${name}`);
      for await (const line of file.readLines({ autoClose: false, highWaterMark: 4096 })) {
        if (line.includes("local_address")) continue;
        const row = parseRow(line, new Map());
        if (row.isWaiting) rows.push(row);
        else if (protocol === "tcp") break;
      }
    } catch (error) {
      if (!isMissing(error)) throw error;
      // The kernel has no IPv6.
    }
  }
  return rows;
}

/** The addresses at which a process's network namespace listens for TCP. */
export async function readListeners(pid: number): Promise<readonly SocketAddress[]> {
  return (await readSockets("tcp", pid)).filter(({ isWaiting }) => isWaiting).map(({ local }) => local);
}

/** Whether a process's network namespace has an open TCP connection to one of these IPv4 addresses. */
export async function isConnectedTo(pid: number, addresses: readonly IpAddress[]): Promise<boolean> {
  const spelt = addresses.map((one) => Buffer.from(one.split(".").map(Number)).reverse().toString("hex"));
  // A proxy's table is too long to parse. The states are ESTABLISHED, SYN_SENT, FIN_WAIT1, FIN_WAIT2 and CLOSE_WAIT.
  const pattern = new RegExp(` (?:${spelt.join("|")}):\\w{4} 0[12458] `, "i");
  return pattern.test(await readFile(`/proc/${pid}/net/tcp`, "latin1").catch(ifNotShown("")));
}

/** The ports of the listeners that other hosts and containers can reach, in order. */
export function reachablePorts(listeners: readonly SocketAddress[]): readonly number[] {
  const ports = listeners.filter(({ address }) => !isLoopback(address)).map(({ port }) => port);
  return [...new Set(ports)].sort((a, b) => a - b);
}

/** Pure. */
export function parseSockets(table: string): readonly SocketRow[] {
  // A table has few different addresses, each many times.
  const addresses = new Map<string, IpAddress>();
  const lines = table.trim().split("\n").slice(1);
  return lines.map((line) => parseRow(line, addresses));
}

/** @param addresses the addresses that were parsed before, by their text. */
function parseRow(line: string, addresses: Map<string, IpAddress>): SocketRow {
  const endOf = (text: string): SocketAddress => {
    const [hex = "", port = ""] = text.split(":");
    const address = addresses.getOrInsertComputed(hex, () => parseAddress(hex));
    return { address, port: Number.parseInt(port, 16) };
  };
  const [, local = "", remote = "", state = "", , , , , , inode] = line.trim().split(/\s+/);
  return { local: endOf(local), remote: endOf(remote), isWaiting: waitingStates.has(state), inode: Number(inode) };
}

/** An address consists of words of four bytes, which are little-endian on all processors that Weft supports. */
function parseAddress(hex: string): IpAddress {
  return ipFromBytes(Buffer.from(hex, "hex").swap32());
}

/** Finds another process that has one of the sockets. This is slow, because it reads the files of every process. */
export async function findHolder(sockets: readonly SocketRow[]): Promise<number | undefined> {
  const links = new Set(sockets.map(({ inode }) => `socket:[${inode}]`));
  if (links.size === 0) return undefined;
  for (const pid of (await readdir("/proc")).map(Number).filter((pid) => pid > 0 && pid !== process.pid)) {
    for (const fd of await readdir(`/proc/${pid}/fd`).catch(ifNotShown([]))) {
      if (links.has(await readlink(`/proc/${pid}/fd/${fd}`).catch(ifNotShown("")))) return pid;
    }
  }
  return undefined;
}
