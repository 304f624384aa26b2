import type { ClusterStore } from "../../core/cluster-store/mod.ts";
import type { MissingFiles } from "../../core/engine/mod.ts";
import type { Gossip } from "../../core/gossip/mod.ts";
import type { NetworkInspector } from "../../core/network/mod.ts";
import type { Instant } from "../../lib/base/clock.ts";
import type { DoctorCalls } from "../../lib/wire/gen/node_doctor_pb.ts";
import type { NodeHandlers } from "../../swarm/shared/mod.ts";
import { readInventory } from "../backups/swarm/mod.ts";
import { readNodePaths } from "./host/blocked-paths.ts";
import type { Cause, HostCheck } from "./host/check.ts";
import { hostChecks } from "./host/checks.ts";
import { clusterStoreCheck } from "./host/cluster-store.ts";
import { hasLostPackets } from "./host/full-tables.ts";
import { areGossipPortsClosed, isWithoutGossip } from "./host/gossip-port.ts";
import { listenersCheck, readMissedListeners } from "./host/listeners.ts";
import { LoadReader } from "./host/load.ts";
import { missingFilesCheck } from "./host/missing-files.ts";
import { doublesIn } from "./host/networks.ts";
import { operatorProgramsCheck, readOperatorPrograms } from "./host/operator-programs.ts";
import { peerCheck } from "./host/peers.ts";
import { probeHost } from "./host/probes.ts";
import { nodeReadings, type ReadOptions, readHost } from "./host/read.ts";
import type { HostReadings, Samples } from "./host/readings.ts";
import { readRuleFiles, savedRulesCheck } from "./host/saved-rules.ts";
import { leaderless } from "./host/swarm.ts";
import { tunnelPathCheck } from "./host/tunnel-paths.ts";
import { isLost } from "./host/underlay.ts";
import { diagnoseLinks } from "./links/diagnose.ts";
import { type LinkSources, readLinkHosts } from "./links/examine.ts";
import { gaugesOf, type LinkGauges } from "./links/gauges.ts";
import { LinkMeter, type LinkMeterOptions } from "./links/meter.ts";
import { type LinksReport, maxHosts } from "./links/model.ts";
import { surveyOfLinks } from "./links/survey.ts";
import {
  bySeverity,
  type Check,
  type DoctorReport,
  type ExaminedNode,
  type Finding,
  type PathReport,
  type ServiceReport,
} from "./model.ts";
import { examineNodes, type SwarmRequest } from "./nodes/examine.ts";
import { linksCheck, linksCheckName, readLinkView } from "./nodes/link-view.ts";
import { mergeFindings } from "./nodes/merge.ts";
import { readNodeFindings } from "./nodes/read.ts";
import { type ExamineOptions, examinePath, type PathRequest } from "./path/examine.ts";
import { PathHandlers, type PathHandlersOptions } from "./path/path-handlers.ts";
import { checkProduction } from "./production.ts";
import { examineService, type ServiceRequest } from "./service/examine.ts";
import { type Survey, surveyOfHosts, surveyOfSwarm } from "./survey.ts";
import type { SwarmSources } from "./swarm/check.ts";
import { examineSwarm, type SwarmOutcome, swarmChecks } from "./swarm/checks.ts";
import { readSwarmObjects } from "./swarm/workloads.ts";

/** The time between two checks. A counter that grows meanwhile shows a current problem. */
const sampleIntervalMs = 1000;
/**
 * For callers that look regularly, the chains of other firewalls are only read again after this time, because that is
 * costly. Notifications look once a minute, and must see a change at their next look.
 */
const firewallAgeMs = { metrics: 300_000, notifications: 50_000 } as const;
/** For callers that look regularly, the costly checks of the swarm are only made again after this time. */
const costlyAgeMs = 60_000;
/** Limits the checks of files, so that the other findings are reported even if containerd or a share hangs. */
const filesTimeoutMs = 10_000;

