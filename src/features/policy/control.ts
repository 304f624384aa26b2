import { networkInterfaces } from "node:os";
import {
  classOf,
  fullServiceName,
  joinsOf,
  type Mode,
  needsPolicy,
  type Participant,
  parseDisplayName,
  policyLabels,
  type Target,
} from "../../core/network/mod.ts";
import { EngineError } from "../../lib/base/errors.ts";
import { contains, type IpAddress, isLoopback, tryParseIp } from "../../lib/base/ip.ts";
import { describeMissingNodes } from "../../lib/problems/mod.ts";
import type { ServiceChange } from "../../swarm/feature/mod.ts";
import { isProxyService } from "../http-routing/mod.ts";
import { affectsVerdicts } from "./affects-verdicts.ts";
import { type AuditSources, suggestFromAudit } from "./audit.ts";
import { labelNetwork, labelServices, type ModeReport, type NetworkChange, type NetworkReport } from "./changes.ts";
import { type CheckReport, checkConnection, checkFromLan, type End, fromOwnHost } from "./check.ts";
import { entrancesOfContainer, entrancesOfService, isClosedTo } from "./entrances.ts";
import type { Flows } from "./flow-log/mod.ts";
import { type ListFilter, listPolicy, type PolicyList } from "./list.ts";
import { findContainer } from "./node-handlers.ts";
import { confirmOnNodes, findOnNodes, type NodeStatus } from "./nodes.ts";
import type { Suggestion } from "./suggest.ts";
import { type ContainerChange, type ContainerReview, reviewContainer, serviceWarnings } from "./warnings.ts";
import { listServices } from "./workloads.ts";

export interface PolicyControlOptions extends AuditSources {
  readonly flows: Pick<Flows, "query" | "audit">;
}

export interface CheckRequest {
  /** A service, a container, or the address of a client. */
  readonly from: string;
  /** A service, a container, a DNS name or an address. */
  readonly to: string;
  readonly target: Target;
  /** Set if a node connects to the port of another one. */
  readonly isBetweenNodes?: boolean;
}

export interface ModeTarget {
  readonly kind: "stack-or-service" | "network";
  readonly name: string;
}

export class PolicyControl {
  readonly #options: PolicyControlOptions;

  constructor(options: PolicyControlOptions) {
    this.#options = options;
  }

