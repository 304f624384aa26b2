import { displayName } from "../../../core/network/mod.ts";
import type { Flow, FlowPeer } from "./model.ts";

/** A flow with the names that rules use. */
export function flowJson(flow: Flow): Flow {
  const named = (peer: FlowPeer) => (peer.kind === "container" ? { ...peer, name: displayName(peer.name) } : peer);
  return { ...flow, from: named(flow.from), to: named(flow.to) };
}
