import { createClient } from "@connectrpc/connect";
import type { Clock } from "../../base/clock.ts";
import type { ManagerConnection } from "../../swarm/connection.ts";
import type { ManagerPeer, Remotes } from "../../swarm/remotes.ts";
import { CA } from "../../wire/gen/swarm_ca_pb.ts";

const responseTimeoutMs = 5000;
const retryMs = 10_000;

/**
 * Tries the managers' latest addresses until one answers. Only then is the working address forgotten, because a new
 * one may be mistyped or blocked by a firewall.
 */
export async function confirmNewManagers(
  options: {
    readonly remotes: Remotes;
    readonly connect: (peer: ManagerPeer) => ManagerConnection;
    readonly clock: Clock;
  },
  signal: AbortSignal,
): Promise<void> {
  const { remotes, connect, clock } = options;
  while (remotes.former !== undefined) {
    for (const peer of remotes.list().filter(({ address }) => address !== remotes.former)) {
      const connection = connect(peer);
      try {
        // Anybody may make this call. It proves that the address belongs to a manager, because the server's certificate
        // must be one's.
        await createClient(CA, connection.transport).getRootCACertificate({}, { signal, timeoutMs: responseTimeoutMs });
        remotes.observe(peer, "good");
        return;
      } catch {
        signal.throwIfAborted();
      } finally {
        connection.close();
      }
    }
    await clock.sleep(retryMs, signal);
  }
}
