import { EngineError, messageOf } from "../base/errors.ts";
import { type IpAddress, tryParseIp } from "../base/ip.ts";
import { getOwn } from "../base/records.ts";
import type { Flows } from "../flows/mod.ts";
import {
  classOf,
  fullServiceName,
  type Labels,
  type Mode,
  type Networks,
  needsPolicy,
  type Participant,
  policyLabels,
  type Target,
} from "../network/mod.ts";
import { workloadOfService } from "../swarm/mod.ts";
import { type CheckReport, checkConnection, type End } from "./check.ts";
import { findContainer } from "./node-queries.ts";
import { confirmOnNodes, findOnNodes, type NodeStatus, type NodesOptions } from "./nodes.ts";
import { type Suggestion, suggestLabels } from "./suggest.ts";

export interface PolicyControlOptions extends NodesOptions {
  readonly networks: Pick<Networks, "list" | "find">;
  readonly flows: Pick<Flows, "queryBySide">;
}

export interface CheckRequest {
  /** A service, a container, or the address of a client. */
  readonly from: string;
  /** A service, a container, a DNS name or an address. */
  readonly to: string;
  readonly target: Target;
}

export interface ModeTarget {
  readonly kind: "stack-or-service" | "network";
  readonly name: string;
}

export interface ModeReport {
  readonly services: readonly string[];
  /** A change would run a job again, so jobs get their labels only from the stack file. */
  readonly skippedJobs: readonly string[];
  readonly nodes: readonly NodeStatus[];
}

/** The orchestrator writes services too, so an update can be out of sequence. */
const maxAttempts = 5;

export class PolicyControl {
  readonly #options: PolicyControlOptions;

  constructor(options: PolicyControlOptions) {
    this.#options = options;
  }

  /** Resolves when all nodes enforce the present rules, or some seconds have passed. Only for managers. */
  status(signal: AbortSignal): Promise<readonly NodeStatus[]> {
    return confirmOnNodes(this.#options, signal);
  }

  /** Sends nothing. @throws {EngineError} `not-found` */
  async check({ from, to, target }: CheckRequest): Promise<CheckReport> {
    const ends = { from: await this.#end(from, "caller"), to: await this.#end(to, "callee") };
    if (ends.from.kind === "outside" && ends.to.kind === "outside") {
      throw new EngineError("not-found", `neither ${from} nor ${to} is a service or a running container`);
    }
    return checkConnection({ ...ends, target }, this.#options.host.exists);
  }

  async setMode(target: ModeTarget, mode: Mode, signal: AbortSignal): Promise<ModeReport> {
    const members = target.kind === "network" ? await this.#servicesOn(target.name) : await this.#members(target.name);
    const labels = { [policyLabels.mode]: mode };
    return this.#setLabels(
      members.map(({ identity }) => ({ identity, labels })),
      signal,
    );
  }

  /** @throws {EngineError} `conflict` if the flows of a member are not recorded. */
  async suggest(name: string, sinceMs: number, signal: AbortSignal): Promise<Suggestion> {
    const { flows, host } = this.#options;
    const all = await this.#members(name);
    const members = all.filter(needsPolicy);
    const [first] = members;
    if (first === undefined) {
      const how =
        all[0]?.identity.kind === "service"
          ? `run "weft policy audit ${name}"`
          : `set the label ${policyLabels.mode}=audit`;
      throw new EngineError("conflict", `no flows of ${name} are recorded: ${how}, and let it work for a while`);
    }
    const filter = { name: first.identity.stack ?? first.identity.name, sinceMs, onlyRefused: false };
    const suggestion = suggestLabels(members, await flows.queryBySide(filter, signal), host.exists);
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
    return this.#setLabels(members, signal);
  }

  async #setLabels(
    changes: readonly { readonly identity: { readonly kind: string; readonly id: string }; readonly labels: Labels }[],
    signal: AbortSignal,
  ): Promise<ModeReport> {
    if (changes.some(({ identity }) => identity.kind !== "service")) {
      const advice = "set them in the compose file or with docker run, and create the containers again";
      throw new EngineError("unsupported", `cannot change the labels of containers: ${advice}`);
    }
    const [services, skippedJobs]: [string[], string[]] = [[], []];
    for (const { identity, labels } of changes) {
      try {
        const { name, isJob } = await this.#update(identity.id, labels);
        (isJob ? skippedJobs : services).push(name);
      } catch (error) {
        if (services.length === 0) throw error;
        throw new EngineError("conflict", `${messageOf(error)}. Changed before that: ${services.join(", ")}`, {
          cause: error,
        });
      }
    }
    return { services: services.sort(), skippedJobs, nodes: await this.status(signal) };
  }

  async #update(serviceId: string, labels: Labels): Promise<{ readonly name: string; readonly isJob: boolean }> {
    const control = this.#options.swarm.control();
    for (let attempt = 1; ; attempt++) {
      const { spec, meta } = await control.findService(serviceId);
      if (spec?.annotations === undefined) throw new EngineError("not-found", `service ${serviceId} not found`);
      const { annotations, mode } = spec;
      const result = { name: annotations.name, isJob: mode.case === "replicatedJob" || mode.case === "globalJob" };
      if (result.isJob || Object.entries(labels).every(([name, value]) => getOwn(annotations.labels, name) === value))
        return result;
      const next = { ...spec, annotations: { ...annotations, labels: { ...annotations.labels, ...labels } } };
      try {
        await control.updateService(serviceId, meta?.version?.index ?? 0n, next, {
          rollback: "",
          registryAuthFrom: "spec",
        });
        return result;
      } catch (error) {
        if (attempt === maxAttempts || !messageOf(error).includes("out of sequence")) throw error;
      }
    }
  }

