import type { Clock } from "../../../lib/base/clock.ts";
import { FlowCalls } from "../../../lib/wire/gen/node_flows_pb.ts";
import {
  checkCallable,
  coverageOf,
  failureText,
  nameOfNode,
  type Question,
  type Swarm,
} from "../../../swarm/shared/mod.ts";
import { combineSides } from "./combine-sides.ts";
import { FlowTable } from "./flow-table.ts";
import type { FlowQuery, FoundFlows } from "./host-flows.ts";
import type { Cursor } from "./live-feed.ts";
import type { AuditReport, FlowFilter, FlowsReport } from "./model.ts";
import { type FlowSource, remoteFlows } from "./node-flows.ts";

/** The flows of all nodes on a manager, and those of this host elsewhere. */
export interface Flows {
  /** The newest come last. */
  query(filter: FlowFilter, signal: AbortSignal): Promise<FlowsReport>;
  /** Includes the flows that the kernel has not reported yet. */
  audit(filter: FlowFilter, signal: AbortSignal): Promise<AuditReport>;
  /**
   * Publishes new flows, with a row for each side that has evaluated, until the signal aborts. The first report has no flows, and means that all nodes listen. A
   * node is reported as missing once for each outage. While `publish` is pending, the nodes hold their flows back.
   */
  follow(filter: FlowFilter, publish: (report: FlowsReport) => Promise<void>, signal: AbortSignal): Promise<void>;
}

export interface SwarmFlowsOptions {
  readonly host: FlowSource;
  readonly swarm: Pick<Swarm, "info" | "nodes" | "nodeClient" | "askNodes">;
  readonly clock: Clock;
}

const ownName = "this host";
const maxReportRows = 20_000;
/** How soon a follower notices new nodes, and tries again those that have failed. */
const retryMs = 3000;
/** Limits the memory that a query takes on the manager. */
const maxParallelQueries = 16;

interface FlowNode {
  readonly id: string;
  readonly name: string;
  readonly read: FlowSource["read"];
}

export class SwarmFlows implements Flows {
  readonly #options: SwarmFlowsOptions;

  constructor(options: SwarmFlowsOptions) {
    this.#options = options;
  }

  async query(filter: FlowFilter, signal: AbortSignal): Promise<FlowsReport> {
    const { flows, missingNodes } = await this.#queryNodes({ filter, withCurrent: false }, signal);
    return { flows: combineSides(flows).toSorted((a, b) => a.lastSeenMs - b.lastSeenMs), missingNodes };
  }

  audit(filter: FlowFilter, signal: AbortSignal): Promise<AuditReport> {
    return this.#queryNodes({ filter, withCurrent: true }, signal);
  }

  async #queryNodes(request: FlowQuery, signal: AbortSignal): Promise<AuditReport> {
    const { host, swarm } = this.#options;
    const { controlAvailable, nodeId } = swarm.info();
    const [table, current] = [new FlowTable(maxReportRows), new FlowTable(maxReportRows)];
    const add = (found: FoundFlows) => {
      table.add(found.flows);
      current.add(found.current ?? []);
    };

    const others: Question<typeof FlowCalls, void> = {
      service: FlowCalls,
      nodes: ({ id }) => id !== nodeId,
      limit: maxParallelQueries,
      ask: (client, until) => remoteFlows(client).query(request, until).then(add),
    };
    const [ownGaps, replies] = await Promise.all([
      host
        .query(request, signal)
        .then(add)
        .then(
          () => [],
          (error: unknown) => [{ node: ownName, reason: failureText(error) }],
        ),
      controlAvailable ? swarm.askNodes(others, signal) : [],
    ]);
    signal.throwIfAborted();
    const missingNodes = [...ownGaps, ...coverageOf(replies).missingNodes];
    return { flows: table.rows(), current: current.rows(), missingNodes };
  }

  async follow(
    filter: FlowFilter,
    publish: (report: FlowsReport) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> {
    const followers = new Map<string, NodeFollower>();
    const followerOf = ({ id }: FlowNode) =>
      followers.getOrInsertComputed(id, () => new NodeFollower(filter, this.#options.clock));
    const first = await Promise.all((await this.#nodes()).map((node) => followerOf(node).read(node, signal)));
    await publish({ flows: [], missingNodes: first.flatMap(({ missingNodes }) => missingNodes) });
    const stop = new AbortController();
    const until = AbortSignal.any([signal, stop.signal]);
    try {
      for (;;) {
        for (const node of await this.#nodes()) followerOf(node).ensureRunning(node, publish, until);
        await this.#options.clock.sleep(retryMs, signal);
      }
    } finally {
      stop.abort();
    }
  }

  async #nodes(): Promise<readonly FlowNode[]> {
    const { host, swarm } = this.#options;
    const { controlAvailable, nodeId } = swarm.info();
    const others = controlAvailable ? (await swarm.nodes()).filter(({ id }) => id !== nodeId) : [];
    const remote = others.map(
      (node): FlowNode => ({
        id: node.id,
        name: nameOfNode(node),
        read(request, signal) {
          checkCallable(node);
          return remoteFlows(swarm.nodeClient(FlowCalls, node.id)).read(request, signal);
        },
      }),
    );
    return [{ id: "", name: ownName, read: (request, signal) => host.read(request, signal) }, ...remote];
  }
}

/** A node's responses to one follower come at most this often, even if it does not wait as it should. */
const minReadIntervalMs = 500;

/** Reads one node's feed, and keeps the position over outages. */
class NodeFollower {
  readonly #filter: FlowFilter;
  readonly #clock: Clock;
  #cursor: Cursor | undefined;
  #hasFailed = false;
  #isRunning = false;

  constructor(filter: FlowFilter, clock: Clock) {
    this.#filter = filter;
    this.#clock = clock;
  }

  async read(node: FlowNode, signal: AbortSignal): Promise<FlowsReport> {
    try {
      const { flows, next } = await node.read({ filter: this.#filter, cursor: this.#cursor }, signal);
      this.#cursor = next;
      this.#hasFailed = false;
      return { flows, missingNodes: [] };
    } catch (error) {
      signal.throwIfAborted();
      const missingNodes = this.#hasFailed ? [] : [{ node: node.name, reason: failureText(error) }];
      this.#hasFailed = true;
      return { flows: [], missingNodes };
    }
  }

  /** Reads until the node fails. */
  ensureRunning(node: FlowNode, publish: (report: FlowsReport) => Promise<void>, signal: AbortSignal): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    const run = async () => {
      do {
        const report = await this.read(node, signal);
        if (report.flows.length + report.missingNodes.length > 0) await publish(report);
        await this.#clock.sleep(minReadIntervalMs, signal);
      } while (!this.#hasFailed);
      this.#isRunning = false;
    };
    // It only rejects when the reader has gone, which ends `follow` too.
    run().catch(() => {});
  }
}
