// Chooses the checks for a report on this host or on its swarm, and puts their results together.

import type { Instant } from "../../lib/base/clock.ts";
import { nameOfNode } from "../../swarm/shared/mod.ts";
import { hostChecks } from "./host/checks.ts";
import { clusterStoreCheck } from "./host/cluster-store.ts";
import type { HostReadings } from "./host/readings.ts";
import type { HostSampler } from "./host/sampler.ts";
import type { LinkSources } from "./links/examine.ts";
import type { DoctorReport, ExaminedNode, Finding } from "./model.ts";
import { examineNodes, type HostRequest, type SwarmRequest } from "./nodes/examine.ts";
import { linksCheck, linksCheckName, readLinkView } from "./nodes/link-view.ts";
import { mergeFindings } from "./nodes/merge.ts";
import { combine, diagnoseHost, type Results, resultsOfSwarm, wantedBy } from "./results.ts";
import type { SwarmSources } from "./swarm/check.ts";
import { examineSwarm, type SwarmOutcome, swarmChecks } from "./swarm/checks.ts";

interface Sources extends SwarmSources {
  readonly sampler: HostSampler;
  readonly linkSources: LinkSources;
}

/** The result of a regular look: what is wrong, how full the kernel's tables are, and how busy the host is. */
export interface HostSummary extends Pick<HostReadings, "connections" | "neighbours" | "load"> {
  readonly findings: readonly Finding[];
}

/** For callers that look regularly, the costly checks of the swarm are only made again after this time. */
const costlyAgeMs = 60_000;

/** In all methods, `only` has the names of the checks to make. Empty means all. */
export class Examiner {
  readonly #sources: Sources;
  #lastCostly: { readonly at: Instant; readonly outcomes: readonly SwarmOutcome[] } | undefined;

  constructor(sources: Sources) {
    this.#sources = sources;
  }

  /** Adds the host's name and the times to the results. */
  async report(examine: () => Promise<Results>): Promise<DoctorReport> {
    const { clock, node } = this.#sources;
    const startedMs = clock.now();
    const results = await examine();
    return { node, time: clock.wall().toISOString(), tookMs: Math.round(clock.now() - startedMs), ...results };
  }

  /** This host, and on a manager the swarm's records. */
  async examineHost(request: HostRequest, signal: AbortSignal): Promise<Results> {
    const { only } = request;
    const parts = await Promise.all([
      this.#examineOwn({ only, asksNodes: true }, signal),
      this.#examineStoreLinks(only, signal),
      this.examineRecords(request, signal),
    ]);
    return combine(parts);
  }

  /** This host's part of a manager's report on all nodes. */
  async examineAsNode(only: readonly string[], signal: AbortSignal): Promise<Results> {
    return await this.#examineOwn({ only, asksNodes: false }, signal);
  }

  /** Reading the host can take over a second, so it is left out if only checks of the swarm are wanted. */
  async #examineOwn(
    { only, asksNodes }: { readonly only: readonly string[]; readonly asksNodes: boolean },
    signal: AbortSignal,
  ): Promise<Results> {
    const isWanted = wantedBy(only);
    if (![...hostChecks, clusterStoreCheck].some(isWanted)) return combine([]);
    return diagnoseHost(await this.#sources.sampler.thoroughly({ isWanted, asksNodes }, signal), only);
  }

  async examineSwarm(request: SwarmRequest, signal: AbortSignal): Promise<Results> {
    const { only } = request;
    const { controlAvailable, isLeaderless } = this.#sources.swarm.info();
    if (!controlAvailable) return await this.examineHost(request, signal);
    if (isLeaderless) {
      const nodes = await this.#nodesWithoutLeader();
      return { ...(await this.examineHost(request, signal)), nodes };
    }

    const [ofNodes, ofRecords] = await Promise.all([
      examineNodes({ ...request, examineOwn: () => this.examineAsNode(only, signal) }, this.#sources, signal),
      this.examineRecords(request, signal),
    ]);
    return { ...combine([ofNodes, ofRecords]), nodes: ofNodes.nodes };
  }

  async glance(signal: AbortSignal): Promise<HostSummary> {
    const [samples, outcomes] = await Promise.all([
      this.#sources.sampler.sinceLastCall("metrics", signal),
      this.#glanceAtSwarm(signal),
    ]);
    const { findings } = diagnoseHost(samples, [], outcomes);
    const [, { connections, neighbours, load }] = samples;
    return { findings, connections, neighbours, load };
  }

  async #glanceAtSwarm(signal: AbortSignal): Promise<readonly SwarmOutcome[]> {
    const { clock } = this.#sources;
    const { costly = [], cheap = [] } = Object.groupBy(swarmChecks, ({ isCostly }) => (isCostly ? "costly" : "cheap"));
    if (this.#lastCostly === undefined || clock.now() - this.#lastCostly.at >= costlyAgeMs) {
      this.#lastCostly = { at: clock.now(), outcomes: await examineSwarm(costly, this.#sources, signal) };
    }
    return [...(await examineSwarm(cheap, this.#sources, signal)), ...this.#lastCostly.outcomes];
  }

  /** The one source of what all reports say about services, routes, lookups and calls. */
  async examineRecords({ only, measures }: HostRequest, signal: AbortSignal): Promise<Results> {
    const outcomes = await examineSwarm(swarmChecks.filter(wantedBy(only)), { ...this.#sources, measures }, signal);
    return resultsOfSwarm(outcomes, this.#sources.node);
  }

  /** A host of a cluster store has no manager that would check its links. */
  async #examineStoreLinks(only: readonly string[], signal: AbortSignal): Promise<Results> {
    const { linkSources } = this.#sources;
    if (!linkSources.hasClusterStore || !wantedBy(only)({ name: linksCheckName })) return { findings: [], checks: [] };

    const view = await readLinkView(linkSources, "measure", signal);
    return { findings: mergeFindings([], view.links), checks: [linksCheck(view)] };
  }

  async #nodesWithoutLeader(): Promise<readonly ExaminedNode[]> {
    const { swarm } = this.#sources;
    return (await swarm.nodes()).map((node) => {
      const name = nameOfNode(node);
      if (node.id === swarm.info().nodeId) return { name, state: "examined", detail: "" };
      return { name, state: "silent", detail: "the swarm has no leader" };
    });
  }
}
