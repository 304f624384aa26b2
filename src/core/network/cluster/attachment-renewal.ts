/*
 * Asks the leader again for attachments that it has freed while their sandboxes still run. It does so after a node was
 * down for a day, and a leader that is restored from a backup never knew the later ones.
 *
 * | the leader                   | the endpoint                                                  |
 * |------------------------------|---------------------------------------------------------------|
 * | does not answer              | stays, and the request is repeated                            |
 * | grants the same address      | stays, with its connections                                   |
 * | grants only another address  | is replaced, unless the user has chosen its address           |
 * | grants none                  | is removed, and comes back when a repeated request is granted |
 * | has no such network any more | is removed                                                    |
 */
import type { Clock } from "../../../lib/base/clock.ts";
import { EngineError, messageOf, runAll } from "../../../lib/base/errors.ts";
import type { IpAddress } from "../../../lib/base/ip.ts";
import type { Log } from "../../../lib/base/log.ts";
import { KeyedLoop } from "../../../lib/base/reconcile.ts";
import type { Endpoint, EndpointRequest } from "../model/model.ts";
import type { Reattachment, SwarmNetworks } from "../model/swarm.ts";
import type { Catalogue } from "../networks/catalogue/catalogue.ts";
import { hasNodeAddresses } from "../networks/ipam/managed-addresses.ts";
import type { Sandboxes } from "../sandbox/sandboxes.ts";

interface AttachmentRenewalDeps {
  readonly catalogue: Catalogue;
  readonly sandboxes: Pick<Sandboxes, "requestOf" | "suspendedOf" | "suspensions" | "reattach">;
  readonly swarm: () => SwarmNetworks;
  /** Called when a sandbox may have left a network. */
  readonly onLeft: () => void;
  readonly clock: Clock;
  readonly log: Log;
}

/** A sandbox's request that has no attachment. It has no endpoint either if it is suspended. */
interface Unattached {
  readonly request: EndpointRequest;
  readonly former: Endpoint | undefined;
}

export class AttachmentRenewal implements AsyncDisposable {
  readonly #deps: AttachmentRenewalDeps;
  /** The ids of freed attachments that endpoints may still name. */
  readonly #lost = new Set<string>();
  /** Its keys are the ids of sandboxes. */
  readonly #loop: KeyedLoop<string>;
  readonly #listening: Disposable;

  constructor(deps: AttachmentRenewalDeps) {
    this.#deps = deps;
    this.#loop = new KeyedLoop({
      clock: deps.clock,
      apply: (sandboxId, signal) => this.#renewAll(sandboxId, signal),
      onRefused: (sandbox, error) =>
        deps.log.warn("cannot get a container's address from the leader again, retrying", { sandbox, error }),
      keysPerTurn: 1,
    });
    this.#listening = deps.sandboxes.suspensions.listen((sandboxId) => this.#loop.mark([sandboxId]));
  }

  renew(attachmentIds: readonly string[]): void {
    // An empty id stands for none: the endpoints of a task that was taken over have it.
    const lost = new Set(attachmentIds.filter((id) => id !== ""));
    for (const { attachmentId, sandboxId } of this.#deps.catalogue.endpoints()) {
      if (attachmentId === undefined || !lost.has(attachmentId)) continue;
      this.#lost.add(attachmentId);
      this.#loop.mark([sandboxId]);
    }
  }

  /** The containers that still wait for an attachment. */
  failed(): readonly { readonly container: string; readonly reason: string }[] {
    return [...this.#loop.refused].flatMap(([sandboxId, error]) => {
      const container = this.#deps.sandboxes.requestOf(sandboxId)?.containerName;
      return container === undefined ? [] : { container, reason: messageOf(error) };
    });
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#listening[Symbol.dispose]();
    return this.#loop.stop();
  }

  /** One network that fails holds up no other. */
  async #renewAll(sandboxId: string, signal: AbortSignal): Promise<void> {
    const { catalogue, sandboxes } = this.#deps;
    const lost = catalogue.endpointsOf(sandboxId).filter(({ attachmentId = "" }) => this.#lost.has(attachmentId));
    // An endpoint that could not be removed is still there, although its request is suspended.
    const suspended = sandboxes.suspendedOf(sandboxId).filter((one) => !lost.some(({ request }) => request === one));
    const unattached: readonly Unattached[] = [
      ...lost.map((former) => ({ request: former.request, former })),
      ...suspended.map((request) => ({ request, former: undefined })),
    ];
    const steps = unattached.map((one) => () => this.#renewOne(sandboxId, one, signal));
    await runAll("attach to the swarm's networks again", steps);
  }

  async #renewOne(sandboxId: string, unattached: Unattached, signal: AbortSignal): Promise<void> {
    const { sandboxes, swarm, onLeft, log } = this.#deps;
    const { request, former } = unattached;
    const owner = sandboxes.requestOf(sandboxId);
    if (owner === undefined) return;

    const target = former?.networkId ?? request.network;
    let answer: Reattachment = { kind: "no-network" };
    for (const addresses of this.#choicesFor(unattached)) {
      answer = (await swarm().reattach?.({ target, addresses, containerId: owner.containerId }, signal)) ?? answer;
      if (answer.kind !== "refused") break;
    }

    const renewed = await sandboxes.reattach(sandboxId, { request, former, answer }, signal);
    this.#lost.delete(former?.attachmentId ?? "");

    const network = former?.networkName ?? request.network;
    const facts = { container: owner.containerName, network, before: former?.ipv4?.address };
    if (renewed !== undefined) {
      log.info("a container whose address the leader had freed has one again", {
        ...facts,
        address: renewed.ipv4?.address,
      });
      return;
    }

    onLeft();
    if (answer.kind === "no-network") log.warn("disconnected a container from a network that is gone", facts);
    if (answer.kind === "refused") {
      const text = `it is disconnected from network ${network} until the leader gives it an address: ${answer.reason}`;
      throw new EngineError("conflict", text);
    }
  }

  /** The addresses to request, in order. An empty list stands for any address. */
  #choicesFor({ request, former }: Unattached): readonly (readonly IpAddress[])[] {
    const chosen = [request.ipv4, request.ipv6].filter((address) => address !== undefined);
    if (chosen.length > 0 || former?.ipv4 === undefined) return [chosen];

    const network = this.#deps.catalogue.network(former.networkId);
    if (network === undefined || hasNodeAddresses(network)) return [chosen];
    return [[former.ipv4.address], []];
  }
}
