import type { LogLine, LogOptions } from "../../core/engine/mod.ts";
import type { TrafficRow } from "./calls/traffic.ts";

/** The streams that all nodes send to the leader while somebody wants them. */
export interface NodeStreams {
  /**
   * Log lines of services or tasks from every node that answers. Missing lines are mentioned in a line of their own.
   */
  serviceLogs(selector: LogSelector, options: ServiceLogOptions, signal: AbortSignal): AsyncIterable<ServiceLogLine>;
  /** The traffic of the containers on every Weft node. Each node reports it every two seconds. */
  traffic(signal: AbortSignal): AsyncIterable<NodeTraffic>;
}

export interface LogSelector {
  readonly serviceIds: readonly string[];
  readonly taskIds: readonly string[];
}

export interface ServiceLogOptions extends Omit<LogOptions, "until"> {
  /** Whether to add the logs that `weft.logs.keep` has kept. The docker command fails on a task that it cannot inspect. */
  readonly removedTasks?: boolean;
}

export interface ServiceLogLine extends LogLine {
  readonly serviceId: string;
  readonly nodeId: string;
  readonly taskId: string;
}

export interface NodeTraffic {
  readonly nodeId: string;
  /** The rates, without owners that have no traffic. */
  readonly rows: readonly TrafficRow[];
}
