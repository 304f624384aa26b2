import { readSockets, type SocketAddress } from "../../base/socket-table.ts";

/** The addresses at which a container listens for TCP. */
export async function readListeners(pid: number): Promise<readonly SocketAddress[]> {
  return (await readSockets("tcp", pid)).filter(({ isWaiting }) => isWaiting).map(({ local }) => local);
}

/** The number of connections that a container has to an address and port, including those that have just ended. */
export async function readConnectionsTo(pid: number, { address, port }: SocketAddress): Promise<number> {
  // An IPv4 connection of an IPv6 socket has an address of the second form.
  const forms: readonly string[] = [address, `::ffff:${address}`];
  const sockets = await readSockets("tcp", pid);
  return sockets.filter(({ remote }) => remote.port === port && forms.includes(remote.address)).length;
}
