import { EngineError, messageOf } from "../../../lib/base/errors.ts";
import { type Cidr, familyOf } from "../../../lib/base/ip.ts";
import type { Log } from "../../../lib/base/log.ts";
import { type Endpoint, type EndpointRequest, type Network, unlessIdPrefixMatch } from "../model/model.ts";
import { isOfSwarm } from "../model/scope.ts";
import type { Attachment, SwarmNetworks } from "../model/swarm.ts";
import type { Catalogue } from "../networks/catalogue/catalogue.ts";
import { noSuchNetwork } from "../networks/catalogue/lookup.ts";
import { containerAddressOf } from "../networks/ipam/leases.ts";
import { hasNodeAddresses } from "../networks/ipam/managed-addresses.ts";
import { checkEndpoint } from "./check-endpoint.ts";
import type { Attached } from "./gateway.ts";
import type { LiveSandbox } from "./live-sandbox.ts";
import { namesOf } from "./names.ts";

/** A request with its network, and with the manager's attachment for swarm networks. */
export interface Resolved {
  readonly request: EndpointRequest;
  readonly network: Network;
  readonly kept: Endpoint | undefined;
  readonly attachment: { readonly id: string; readonly addresses: readonly Cidr[] } | undefined;
}

export interface AttachmentsDeps {
  readonly catalogue: Catalogue;
  readonly swarm: () => SwarmNetworks;
  /**
   * Finds the network that a container's settings name, by full id, exact name or unique beginning of an id. @throws
   * {EngineError} if it is ambiguous.
   */
  readonly findNetwork: (term: string) => Network | undefined;
  readonly log: Log;
}

/** Finds the networks that a container requests. Its places on the swarm's networks come from the manager. */
export class Attachments {
  readonly #deps: AttachmentsDeps;

  constructor(deps: AttachmentsDeps) {
    this.#deps = deps;
  }

  async resolveAll(
    live: LiveSandbox,
    requests: readonly EndpointRequest[],
    signal: AbortSignal,
  ): Promise<readonly Resolved[]> {
    const resolved: Resolved[] = [];
    for (const request of requests) resolved.push(await this.resolve(live, request, signal));
    return resolved;
  }

  /**
   * Like `resolveAll`, for a container that runs. A swarm network on which it gets no address is suspended, so that the
   * container keeps its other networks.
   */
  async resolveRunning(
    live: LiveSandbox,
    requests: readonly EndpointRequest[],
    signal: AbortSignal,
  ): Promise<readonly Resolved[]> {
    const resolved: Resolved[] = [];
    live.suspended.clear();
    for (const request of requests) {
      try {
        resolved.push(await this.resolve(live, request, signal));
      } catch (error) {
        if (signal.aborted || !this.#isForLeader(request)) throw error;
        live.suspended.add(request);
      }
    }
    return resolved;
  }

  #isForLeader(request: EndpointRequest): boolean {
    const swarm = this.#deps.swarm();
    if (request.task !== undefined || swarm.reattach === undefined || swarm.role === "none") return false;
    const known = this.#deps.findNetwork(request.network);
    return known === undefined || isOfSwarm(known);
  }

  /** Asks for all at once, so that the manager stores them in few writes. If one fails, the others are released. */
  async resolveTogether(
    live: LiveSandbox,
    requests: readonly EndpointRequest[],
    signal: AbortSignal,
  ): Promise<readonly Resolved[]> {
    const results = await Promise.allSettled(requests.map((request) => this.resolve(live, request, signal)));
    const resolved = results.flatMap((one) => (one.status === "fulfilled" ? one.value : []));
    const failure = results.find((one) => one.status === "rejected");
    if (failure === undefined) return resolved;
    await this.release(live, resolved);
    throw failure.reason;
  }

  /** Releases these attachments, except those that the removal of their endpoints has released. */
  async release(live: LiveSandbox, resolved: readonly Resolved[]): Promise<void> {
    const ids = resolved.flatMap(({ attachment }) => attachment?.id ?? []).filter((id) => live.attachments.has(id));
    await Promise.all(ids.map((id) => this.detach(live, id)));
  }

