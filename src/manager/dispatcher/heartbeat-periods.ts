import { durationMs } from "@bufbuild/protobuf/wkt";
import type { Random } from "../../base/random.ts";
import { swarmDefaults } from "../../swarm/defaults.ts";
import type { Cluster } from "../../wire/gen/swarm_objects_pb.ts";
import type { Watch } from "./liveness.ts";

// Reference: swarm-control-plane 7.1.
const jitterMs = 500;
const missedPeriods = 3;
const unknownPeriods = 6;
/** The periods that a daemon may miss while its process exists. docs/services.md states the resulting time. */
const slowPeriods = 12;

// These apply to Weft's own agents.
const fastPeriodMs = 500;
/**
 * The least period for each node in the swarm. If there are very many, each sends fewer heartbeats, a hundred a second
 * in all.
 */
const fastPeriodPerNodeMs = 10;
/** A manager whose timers are late requests fewer heartbeats: the period is at least so many times its delay. */
const fastPeriodPerLag = 20;
const fastJitter = 0.1;
const probePeriods = 1.8;
const unreachablePeriods = 3;

/** How often a node sends heartbeats, and when it is lost. */
export interface Period {
  readonly ms: number;
  readonly watch: Watch;
}

/**
 * A node that is gone is lost after three of the swarm's heartbeat periods. Weft agents on other hosts send more, so
 * that a silent one loses its traffic much earlier.
 */
export function periodOf(
  agent: "local" | "weft" | "foreign",
  cluster: { readonly object: Cluster; readonly nodes: number; readonly lagMs: number },
  random: Random,
): Period {
  const configuredMs = heartbeatMs(cluster.object);
  if (agent !== "weft") {
    // With a period of 0 a dockerd worker would send heartbeats without pause (T17).
    const ms = Math.max(1, configuredMs - jitterMs + random.below(2 * jitterMs));
    // The agent in this process can only be slow.
    return { ms, watch: { kind: "grace", graceMs: (agent === "local" ? slowPeriods : missedPeriods) * ms } };
  }
  const meanMs = Math.min(
    configuredMs,
    swarmDefaults.heartbeatMs,
    Math.max(fastPeriodMs, fastPeriodPerNodeMs * cluster.nodes, fastPeriodPerLag * cluster.lagMs),
  );
  const policy = {
    probeMs: probePeriods * meanMs,
    unreachableMs: unreachablePeriods * meanMs,
    graceMs: missedPeriods * configuredMs,
    slowGraceMs: slowPeriods * configuredMs,
  };
  const jitter = Math.floor(2 * fastJitter * meanMs);
  return { ms: meanMs - fastJitter * meanMs + random.below(jitter), watch: { kind: "host", policy } };
}

/** How a node is watched from the manager's start until its first session. */
export function unknownWatch(cluster: Cluster): Watch {
  const periodMs = heartbeatMs(cluster);
  const graceMs = unknownPeriods * periodMs;
  return {
    kind: "host",
    policy: { probeMs: periodMs, unreachableMs: graceMs, graceMs, slowGraceMs: slowPeriods * periodMs },
  };
}

function heartbeatMs(cluster: Cluster): number {
  const period = cluster.spec?.dispatcher?.heartbeatPeriod;
  const ms = period === undefined ? 0 : durationMs(period);
  return ms > 0 ? ms : swarmDefaults.heartbeatMs;
}