  /** Only managers know services. */
  async #services(): Promise<readonly Participant[]> {
    const { swarm, networks } = this.#options;
    if (!swarm.info().controlAvailable) return [];
    const specs = new Map((await networks.list()).map(({ id, spec }) => [id, spec]));
    return (await swarm.control().services()).map((service) => workloadOfService(service, (id) => specs.get(id)));
  }

  async #servicesOn(term: string): Promise<readonly Participant[]> {
    const { id, spec } = await this.#options.networks.find(term);
    const found = (await this.#services()).filter(({ networks }) => networks.some((network) => network.id === id));
    if (found.length > 0) return found;
    const advice = `For containers, create it with the label ${policyLabels.mode}=audit`;
    throw new EngineError("not-found", `this node knows no service on network ${spec.name}. ${advice}`);
  }

  /** The services of a stack, one service, or else the containers of a compose project, of a compose service, or one. */
  async #members(name: string): Promise<readonly Participant[]> {
    const containers = this.#options.host.containers().filter(({ identity }) => identity.kind === "container");
    for (const candidates of [await this.#services(), containers]) {
      const ofStack = candidates.filter(({ identity }) => identity.stack === name);
      const named = candidates.filter(({ identity }) => identity.name === name || fullServiceName(identity) === name);
      if (ofStack.length + named.length > 0) return ofStack.length > 0 ? ofStack : named;
    }
    throw this.#notFound(`no stack, service or running container is named ${name}`);
  }

  async #end(term: string, role: "caller" | "callee"): Promise<End> {
    const { host, swarm } = this.#options;
    const address = tryParseIp(term);
    if (address !== undefined) return { kind: "outside", class: this.#classOf(address), address, names: [] };
    const participant =
      (await this.#services()).find(({ identity }) => identity.name === term) ??
      findContainer(host, term) ??
      (swarm.info().controlAvailable ? await findOnNodes(this.#options, term) : undefined);
    if (participant !== undefined) return { kind: "participant", participant };
    if (role === "caller" || !term.includes("."))
      throw this.#notFound(`no service or running container is named ${term}`);
    return { kind: "outside", class: "internet", address: undefined, names: [term.toLowerCase()] };
  }

  #classOf(address: IpAddress) {
    return classOf(address, (one) => this.#options.host.hostAddresses().has(one));
  }

  #notFound(text: string): EngineError {
    const { nodeId, controlAvailable } = this.#options.swarm.info();
    const isWorker = nodeId !== "" && !controlAvailable;
    return new EngineError("not-found", isWorker ? `${text} on this host. Only managers know the whole swarm` : text);
  }
}