  /** Finds the network of a request: one that is known here, or one that the manager attaches this container to. */
  async resolve(live: LiveSandbox, request: EndpointRequest, signal: AbortSignal): Promise<Resolved> {
    if (request.task !== undefined) return this.#resolveTask(live, request, request.task.addresses);
    const { catalogue, swarm } = this.#deps;
    const known = unlessIdPrefixMatch(request, this.#deps.findNetwork(request.network));
    if (known !== undefined) {
      checkEndpoint(known, request);
      const kept = catalogue.endpointsOf(live.id).find((endpoint) => endpoint.networkId === known.id);
      const isInstalled = catalogue.network(known.id) !== undefined;
      if (isInstalled && (kept !== undefined || !isOfSwarm(known))) {
        return { request, network: known, kept, attachment: undefined };
      }
    }
    if (swarm().role === "none") throw noSuchNetwork(request.network);
    const addresses = [request.ipv4, request.ipv6].filter((address) => address !== undefined);
    const target = known?.id ?? request.network;
    const { containerId, containerName: name } = live.request;
    const names = known === undefined ? [] : namesOf(known, request, live.request);
    const aliases = names.filter((alias) => alias !== name);
    const endpoint = { sandboxId: live.id, name, aliases, mac: request.mac };
    const formerAddresses = catalogue.leases.dueTo(containerId).map(containerAddressOf);
    const given = await swarm().attach({ target, addresses, containerId, formerAddresses, endpoint }, signal);
    try {
      return this.adopt(live, request, given);
    } catch (error) {
      await this.detach(live, given.attachmentId);
      throw error;
    }
  }

  /** Gives the sandbox an attachment that the manager has granted. If this throws, the caller must release it. */
  adopt(live: LiveSandbox, request: EndpointRequest, given: Attachment): Resolved {
    const { catalogue } = this.#deps;
    live.attachments.add(given.attachmentId);
    const network = catalogue.network(given.networkId);
    if (network === undefined) {
      throw new EngineError("internal", `network ${request.network} was not installed on this node`);
    }
    if (unlessIdPrefixMatch(request, network) === undefined) throw noSuchNetwork(request.network);
    const kept = catalogue
      .endpointsOf(live.id)
      .find(
        (e) =>
          e.networkId === network.id &&
          (hasNodeAddresses(network) || given.addresses.some((cidr) => cidr.address === e.ipv4?.address)),
      );
    return { request, network, kept, attachment: { id: given.attachmentId, addresses: given.addresses } };
  }

  /**
   * An endpoint for a service's task. The manager has assigned its addresses, and the agent has installed the network.
   */
  #resolveTask(live: LiveSandbox, request: EndpointRequest, addresses: readonly Cidr[]): Resolved {
    const { catalogue } = this.#deps;
    const id = this.#deps.findNetwork(request.network)?.id;
    const network = id === undefined ? undefined : catalogue.network(id);
    if (network === undefined) throw noSuchNetwork(request.network);
    if (hasNodeAddresses(network)) {
      const kept = catalogue.endpointsOf(live.id).find(({ networkId }) => networkId === network.id);
      return { request, network, kept, attachment: undefined };
    }
    if (!addresses.some(({ address }) => familyOf(address) === 4)) {
      throw new EngineError("invalid", `no address was allocated on network ${network.spec.name}`);
    }
    const endpoint = catalogue.endpointsOf(live.id).find(({ networkId }) => networkId === network.id);
    const isSame = endpoint?.ipv4 !== undefined && addresses.some(({ address }) => address === endpoint.ipv4?.address);
    return { request, network, kept: isSame ? endpoint : undefined, attachment: { id: "", addresses } };
  }

  /** Releases an attachment once. If it is from before a restart, only the endpoint's record knows it. */
  async detach(live: LiveSandbox | undefined, attachmentId: string | undefined): Promise<void> {
    if (attachmentId === undefined || attachmentId === "") return;
    live?.attachments.delete(attachmentId);
    try {
      await this.#deps.swarm().detach(attachmentId);
    } catch (error) {
      // The manager releases attachments of lost containers by itself, so this must not block the container's
      // network.
      this.#deps.log.warn("could not detach from a swarm network", {
        attachment: attachmentId,
        error: messageOf(error),
      });
    }
  }
}

/** An endpoint that stays as it is. */
export function keep({ endpoint, network }: Attached): Resolved {
  return { request: endpoint.request, network, kept: endpoint, attachment: undefined };
}
