import { type ContainerRecord, resolveCapabilities } from "../../core/engine/mod.ts";
import { hostNamespacePath, type Networks } from "../../core/network/mod.ts";
import { EngineError } from "../../lib/base/errors.ts";

const netRaw = "CAP_NET_RAW";

/**
 * The path of a container's network namespace, if an exec as root could capture there.
 * @param isPrivileged whether the request was authorized as a privileged exec.
 * @throws {EngineError} `conflict` or `forbidden`.
 */
export function namespaceToCapture(
  record: Pick<ContainerRecord, "name" | "state" | "sandboxId" | "spec">,
  { networks, isPrivileged }: { readonly networks: Pick<Networks, "sandbox">; readonly isPrivileged: boolean },
): string {
  const { name, state, sandboxId, spec } = record;
  const sandbox = sandboxId === undefined ? undefined : networks.sandbox(sandboxId);
  if (state.kind !== "running" || sandbox === undefined) {
    throw new EngineError("conflict", `container ${name} is not running`);
  }

  // The path also covers a container that shares the network of such a container.
  if (sandbox.netnsPath === hostNamespacePath()) {
    const reason = "which has the packets of other containers, and those of the capture itself";
    throw new EngineError("forbidden", `it uses the host's network, ${reason}; run tcpdump on its host`);
  }

  const capabilities = resolveCapabilities({
    privileged: spec.host.privileged || isPrivileged,
    add: spec.host.capAdd,
    drop: spec.host.capDrop,
    available: new Set([netRaw]),
  });
  if (!capabilities.includes(netRaw)) {
    throw new EngineError(
      "forbidden",
      "it has no NET_RAW, so only a privileged exec sees its packets; add --privileged",
    );
  }

  return sandbox.netnsPath;
}
