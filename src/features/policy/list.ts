// Lists what is protected, for `weft policy ls` and the dashboard.

import { setImmediate as nextTurn } from "node:timers/promises";
import {
  effectivePolicy,
  formatRules,
  type Participant,
  type Protection,
  protectionOf,
  type Side,
  sides,
} from "../../core/network/mod.ts";
import { EngineError } from "../../lib/base/errors.ts";
import { nearestName } from "../../lib/base/nearest-name.ts";
import { describeMissingNodes } from "../../lib/problems/mod.ts";
import { unknownGatewayWarnings } from "../edge/mod.ts";
import { groupOf, isProxyService } from "../http-routing/mod.ts";
import type { Flow, Flows, FlowsReport } from "./flow-log/mod.ts";
import { networkOwner } from "./mistakes.ts";
import { plainContainersOf } from "./node-handlers.ts";
import { listOnNodes, type RemoteParticipant } from "./nodes.ts";
import { loadMistakeFinder } from "./warnings.ts";
import { listServices, type ServiceParticipant, type WorkloadSources } from "./workloads.ts";

/** A service, or the containers of a compose service that have the same rules, or one container. */
export interface PolicyEntry {
  readonly kind: "service" | "container";
  readonly name: string;
  readonly stack?: string;
  /** Only set for containers of other nodes. */
  readonly node?: string;
  readonly state: Protection;
  readonly rules: readonly ListedRules[];
  /** The flows from or to it that were refused, or would be during its audit. The newest come first. */
  readonly refusals: readonly Flow[];
  /** The connections of all such flows, also of those that `refusals` has no space for. */
  readonly refusedConnections: number;
  readonly warnings: readonly string[];
}

export interface ListedRules {
  readonly side: Side;
  readonly list: string;
  /** Empty for its own label. Otherwise `default`, or the network on which the list holds. */
  readonly note: string;
}

export interface PolicyList extends Pick<FlowsReport, "missingNodes"> {
  readonly entries: readonly PolicyEntry[];
  readonly warnings: readonly string[];
}

export interface ListFilter {
  /** An entry or its stack; empty for all. */
  readonly name: string;
  /** The time from which refusals count. */
  readonly sinceMs: number;
}

type Listed = Participant & Partial<Pick<ServiceParticipant, "service"> & Pick<RemoteParticipant, "node">>;

const maxRefusals = 5;