/** The result of a regular look: what is wrong, how full the kernel's tables are, and how busy the host is. */
export interface HostSummary extends Pick<HostReadings, "connections" | "neighbours" | "load"> {
  readonly findings: readonly Finding[];
}

export interface Doctor extends AsyncDisposable {
  /** @param only the names of the checks to make; empty: all. */
  examineHost(only: readonly string[], signal: AbortSignal): Promise<DoctorReport>;
  /** On a manager: the same for all nodes and the links between them. Elsewhere it is `examineHost`. */
  examineSwarm(request: SwarmRequest, signal: AbortSignal): Promise<DoctorReport>;
  /** @throws {EngineError} `not-found`, or `unavailable` unless this host is a manager with a leader. */
  examineService(request: ServiceRequest, signal: AbortSignal): Promise<ServiceReport>;
  /** Checks what it can of the production checklist. */
  examineProduction(signal: AbortSignal): Promise<DoctorReport>;
  /**
   * Finds out why one container does not reach another.
   * @throws {EngineError} `not-found`
   */
  examinePath(request: PathRequest, signal: AbortSignal): Promise<PathReport>;
  /** Measures the links between all hosts on a manager, and this host's own with a cluster store. */
  examineLinks(signal: AbortSignal): Promise<LinksReport>;
  /** This host's links as they are known. It sends no probes. */
  linkGauges(): readonly LinkGauges[];
  /** This node's side of managers' calls. */
  readonly handlers: NodeHandlers<typeof DoctorCalls>;
  /**
   * The same as `examineHost` for callers that look regularly. It does not wait, because it compares with the previous
   * call, and it sends no test packets.
   */
  glance(signal: AbortSignal): Promise<HostSummary>;
  /** On a manager: the swarm's problems that its records show. */
  surveyRecords(signal: AbortSignal): Promise<Survey>;
  /** On a manager: the problems that show when the nodes are compared. It calls them. */
  surveyComparisons(signal: AbortSignal): Promise<Survey>;
  /** On a manager: the other problems of the swarm. It calls the nodes with proxies. */
  surveyRoutes(signal: AbortSignal): Promise<Survey>;
  /** On a manager: the problems of each node's host. It calls the nodes. */
  surveyNodes(signal: AbortSignal): Promise<Survey>;
  /** On a manager: the faults of links that no host reports by itself. It calls the nodes. */
  surveyLinks(signal: AbortSignal): Promise<Survey>;
  /** Has one problem while this host is a manager without a leader. */
  surveyQuorum(): Promise<Survey>;
}

type Results = Pick<DoctorReport, "findings" | "checks" | "nodes">;

type Shared = "containers" | "examiner" | "gossip" | "kernel" | "networks";

export interface DoctorOptions
  extends Omit<ReadOptions, Shared | "load">,
    Omit<PathHandlersOptions, Shared | "swarm" | "findings" | "links"> {
  readonly kernel: ReadOptions["kernel"] & LinkMeterOptions["kernel"];
  readonly examiner: NetworkInspector;
  /** Set if this host shares its networks by a cluster store. */
  readonly clusterStore: Pick<ClusterStore, "networks" | "failure"> | undefined;
  readonly gossip: () => Gossip | undefined;
  readonly missingFiles: (signal: AbortSignal) => Promise<MissingFiles>;
  readonly containers: PathHandlersOptions["containers"];
  readonly networks: ReadOptions["networks"] & PathHandlersOptions["networks"] & SwarmSources["networks"];
  readonly swarm: ReadOptions["swarm"] & SwarmSources["swarm"];
  readonly policy: ExamineOptions["policy"];
  /** The longest write of the store in the last minute. */
  readonly slowestWriteMs: () => number;
}

