import { setImmediate as nextTurn } from "node:timers/promises";
import type { Clock } from "../../../lib/base/clock.ts";
import type { IpAddress } from "../../../lib/base/ip.ts";
import type { Log } from "../../../lib/base/log.ts";
import type { Kernel } from "../../kernel/mod.ts";
import type { Mode } from "../labels/policy.ts";
import type { KnownRecords } from "../model/host.ts";
import type { Identity } from "../model/owner.ts";
import { type DirectorySources, flowDirectory, flowWorkload } from "./directory.ts";
import { auditTable } from "./flows/audit-table.ts";
import { type FlowEnd, type FlowEvent, lookupEvent, outsideEnd } from "./flows/model.ts";
import { type OpenConnection, openConnections } from "./flows/open-connections.ts";
import type { AuditedContainer } from "./flows/packet-events.ts";
import type { FlowReporter } from "./flows/reporter.ts";
import { fullServiceName } from "./identity.ts";
import { isImplicit, type Member, ownerOf } from "./members.ts";
import { decide, targetOf } from "./verdict.ts";

export interface FlowAuditDependencies extends DirectorySources {
  readonly kernel: Pick<Kernel, "reconcile" | "tcpConnections">;
  readonly catalogue: KnownRecords;
  readonly reporter: FlowReporter;
  readonly clock: Clock;
  readonly log: Log;
}

/** Finds the id of the service with a virtual IP on a network. */
export type ServiceAt = (networkId: string, address: IpAddress) => string | undefined;

interface WatchedSandbox {
  readonly id: string;
  readonly path: string;
  /** Undefined without a policy. */
  mode: Mode | undefined;
  /** The connections that it had when it got its policy. */
  olderConnections: readonly OpenConnection[];
  watch: Disposable | undefined;
}

/** Finds what no packet on a bridge shows: connections and lookups from before the policy, and what `auditTable` reports. */
export class FlowAudit implements Disposable {
  readonly #deps: FlowAuditDependencies;
  readonly #sandboxes = new Map<string, WatchedSandbox>();
  #lastStartMs = 0;

  constructor(deps: FlowAuditDependencies) {
    this.#deps = deps;
  }

