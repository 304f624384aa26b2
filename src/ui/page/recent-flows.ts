import type { Flow } from "../../api/mod.ts";

const retentionMs = 300_000;
/** Beyond this the oldest are forgotten early. */
const maxFlows = 2000;

/** The flow log's records of the last five minutes, added up. */
export class RecentFlows {
  /** In the order of their last report. */
  readonly #flows = new Map<string, { readonly flow: Flow; readonly receivedAtMs: number }>();

  add(flows: readonly Flow[], nowMs: number): void {
    for (const flow of flows) {
      if (flow.verdict === "unknown") continue;
      const key = JSON.stringify([flow.from, flow.to, flow.protocol, flow.port, flow.side, flow.verdict]);
      const connections = flow.connections + (this.#flows.get(key)?.flow.connections ?? 0);
      this.#flows.delete(key);
      this.#flows.set(key, { flow: { ...flow, connections }, receivedAtMs: nowMs });
    }
    this.#expire(nowMs);
  }

  list(nowMs: number): readonly Flow[] {
    this.#expire(nowMs);
    return [...this.#flows.values()].map(({ flow }) => flow);
  }

  #expire(nowMs: number): void {
    for (const [key, { receivedAtMs }] of this.#flows) {
      if (this.#flows.size <= maxFlows && nowMs - receivedAtMs <= retentionMs) return;
      this.#flows.delete(key);
    }
  }
}