export function openDoctor(options: DoctorOptions): Doctor {
  const { clock, swarm, clusterStore } = options;
  const hasClusterStore = clusterStore !== undefined;
  const dataPath = () => clusterStore?.networks.dataPath ?? options.dataPath();
  const links = new LinkMeter({ ...options, dataPath, hasClusterStore });
  links.start();
  const linkSources: LinkSources = { ...options, hasClusterStore, meter: links };
  const handlers = new PathHandlers({
    ...options,
    dataPath,
    links,
    findings: async ({ isThorough, checks }, signal) => {
      if (isThorough) return (await examineOwn(checks, signal)).findings;
      return diagnoseHost(await glanceAtHost(firewallAgeMs.notifications, signal)).findings;
    },
  });
  const load = new LoadReader(clock, options.slowestWriteMs);
  load.start();
  const sources = { ...options, load };
  const reportSince = (startedMs: Instant, results: Results): DoctorReport => ({
    node: options.node,
    time: clock.wall().toISOString(),
    tookMs: Math.round(clock.now() - startedMs),
    ...results,
  });
  let last: HostReadings | undefined;
  let firewallReadAt: Instant | undefined;
  const glanceAtHost = async (maxAgeMs: number, signal: AbortSignal): Promise<Samples> => {
    const isFresh = firewallReadAt !== undefined && clock.now() - firewallReadAt < maxAgeMs;
    if (!isFresh) firewallReadAt = clock.now();
    const now = await readHost(sources, signal, isFresh && last !== undefined ? last : {});
    const before = last ?? now;
    last = now;
    return [before, now];
  };
  const { costly = [], cheap = [] } = Object.groupBy(swarmChecks, ({ isCostly }) => (isCostly ? "costly" : "cheap"));
  const { ofNodes = [], ofRoutes = [] } = Object.groupBy(costly, (check) =>
    check.callsAllNodes ? "ofNodes" : "ofRoutes",
  );
  let lastCostly: { readonly at: Instant; readonly outcomes: readonly SwarmOutcome[] } | undefined;
  const glanceAtSwarm = async (signal: AbortSignal): Promise<readonly SwarmOutcome[]> => {
    if (lastCostly === undefined || clock.now() - lastCostly.at >= costlyAgeMs) {
      lastCostly = { at: clock.now(), outcomes: await examineSwarm(costly, options, signal) };
    }
    return [...(await examineSwarm(cheap, options, signal)), ...lastCostly.outcomes];
  };
  /** @param asksNodes whether a manager adds what the regular probes of other nodes have found. */
  const examineOwn = async (
    only: readonly string[],
    signal: AbortSignal,
    { asksNodes = false } = {},
  ): Promise<Results> => {
    const isWanted = wantedBy(only);
    const isTrying = hostChecks.some((check) => check.isTrying && isWanted(check));
    const limited = AbortSignal.any([signal, clock.timeout(filesTimeoutMs)]);
    const [first, tries, missedListeners, missingFiles, peers, nodePaths, operatorPrograms, ruleFiles] =
      await Promise.all([
        readHost(sources, signal),
        isTrying ? probeHost({ ...options, measureLinks: () => links.probe() }, signal) : undefined,
        isWanted(listenersCheck) ? readMissedListeners(options, limited) : undefined,
        isWanted(missingFilesCheck) ? options.missingFiles(limited) : undefined,
        isWanted(peerCheck) ? options.edge.peers.list(signal) : undefined,
        asksNodes && isWanted(tunnelPathCheck) ? readNodePaths(swarm, signal) : undefined,
        isWanted(operatorProgramsCheck) ? readOperatorPrograms(swarm, limited) : undefined,
        isWanted(savedRulesCheck) ? readRuleFiles(limited) : undefined,
      ]);
    const isOver = !needsSecondSample(first);
    const [isGossipPortClosed] = await Promise.all([
      isWithoutGossip(first) && areGossipPortsClosed(first.swarm.managers, signal),
      isOver || clock.sleep(sampleIntervalMs, signal),
    ]);
    const second = isOver ? first : await readHost(sources, signal);
    const requested = { tries, missedListeners, missingFiles, peers, nodePaths, operatorPrograms, ruleFiles };
    return diagnoseHost([first, { ...second, ...requested, isGossipPortClosed }], only);
  };
  const examineRecords = async (only: readonly string[], signal: AbortSignal): Promise<Results> => {
    return resultsOfSwarm(await examineSwarm(swarmChecks.filter(wantedBy(only)), options, signal), options.node);
  };
  /** A host of a cluster store has no manager that would judge its links. */
  const examineStoreLinks = async (only: readonly string[], signal: AbortSignal): Promise<Results> => {
    if (!hasClusterStore || !wantedBy(only)({ name: linksCheckName })) return { findings: [], checks: [] };
    const view = await readLinkView(linkSources, "measure", signal);
    return { findings: mergeFindings([], view.links), checks: [linksCheck(view)] };
  };
  const examineHost = async (only: readonly string[], signal: AbortSignal): Promise<DoctorReport> => {
    const startedMs = clock.now();
    const [own, ofLinks] = await Promise.all([
      examineOwn(only, signal, { asksNodes: true }),
      examineStoreLinks(only, signal),
    ]);
    return reportSince(startedMs, combine([own, ofLinks, await examineRecords(only, signal)]));
  };
  return {
    examineLinks: async (signal) => diagnoseLinks(await readLinkHosts(linkSources, "measure", signal), clock.wall()),
    linkGauges: () => gaugesOf(links.figures()),
    surveyLinks: async (signal) => {
      const canRead = swarm.info().controlAvailable && (await swarm.nodes()).length <= maxHosts;
      return surveyOfLinks(canRead ? await readLinkHosts(linkSources, "read", signal) : [], clock.wall());
    },
    examinePath: (request, signal) => examinePath(request, { ...options, handlers, linkSources }, signal),
    examineService: (request, signal) => examineService(request, { ...options, handlers, linkSources }, signal),
    handlers,
    surveyRecords: async (signal) => surveyOfSwarm(await examineSwarm(cheap, options, signal)),
    surveyComparisons: async (signal) => surveyOfSwarm(await examineSwarm(ofNodes, options, signal)),
    surveyRoutes: async (signal) => surveyOfSwarm(await examineSwarm(ofRoutes, options, signal)),
    surveyNodes: async (signal) => {
      const nodes = swarm.info().controlAvailable ? await swarm.nodes() : [];
      return surveyOfHosts(await readNodeFindings(swarm, { nodes, isThorough: false }, signal));
    },
    surveyQuorum: async () => {
      const { nodeId, isLeaderless } = swarm.info();
      const findings = isLeaderless ? [leaderless({ nodes: (await swarm.nodes()).map(nodeReadings), silent: [] })] : [];
      return surveyOfHosts([{ id: nodeId, name: options.node, findings }]);
    },
    [Symbol.asyncDispose]: async () => {
      load[Symbol.dispose]();
      await links[Symbol.asyncDispose]();
      await handlers[Symbol.asyncDispose]();
    },
    glance: async (signal) => {
      const [samples, outcomes] = await Promise.all([
        glanceAtHost(firewallAgeMs.metrics, signal),
        glanceAtSwarm(signal),
      ]);
      const { findings } = diagnoseHost(samples, [], outcomes);
      const [, now] = samples;
      return { findings, connections: now.connections, neighbours: now.neighbours, load: now.load };
    },
    examineHost,
    examineSwarm: async (request, signal) => {
      const { only } = request;
      const { controlAvailable, isLeaderless } = swarm.info();
      if (!controlAvailable) return await examineHost(only, signal);
      if (isLeaderless) {
        const nodes = (await swarm.nodes()).map(({ id, description }): ExaminedNode => {
          const name = description?.hostname || id;
          if (id === swarm.info().nodeId) return { name, state: "examined", detail: "" };
          return { name, state: "silent", detail: "the swarm has no leader" };
        });
        return { ...(await examineHost(only, signal)), nodes };
      }

      const startedMs = clock.now();
      const [ofNodes, ofRecords] = await Promise.all([
        examineNodes({ ...request, examineOwn: () => examineOwn(only, signal) }, { swarm, linkSources }, signal),
        examineRecords(only, signal),
      ]);
      return reportSince(startedMs, { ...combine([ofNodes, ofRecords]), nodes: ofNodes.nodes });
    },
    examineProduction: async (signal) => {
      const startedMs = clock.now();
      const { controlAvailable, isLeaderless } = swarm.info();
      const objects =
        controlAvailable && !isLeaderless
          ? {
              ...(await readSwarmObjects(swarm)),
              ...(await readInventory(swarm, signal)),
              backupMode: (await swarm.control().backups())?.settings.mode,
            }
          : undefined;
      const addresses = options.kernel
        .links("host")
        .filter(({ isOurs }) => !isOurs)
        .flatMap((link) => link.addresses.map(({ address }) => ({ link: link.name, address })));
      const network = { ...(await readHost(sources, signal)), addresses };
      const facts = { node: options.node, containers: options.containers.list(), network, swarm: objects };
      return reportSince(startedMs, checkProduction(facts));
    },
  };
}

