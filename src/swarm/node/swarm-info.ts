import { labelWarnings } from "../../lib/base/labels/mistakes.ts";
import { NodeRole } from "../../lib/wire/gen/swarm_types_pb.ts";
import { type LocalManager, noLeader } from "../manager/mod.ts";
import type { Membership } from "../shared/membership.ts";
import { nameOfNode } from "../shared/node-name.ts";
import { rpcText } from "../shared/rpc-errors.ts";
import type { LostAddress, SwarmInfo } from "../shared/swarm.ts";
import { refusal } from "../shared/texts.ts";
import type { NodeRuntime } from "./node-runtime.ts";

/** The swarm's part of `docker info`. */
export function swarmInfoOf(
  membership: Membership | undefined,
  parts: {
    readonly own: Pick<LocalManager, "isLocked" | "managing">;
    readonly runtime: Pick<NodeRuntime, "node" | "isRegistered">;
    readonly error: string;
    readonly hasTunnels: boolean;
    readonly lostAddress: LostAddress | undefined;
    /** A problem that does not keep the node from working. */
    readonly warning: string;
  },
): SwarmInfo {
  const { own, runtime, error, warning, lostAddress } = parts;
  const lost = lostAddress && `${lostAddress.what}: ${lostAddress.remedy}`;
  const { node } = runtime;
  const control = own.managing?.control;
  // Most callers only want this node's id or role, so the other nodes are read on demand.
  const nodes = () => control?.nodes() ?? [];
  const member = membership?.kind === "member" ? membership : undefined;
  // compat: in these words, and the node stays active.
  const isLeaderless = control !== undefined && own.managing?.quorum.leader === undefined;
  const doubt = own.managing?.epochs.doubt(isLeaderless) ?? "";
  const withoutLeader = isLeaderless ? `${rpcText(noLeader())} ${own.managing?.quorum.problem || doubt}`.trim() : "";
  const state = () => {
    if (membership === undefined) return "inactive";
    if (own.isLocked) return "locked";
    if (error !== "") return "error";
    return runtime.isRegistered ? "active" : "pending";
  };
  return {
    state: state(),
    nodeId: member?.nodeId ?? "",
    nodeAddress: node?.advertiseAddress ?? member?.addresses.advertise?.address ?? "",
    lostAddress,
    ...(!parts.hasTunnels && { sessionPath: node?.sessionPath, addressWarning: node?.addressWarning }),
    controlAvailable: control !== undefined,
    error: own.isLocked
      ? refusal("locked").message
      : lost || error || withoutLeader || node?.error || warning || own.managing?.quorum.problem || doubt,
    remoteManagers: node?.managers ?? [],
    aloneMs: node?.agent.aloneMs ?? 0,
    isLeaderless,
    get nodes() {
      return nodes().length;
    },
    get managers() {
      return nodes().filter(({ role }) => role === NodeRole.MANAGER).length;
    },
    get labelWarnings() {
      return nodes().flatMap((one) =>
        labelWarnings(one.spec?.annotations?.labels ?? {}, "node").map((text) => `node ${nameOfNode(one)}: ${text}`),
      );
    },
    cluster: control?.cluster(),
  };
}
