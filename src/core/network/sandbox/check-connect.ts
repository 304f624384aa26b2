// compat: the error messages in this file are Docker's, because scripts read them.
import { EngineError } from "../../../lib/base/errors.ts";
import type { Network } from "../model/model.ts";
import type { Attached } from "./gateway.ts";
import type { LiveSandbox } from "./live-sandbox.ts";

/** Refuses a network that a running container cannot have beside those that it has. */
export function checkConnectable(live: LiveSandbox, attached: readonly Attached[], target: Network | undefined): void {
  if (target?.spec.driver === "host") throw hostModeRefusal();
  const isNone = (network: Network | undefined) => network?.spec.driver === "null";
  if (attached.some(({ network }) => isNone(network) || isNone(target))) {
    const text = "container cannot be connected to multiple networks with one of the networks in private (none) mode";
    throw new EngineError("invalid", text);
  }
  if (target !== undefined && attached.some(({ network }) => network.id === target.id)) {
    const text = `endpoint with name ${live.request.containerName} already exists in network ${target.spec.name}`;
    throw new EngineError("forbidden", text);
  }
}

export function hostModeRefusal(): EngineError {
  return new EngineError("invalid", "container cannot be disconnected from host network or connected to host network");
}
