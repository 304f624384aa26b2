import type { MissingFiles } from "../../core/engine/mod.ts";
import type { Gossip } from "../../core/gossip/mod.ts";
import type { NetworkInspector, SwarmNetworks } from "../../core/network/mod.ts";
import type { Instant } from "../../lib/base/clock.ts";
import type { DoctorCalls } from "../../lib/wire/gen/node_doctor_pb.ts";
import type { NodeHandlers } from "../../swarm/shared/mod.ts";
import { readInventory } from "../backups/swarm/mod.ts";
import { readNodePaths } from "./host/blocked-paths.ts";
import type { Cause, HostCheck } from "./host/check.ts";
import { hostChecks } from "./host/checks.ts";
import { hasLostPackets } from "./host/full-tables.ts";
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
import type { Check, DoctorReport, Finding, PathReport } from "./model.ts";
import { type ExamineOptions, examinePath, type PathRequest } from "./path/examine.ts";
import { PathHandlers, type PathHandlersOptions } from "./path/path-handlers.ts";
import { checkProduction } from "./production.ts";
import { readNodeFindings, type Survey, surveyOfHosts, surveyOfSwarm } from "./survey.ts";
import type { SwarmSources } from "./swarm/check.ts";
import { examineSwarm, type SwarmOutcome, swarmChecks } from "./swarm/checks.ts";
import { readSwarmObjects } from "./swarm/workloads.ts";

/** The time between two checks. A counter that grows meanwhile shows a current problem. */
const sampleIntervalMs = 1000;
/**
 * For callers that look regularly, the chains of other firewalls are only read again after this time, because that is
 * costly.
 */
const firewallAgeMs = 300_000;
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

type Shared = "containers" | "examiner" | "gossip" | "kernel" | "networks";