/** Lists this host's containers, and on a manager also the swarm's services and the other nodes' containers. */
export async function listPolicy(
  sources: WorkloadSources & { readonly flows: Pick<Flows, "query"> },
  { name, sinceMs }: ListFilter,
  signal: AbortSignal,
): Promise<PolicyList> {
  const { swarm, host, flows } = sources;
  const isManager = swarm.info().controlAvailable;
  const services = (await listServices(sources)).filter(({ service }) => !isProxyService(service));
  const [remote, report] = await Promise.all([
    listOnNodes(sources, signal),
    flows.query({ name: "", sinceMs, onlyRefused: true }, signal),
  ]);
  const missingNodes = [
    ...new Map([...remote.missingNodes, ...report.missingNodes].map((one) => [one.node, one])).values(),
  ];
  const containers: readonly Listed[] = [...plainContainersOf(host), ...remote.containers];
  const keyOf = ({ identity, labels, node }: Listed) => JSON.stringify([nameOf(identity), labels, node]);
  const all: readonly Listed[] = [...services, ...new Map(containers.map((one) => [keyOf(one), one])).values()];
  const namesOf = ({ identity }: Participant) => [nameOf(identity), identity.name, groupOf(identity)];
  const chosen = all.filter((one) => name === "" || namesOf(one).includes(name));
  if (name !== "" && chosen.length === 0) {
    const meant = nearestName(name, all.flatMap(namesOf));
    const advice = meant === undefined ? "" : `: did you mean ${meant}?`;
    const text = `this host knows no stack, service or running container ${name}${advice}`;
    throw new EngineError("not-found", [text, ...describeMissingNodes(missingNodes)].join("; "));
  }
  const refusals = byWorkload(report.flows.toReversed());
  const findMistakes = await loadMistakeFinder(
    sources,
    remote.containers.map(({ identity }) => ({ identity, aliases: [] })),
  );
  const entries: PolicyEntry[] = [];
  for (const one of chosen) {
    const { identity, labels } = one;
    const [own, state] = [nameOf(identity), protectionOf(one)];
    const refused = (refusals.get(own) ?? []).filter(
      ({ verdict }) => verdict === "refused" || (verdict === "audited" && state === "audited"),
    );
    const mistakes = findMistakes({ ...identity, name: own }, labels).map(({ text }) => text);
    entries.push({
      kind: identity.kind,
      name: own,
      ...(identity.stack !== undefined && { stack: identity.stack }),
      ...(one.node !== undefined && { node: one.node }),
      state,
      rules: rulesOf(one).filter(({ note }) => note !== "default" || isPublishedService(one)),
      refusals: refused.slice(0, maxRefusals),
      refusedConnections: Math.round(refused.reduce((sum, { connections }) => sum + connections, 0)),
      warnings: [
        ...mistakes,
        ...(one.service === undefined ? [] : unknownGatewayWarnings(one.service, sources.swarm.control().view())),
      ],
    });
    // The search for similar names must not hold up other requests.
    if (mistakes.length > 0) await nextTurn(undefined, { signal });
  }
  const networks = new Map(chosen.flatMap((one) => one.networks).map((network) => [network.id, network]));
  const hasStore = (await sources.networks.list()).some(({ scope }) => scope === "global");
  const warnings = [
    ...(hasStore ? ["with a cluster store, each host lists only its own containers"] : []),
    ...(isManager || swarm.info().nodeId === ""
      ? []
      : ["only managers list services, and the containers of other nodes"]),
    ...[...networks.values()].flatMap((one) => findMistakes(networkOwner(one), one.labels)).map(({ text }) => text),
  ];
  entries.sort((a, b) => compare(a.name, b.name) || compare(a.node ?? "", b.node ?? ""));
  return { entries, warnings, missingNodes };
}

const { compare } = new Intl.Collator("en", { numeric: true });

function nameOf({ name, stack, service }: Flow["from"]): string {
  return stack === undefined || service === undefined ? name : `${stack}_${service}`;
}

function byWorkload(flows: readonly Flow[]): ReadonlyMap<string, readonly Flow[]> {
  const groups = new Map<string, Flow[]>();
  for (const flow of flows) {
    const ends = [flow.from, flow.to].filter(({ kind }) => kind === "service" || kind === "container");
    for (const name of new Set(ends.map(nameOf))) groups.getOrInsertComputed(name, () => []).push(flow);
  }
  return groups;
}

/** The default for clients admits the internet, which would alarm the owner of a database without a published port. */
function isPublishedService({ service }: Listed): boolean {
  return (service?.spec?.endpoint?.ports.length ?? 0) > 0;
}

function rulesOf(workload: Participant): readonly ListedRules[] {
  const { identity, networks } = workload;
  const policy = effectivePolicy(workload, networks, undefined);
  const isClosedOn = (network: Participant["networks"][number]) => {
    const there = effectivePolicy(workload, networks, network);
    return there?.mode === "enforce" && there.from.length > 0;
  };
  const open = networks.some(isClosedOn) ? networks.filter((network) => !isClosedOn(network)) : [];
  return sides.flatMap((side) => [
    ...(policy?.[side] ?? []).map(({ owner, rules, isDefault }) => ({
      side,
      list: formatRules(rules),
      note: isDefault ? "default" : owner === identity.name ? "" : owner,
    })),
    ...(side === "from" ? open : []).map(({ name }) => ({ side, list: "any", note: `network ${name}` })),
  ]);
}