  /** Resolves when all nodes enforce the present rules, or some seconds have passed. Only for managers. */
  status(signal: AbortSignal): Promise<readonly NodeStatus[]> {
    return confirmOnNodes(this.#options, signal);
  }

  /** The same after a service's update; empty if that changes no verdict. */
  async statusAfter({ before, after }: ServiceChange, signal: AbortSignal): Promise<readonly NodeStatus[]> {
    return before !== undefined && affectsVerdicts(this.#options, before, after) ? this.status(signal) : [];
  }

  /** Sends nothing. @throws {EngineError} `not-found` */
  async check({ from, to, target, isBetweenNodes = false }: CheckRequest): Promise<CheckReport> {
    const ends = { from: await this.#end(from, "caller"), to: await this.#end(to, "callee") };
    if (ends.from.kind === "outside" && ends.to.kind === "outside") {
      throw new EngineError("not-found", `neither ${from} nor ${to} is a service or a running container`);
    }
    const proxy = (await listServices(this.#options)).find(
      (one) => one.identity.name === from && isProxyService(one.service),
    );
    // HTTP proxies join the networks of their routes by themselves, so their service lists none.
    if (proxy !== undefined && ends.to.kind === "participant") {
      const networks = ends.to.participant.networks.map((network) => ({ ...network, addresses: [] }));
      ends.from = { kind: "participant", participant: { ...proxy, networks } };
    }
    const report = checkConnection({ ...ends, target }, this.#options.host.exists);
    if (!isBetweenNodes && this.#isFromOwnHost(ends)) {
      const isService = ends.to.kind === "participant" && ends.to.participant.identity.kind === "service";
      return fromOwnHost(report, { hasOtherHosts: isService });
    }
    if (!(await this.#isClosed({ ...ends, target }))) return report;
    const obstacle = `${to} has neither such a published port nor an HTTP route`;
    return (await this.#checkFromLan({ ...ends, target })) ?? { ...report, verdict: "unreachable", obstacle };
  }

  /** Undefined unless the caller has joined one of the callee's networks. */
  async #checkFromLan({ from, to, target }: Record<"from" | "to", End> & { readonly target: Target }) {
    if (from.kind !== "outside" || from.address === undefined || to.kind !== "participant") return undefined;
    const { address } = from;
    const joined = (await this.#options.networks.list()).filter(({ spec }) =>
      joinsOf(spec)?.lan.some((subnet) => contains(subnet, address)),
    );
    const on = to.participant.networks.find(({ id }) => joined.some((network) => network.id === id));
    return on && checkFromLan({ address, callee: to.participant, on, target }, this.#options.host.exists);
  }

  /** A service has its ports on every node, and a container only on its host. */
  #isFromOwnHost({ from, to }: Record<"from" | "to", End>): boolean {
    if (from.kind !== "outside" || from.address === undefined || to.kind !== "participant") return false;
    const { kind, id } = to.participant.identity;
    if (kind === "service") return from.class === "host" || isAddressOfThisHost(from.address);
    return this.#options.containers.list().some((one) => one.id === id) && isAddressOfThisHost(from.address);
  }

  /** False unless the records prove it. A node reaches containers directly, and another node's containers are not known here. */
  async #isClosed({ from, to, target }: Record<"from" | "to", End> & { readonly target: Target }): Promise<boolean> {
    if (from.kind !== "outside" || from.address === undefined || from.class === "host") return false;
    if (to.kind !== "participant") return false;

    const { identity, networks: attached } = to.participant;
    const service = (await listServices(this.#options)).find((one) => one.identity.id === identity.id)?.service;
    const container = this.#options.containers.list().find(({ id }) => id === identity.id);
    const entrances = service ? entrancesOfService(service) : container && entrancesOfContainer(container);

    const networks = (await this.#options.networks.list()).filter(({ id }) => attached.some((one) => one.id === id));
    const isKnown = entrances !== undefined && networks.length === attached.length;
    return isKnown && isClosedTo({ client: from.address, target }, { entrances, networks });
  }

  async setMode(target: ModeTarget, mode: Mode, signal: AbortSignal): Promise<ModeReport> {
    const members =
      target.kind === "network"
        ? await this.#servicesOn(target.name)
        : await this.#members(target.name, ". For a network, add --network");
    const labels = { [policyLabels.mode]: mode };
    return labelServices(
      this.#options,
      members.map(({ identity }) => ({ identity, labels })),
      signal,
    );
  }

  /** @throws {EngineError} `conflict` if the flows of a member are not recorded. */
  async suggest(name: string, sinceMs: number, signal: AbortSignal): Promise<Suggestion> {
    const all = await this.#members(name);
    const members = all.filter(needsPolicy);
    if (members.length === 0) {
      const how =
        all[0]?.identity.kind === "service"
          ? `run "weft policy audit ${name}"`
          : `set the label ${policyLabels.mode}=audit`;
      throw new EngineError("conflict", `no flows of ${name} are recorded: ${how}, and let it work for a while`);
    }
    const suggestion = await suggestFromAudit(this.#options, { name, members, sinceMs }, signal);
    return { ...suggestion, unwatched: all.filter((one) => !needsPolicy(one)).map(({ identity }) => identity.name) };
  }

  /** Gives services the suggested labels and enforces them. @throws {EngineError} `conflict` if they may lack a rule. */
  async apply({ members, gaps, sinceMs }: Suggestion, signal: AbortSignal): Promise<ModeReport> {
    const reason = sinceMs === undefined ? "no flow has been recorded yet" : gaps[0];
    if (reason !== undefined) {
      throw new EngineError(
        "conflict",
        `cannot apply rules that may be incomplete: ${reason}. Leave out --apply to see them`,
      );
    }
    return labelServices(this.#options, members, signal);
  }

  list(filter: ListFilter, signal: AbortSignal): Promise<PolicyList> {
    return listPolicy(this.#options, filter, signal);
  }

  labelNetwork(change: NetworkChange, signal: AbortSignal): Promise<NetworkReport> {
    return labelNetwork(this.#options, change, signal);
  }

  serviceWarnings(change: ServiceChange): Promise<readonly string[]> {
    return serviceWarnings(this.#options, change);
  }

  reviewContainer(change: ContainerChange): Promise<ContainerReview> {
    return reviewContainer(this.#options, change);
  }

  #services(): Promise<readonly Participant[]> {
    return listServices(this.#options);
  }

  async #servicesOn(term: string): Promise<readonly Participant[]> {
    const { id, spec } = await this.#options.networks.find(term);
    const found = (await this.#services()).filter(({ networks }) => networks.some((network) => network.id === id));
    if (found.length > 0) return found;
    const advice = `For containers, create it with the label ${policyLabels.mode}=audit`;
    throw new EngineError("not-found", `this node knows no service on network ${spec.name}. ${advice}`);
  }

  /** The services of a stack, one service, or else the containers of a compose project, of a compose service, or one. */
  async #members(name: string, advice = ""): Promise<readonly Participant[]> {
    const containers = this.#options.host.containers().filter(({ identity }) => identity.kind === "container");
    for (const candidates of [await this.#services(), containers]) {
      const ofStack = candidates.filter(({ identity }) => identity.stack === name);
      const named = candidates.filter(({ identity }) => identity.name === name || fullServiceName(identity) === name);
      if (ofStack.length + named.length > 0) return ofStack.length > 0 ? ofStack : named;
    }
    throw this.#notFound(`no stack, service or running container is named ${name}`, advice);
  }

  async #end(term: string, role: "caller" | "callee"): Promise<End> {
    const { host } = this.#options;
    const address = tryParseIp(term);
    if (address !== undefined) return { kind: "outside", class: this.#classOf(address), address, names: [] };
    const known =
      (await this.#services()).find(({ identity }) => identity.name === term) ??
      findContainer(host, parseDisplayName(term));
    if (known !== undefined) return { kind: "participant", participant: known };

    const { participant, gaps } = await findOnNodes(this.#options, parseDisplayName(term));
    if (participant !== undefined) return { kind: "participant", participant };
    if (role === "caller" || !term.includes("."))
      throw this.#notFound(
        [`no service or running container is named ${term}`, ...describeMissingNodes(gaps)].join("; "),
      );
    return { kind: "outside", class: "internet", address: undefined, names: [term.toLowerCase()] };
  }

  #classOf(address: IpAddress) {
    return classOf(address, (one) => this.#options.host.hostAddresses().has(one));
  }

  #notFound(text: string, advice = ""): EngineError {
    const { nodeId, controlAvailable } = this.#options.swarm.info();
    const isWorker = nodeId !== "" && !controlAvailable;
    const found = isWorker ? `${text} on this host. Only managers know the whole swarm` : text;
    return new EngineError("not-found", `${found}${advice}`);
  }
}

function isAddressOfThisHost(address: IpAddress): boolean {
  const own = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  return isLoopback(address) || own.some((one) => tryParseIp(one.address) === address);
}
