import { errno } from "../ffi/errno.ts";
import { isNotFound, KernelError } from "../kernel.ts";
import type { NetlinkSocket } from "../netlink/socket.ts";
import { decodeTcp, destroyTcp, dumpEstablishedTcp } from "../netlink/tcp.ts";
import type { Connection } from "./codec.ts";

/**
 * Aborts the established TCP sockets that opened these connections, like `ss --kill`: their programs get ECONNABORTED,
 * also while they only wait. Does nothing on kernels without CONFIG_INET_DIAG_DESTROY.
 *
 * Sockets are listed first and named by their cookie. By addresses alone, the kernel may pick a listener.
 */
export function abortSockets(diag: NetlinkSocket, connections: readonly Connection[]): void {
  const tuples = new Set(
    connections.map(({ original: o }) => `${o.source} ${o.sourcePort} ${o.destination} ${o.destinationPort}`),
  );
  for (const message of diag.dump("list TCP sockets", dumpEstablishedTcp)) {
    const { local, remote } = decodeTcp(message);
    if (!tuples.has(`${local.address} ${local.port} ${remote.address} ${remote.port}`)) continue;
    try {
      diag.request("abort a TCP socket", destroyTcp(message));
    } catch (error) {
      if (error instanceof KernelError && error.errno === errno.EOPNOTSUPP) return;
      // The socket was closed in the meantime.
      if (!isNotFound(error)) throw error;
    }
  }
}