  /** Call it when the sandbox's namespace exists, before its process starts. Idempotent. */
  async enter({ id, path }: { readonly id: string; readonly path: string }, signal: AbortSignal): Promise<void> {
    const sandbox = this.#sandboxes.getOrInsertComputed(id, () => ({
      id,
      path,
      mode: undefined,
      olderConnections: [],
      watch: undefined,
    }));
    await this.#setMode(sandbox, this.#modeOf(id), signal);
  }

  /** Call it before the namespace is removed. Idempotent. */
  async leave(sandboxId: string, signal: AbortSignal): Promise<void> {
    const sandbox = this.#sandboxes.get(sandboxId);
    this.#sandboxes.delete(sandboxId);
    if (sandbox !== undefined) await this.#setMode(sandbox, undefined, signal);
  }

  /** Follows the labels of running containers. Call it before their rules are planned. */
  async follow(members: readonly Member[], signal: AbortSignal): Promise<void> {
    for (const member of members) {
      const sandbox = member.kind === "local" ? this.#sandboxes.get(member.endpoint.sandboxId) : undefined;
      const mode = sandbox && this.#modeOf(sandbox.id);
      if (sandbox === undefined || sandbox.mode === mode) continue;
      if (sandbox.mode === undefined) {
        sandbox.olderConnections = this.#connectionsOf(sandbox) ?? [];
        this.#lastStartMs = this.#deps.clock.wall().getTime();
      }
      await this.#setMode(sandbox, mode, signal);
      await nextTurn();
    }
  }

  get lastStartMs(): number {
    return this.#lastStartMs;
  }

  olderConnections(sandboxId: string): readonly OpenConnection[] {
    return this.#sandboxes.get(sandboxId)?.olderConnections ?? [];
  }

  /**
   * The open connections and remembered lookups of the audited containers of a stack, service or container. When it
   * resolves, all earlier connections have been reported too.
   */
  async current(name: string, serviceAt: ServiceAt, signal: AbortSignal): Promise<readonly FlowEvent[]> {
    const events: (readonly FlowEvent[])[] = [];
    for (const sandbox of this.#sandboxes.values()) {
      const identity = this.#identityOf(sandbox.id);
      if (sandbox.mode !== "audit" || (identity?.stack !== name && identity?.name !== name)) continue;
      events.push(this.#eventsOf(sandbox, serviceAt));
      await nextTurn();
    }
    await this.#deps.reporter.settle(signal);
    return events.flat();
  }

  [Symbol.dispose](): void {
    for (const { watch } of this.#sandboxes.values()) watch?.[Symbol.dispose]();
  }

  #eventsOf(sandbox: WatchedSandbox, serviceAt: ServiceAt): readonly FlowEvent[] {
    const { members, clock } = this.#deps;
    const [member] = members.ofSandbox(sandbox.id);
    const self = member && flowWorkload(this.#deps, member);
    if (self === undefined) return [];
    const connections = this.#connectionsOf(sandbox);
    if (connections === undefined) return [{ kind: "dropped", from: self }];
    const networks = this.#networksOf(sandbox.id);
    const named = networks.filter((network) => !isImplicit(network));
    const { workloadAt } = flowDirectory(this.#deps, { networks: named, published: new Map() });
    const { classOf } = flowDirectory(this.#deps, { networks, published: new Map() });
    const nowMs = clock.wall().getTime();
    const peerOf = ({ remote: { address }, isServer }: OpenConnection): FlowEnd | undefined => {
      const addressClass = classOf(address);
      if (addressClass !== undefined) return isServer ? undefined : outsideEnd(self, { address, addressClass });
      const [serviceId = ""] = named.flatMap(({ id }) => serviceAt(id, address) ?? []);
      return members.service(serviceId)?.identity ?? workloadAt(address, nowMs);
    };
    const calls = connections.flatMap((connection): readonly FlowEvent[] => {
      const peer = peerOf(connection);
      if (peer === undefined) return [];
      const { isServer, local, remote } = connection;
      const ends = isServer
        ? ({ from: peer, to: self, port: local.port, side: "from" } as const)
        : ({ from: self, to: peer, port: remote.port, side: "to" } as const);
      return [{ kind: "connection", ...ends, protocol: "tcp", verdict: "allowed", connections: 1 }];
    });
    const names = this.#deps.names.lookedUp(this.#identityOf(sandbox.id)?.id ?? "");
    return [...calls, ...names.map((name) => lookupEvent(self, name, "allowed"))];
  }

  #connectionsOf({ id, path }: WatchedSandbox): readonly OpenConnection[] | undefined {
    try {
      return openConnections(this.#deps.kernel.tcpConnections({ path }));
    } catch (error) {
      this.#deps.log.warn("cannot read a container's connections", { sandbox: id, error });
      return undefined;
    }
  }

  /** Never rejects, because policy must hold without a flow log too. */
  async #setMode(sandbox: WatchedSandbox, mode: Mode | undefined, signal: AbortSignal): Promise<void> {
    const { kernel, reporter } = this.#deps;
    sandbox.mode = mode;
    const identity = this.#identityOf(sandbox.id);
    const isWatched = mode === "audit" && identity !== undefined;
    if (isWatched === (sandbox.watch !== undefined)) return;
    const ns = { path: sandbox.path };
    try {
      sandbox.watch?.[Symbol.dispose]();
      sandbox.watch = isWatched ? reporter.watchContainer(ns, this.#audited(sandbox.id, identity)) : undefined;
      const objects = isWatched ? [{ kind: "nft-table", ns, table: auditTable } as const] : [];
      await kernel.reconcile(`policy/audit/${sandbox.id}`, objects, signal);
    } catch (error) {
      if (!signal.aborted) reporter.reportFailure(error, { ns, from: identity });
    }
  }

  #audited(sandboxId: string, self: Identity): AuditedContainer {
    const { members } = this.#deps;
    return {
      self,
      canScale: fullServiceName(self) !== undefined,
      directory: () => {
        const networks = this.#networksOf(sandboxId).filter((network) => !isImplicit(network));
        return flowDirectory(this.#deps, { networks, published: new Map() });
      },
      verdictFor: (call) => {
        for (const own of members.ofSandbox(sandboxId)) {
          const sender = members.at(call.source).find(({ networkId }) => networkId === own.networkId);
          if (sender === undefined) continue;
          const party = {
            kind: "member",
            identity: members.workloadOf(ownerOf(sender))?.identity,
            address: call.source,
          } as const;
          return decide(members.policyOf(own), { side: "from", party, target: targetOf(call) }, members.exists).verdict;
        }
        return "audited";
      },
    };
  }

  #networksOf(sandboxId: string) {
    const { members, catalogue } = this.#deps;
    return members.ofSandbox(sandboxId).flatMap(({ networkId }) => catalogue.network(networkId) ?? []);
  }

  #identityOf(sandboxId: string) {
    const { members } = this.#deps;
    return members.workloadOf(members.ofSandbox(sandboxId)[0]?.endpoint.owner)?.identity;
  }

  #modeOf(sandboxId: string): Mode | undefined {
    const { members } = this.#deps;
    const modes = members.ofSandbox(sandboxId).flatMap((member) => members.policyOf(member)?.mode ?? []);
    return modes.includes("audit") ? "audit" : modes[0];
  }
}