/**
 * Whether a second check is needed: a counter of dropped packets may be growing, or a problem may be over in a moment.
 */
function needsSecondSample(now: Samples[0]): boolean {
  const { counters, encryption, bypassedPackets = 0n, misroutedPackets = 0n } = now;
  if (bypassedPackets + misroutedPackets > 0n) return true;
  const stopped = encryption.networks.some(({ stoppedOut, stoppedIn }) => stoppedOut + stoppedIn > 0n);
  if (now.underlay?.peers.some(isLost) === true || isWithoutGossip(now)) return true;
  if (now.tables?.some(hasLostPackets) === true) return true;
  return stopped || counters.reversePath + counters.backlog > 0 || doublesIn(now).length > 0;
}

function wantedBy(only: readonly string[]): (check: { readonly name: string }) => boolean {
  return ({ name }) => only.length === 0 || only.includes(name);
}

/** Makes all checks of the host, or those in `only`, adds the outcomes for the swarm, and sorts the findings by severity. Pure. */
export function diagnoseHost(
  samples: Samples,
  only: readonly string[] = [],
  ofSwarm: readonly SwarmOutcome[] = [],
): Results {
  const [, now] = samples;
  const checks = now.clusterStore === undefined ? hostChecks : [...hostChecks, clusterStoreCheck];
  const ofHost = checks
    .filter(wantedBy(only))
    .map(({ name, seen, find }) => resultOf({ name, node: now.node }, find(samples, only.length > 0), seen(now)));
  return combine([...ofHost, resultsOfSwarm(ofSwarm, now.node)]);
}

function resultsOfSwarm(outcomes: readonly SwarmOutcome[], node: string): Results {
  return combine(
    outcomes.map(({ name, result }) => {
      if ("untested" in result) return resultOf({ name, node }, [], result);
      const causes = result.causes.map(({ subject: _, ...cause }) => cause);
      return resultOf({ name, node }, causes, result.seen);
    }),
  );
}

function resultOf(
  { name, node }: { readonly name: string; readonly node: string },
  causes: readonly Cause[],
  detail: ReturnType<HostCheck["seen"]>,
): Results {
  const check: Check =
    typeof detail === "string"
      ? { name, outcome: causes.length > 0 ? "problem" : "ok", detail }
      : { name, outcome: "untested", detail: detail.untested };
  return { findings: causes.map((cause) => ({ ...cause, node })), checks: [check] };
}

function combine(all: readonly Results[]): Results {
  return {
    findings: all.flatMap(({ findings }) => findings).sort(bySeverity),
    checks: all.flatMap(({ checks }) => checks),
  };
}
