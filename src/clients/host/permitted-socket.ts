// Chooses among the host's sockets. Every command uses this, so it must load no kernel code.
import { hasDockerNames } from "../../lib/base/host-daemon.ts";
import { isDenied } from "../../lib/base/paths.ts";
import { hostPaths } from "./model.ts";

export const dockerSocket = "/run/docker.sock";

/** A socket of this host's weftd that this user is not denied. One is for the group `weft`, the other for `docker`. */
export function permittedSocket(): string | undefined {
  if (!isDenied(hostPaths.socket)) return hostPaths.socket;
  return hasDockerNames() && !isDenied(dockerSocket) ? dockerSocket : undefined;
}
