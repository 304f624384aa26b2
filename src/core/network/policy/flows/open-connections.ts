import { isLoopback, isUnspecified } from "../../../../lib/base/ip.ts";
import type { TcpConnection } from "../../../kernel/mod.ts";

/** Linux takes clients' ports from here on. */
export const firstEphemeralPort = 32768;

export interface OpenConnection extends Pick<TcpConnection, "local" | "remote"> {
  /** Whether the local end has accepted it. */
  readonly isServer: boolean;
}

/** The connections among a container's sockets, without those on loopback addresses. Pure. */
export function openConnections(sockets: readonly TcpConnection[]): readonly OpenConnection[] {
  const listeners = Map.groupBy(
    sockets.filter(({ state }) => state === "listening").map(({ local }) => local),
    ({ port }) => port,
  );
  return sockets
    .filter(({ state, remote }) => state === "open" && !isLoopback(remote.address))
    .map(({ local, remote }) => {
      const isListening = listeners
        .get(local.port)
        ?.some(({ address }) => isUnspecified(address) || address === local.address);
      // A server may have closed its listener.
      const hasServerPort = local.port < firstEphemeralPort && remote.port >= firstEphemeralPort;
      return { local, remote, isServer: isListening === true || hasServerPort };
    });
}