export interface DoctorOptions
  extends Omit<ReadOptions, Shared | "load">,
    Omit<PathHandlersOptions, Shared | "swarm" | "findings" | "links"> {
  readonly kernel: ReadOptions["kernel"] & LinkMeterOptions["kernel"];
  readonly examiner: NetworkInspector;
  /** Set if this host shares its networks by a cluster store. */
  readonly storeNetworks: Pick<SwarmNetworks, "dataPath"> | undefined;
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
  const { clock, swarm, storeNetworks } = options;
  const hasClusterStore = storeNetworks !== undefined;
  const dataPath = () => storeNetworks?.dataPath ?? options.dataPath();
  const links = new LinkMeter({ ...options, dataPath, hasClusterStore });
  links.start();
  const linkSources: LinkSources = { ...options, hasClusterStore, meter: links };
  const handlers = new PathHandlers({
    ...options,
    links,
    findings: async (signal) => diagnoseHost(await glanceAtHost(signal)).findings,
  });
  const load = new LoadReader(clock, options.slowestWriteMs);
  load.start();
  const sources = { ...options, load };
  const reportSince = (startedMs: Instant, results: Pick<DoctorReport, "findings" | "checks">): DoctorReport => ({
    node: options.node,
    time: clock.wall().toISOString(),
    tookMs: Math.round(clock.now() - startedMs),
    ...results,
  });
  let last: HostReadings | undefined;
  let firewallReadAt: Instant | undefined;
  const glanceAtHost = async (signal: AbortSignal): Promise<Samples> => {
    const isFresh = firewallReadAt !== undefined && clock.now() - firewallReadAt < firewallAgeMs;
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
  return {
    examineLinks: async (signal) => diagnoseLinks(await readLinkHosts(linkSources, "measure", signal), clock.wall()),
    linkGauges: () => gaugesOf(links.figures()),
    surveyLinks: async (signal) => {
      const canRead = swarm.info().controlAvailable && (await swarm.nodes()).length <= maxHosts;
      return surveyOfLinks(canRead ? await readLinkHosts(linkSources, "read", signal) : [], clock.wall());
    },
    examinePath: (request, signal) => examinePath(request, { ...options, handlers }, signal),
    handlers,
    surveyRecords: async (signal) => surveyOfSwarm(await examineSwarm(cheap, options, signal)),
    surveyComparisons: async (signal) => surveyOfSwarm(await examineSwarm(ofNodes, options, signal)),
    surveyRoutes: async (signal) => surveyOfSwarm(await examineSwarm(ofRoutes, options, signal)),
    surveyNodes: async (signal) => surveyOfHosts(await readNodeFindings(swarm, signal)),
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
      const [samples, outcomes] = await Promise.all([glanceAtHost(signal), glanceAtSwarm(signal)]);
      const { findings } = diagnoseHost(samples, [], outcomes);
      const [, now] = samples;
      return { findings, connections: now.connections, neighbours: now.neighbours, load: now.load };
    },
    examineHost: async (only, signal) => {
      const startedMs = clock.now();
      const isWanted = ({ name }: { readonly name: string }) => only.length === 0 || only.includes(name);
      const isTrying = hostChecks.some((check) => check.isTrying && isWanted(check));
      const limited = AbortSignal.any([signal, clock.timeout(filesTimeoutMs)]);
      const [first, tries, missedListeners, missingFiles, peers, nodePaths, operatorPrograms, ruleFiles] =
        await Promise.all([
          readHost(sources, signal),
          isTrying ? probeHost({ ...options, measureLinks: () => links.probe() }, signal) : undefined,
          isWanted(listenersCheck) ? readMissedListeners(options, limited) : undefined,
          isWanted(missingFilesCheck) ? options.missingFiles(limited) : undefined,
          isWanted(peerCheck) ? options.edge.peers.list(signal) : undefined,
          isWanted(tunnelPathCheck) ? readNodePaths(swarm, signal) : undefined,
          isWanted(operatorProgramsCheck) ? readOperatorPrograms(swarm, limited) : undefined,
          isWanted(savedRulesCheck) ? readRuleFiles(limited) : undefined,
        ]);
      const isOver = !needsSecondSample(first);
      if (!isOver) await clock.sleep(sampleIntervalMs, signal);
      const second = isOver ? first : await readHost(sources, signal);
      const outcomes = await examineSwarm(swarmChecks.filter(isWanted), options, signal);
      const requested = { tries, missedListeners, missingFiles, peers, nodePaths, operatorPrograms, ruleFiles };
      return reportSince(startedMs, diagnoseHost([first, { ...second, ...requested }], only, outcomes));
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
  if (now.underlay?.peers.some(isLost) === true) return true;
  if (now.tables?.some(hasLostPackets) === true) return true;
  return stopped || counters.reversePath + counters.backlog > 0 || doublesIn(now).length > 0;
}

/** Makes all checks of the host, or those in `only`, adds the outcomes for the swarm, and sorts the findings by severity. Pure. */
export function diagnoseHost(
  samples: Samples,
  only: readonly string[] = [],
  ofSwarm: readonly SwarmOutcome[] = [],
): Pick<DoctorReport, "findings" | "checks"> {
  const [, now] = samples;
  const findings: Finding[] = [];
  const checks: Check[] = [];
  const add = (name: string, causes: readonly Cause[], detail: ReturnType<HostCheck["seen"]>) => {
    for (const cause of causes) findings.push({ ...cause, node: now.node });
    if (typeof detail !== "string") checks.push({ name, outcome: "untested", detail: detail.untested });
    else checks.push({ name, outcome: causes.length > 0 ? "problem" : "ok", detail });
  };
  for (const { name, seen, find } of hostChecks) {
    if (only.length === 0 || only.includes(name)) add(name, find(samples, only.length > 0), seen(now));
  }
  for (const { name, result } of ofSwarm) {
    if ("untested" in result) add(name, [], result);
    else
      add(
        name,
        result.causes.map(({ subject: _, ...cause }) => cause),
        result.seen,
      );
  }
  const weight = ({ severity }: Finding) => (severity === "error" ? 0 : 1);
  return { findings: findings.sort((a, b) => weight(a) - weight(b)), checks };
}
