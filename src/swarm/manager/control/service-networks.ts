// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import { predefinedNames } from "../../../core/network/mod.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import type { ServiceSpec } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import type { NetworkAttachmentConfig } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { ingressClaim } from "../../shared/state/claims.ts";
import { byName } from "../../shared/state/indexes.ts";
import type { ClaimsView, View } from "../../shared/state/objects.ts";
import { needsIngress } from "../../shared/state/ports.ts";
import { isIngress, isPredefined } from "../../shared/state/tasks.ts";
import { findObject, nameOf } from "./lookups.ts";
import { invalid, preconditionFailed } from "./validation/refusals.ts";

/** Finds the name of a network that only exists on this host, by id or name. */
export type LocalNetwork = (term: string) => string | undefined;

/**
 * The spec with ids instead of network names, each network once. Pure.
 *
 * @throws {EngineError | ConnectError} for unknown networks, local ones and ingress.
 */
export function resolveNetworks(view: View, spec: ServiceSpec, local: LocalNetwork): ServiceSpec {
  const resolve = (configs: readonly NetworkAttachmentConfig[]) => {
    const byTarget = new Map<string, NetworkAttachmentConfig>();
    for (const config of configs) {
      const target = networkIdOf(view, idByName(view, config.target), local);
      const { aliases = [] } = byTarget.get(target) ?? {};
      byTarget.set(target, { ...config, target, aliases: [...new Set([...aliases, ...config.aliases])] });
    }
    return [...byTarget.values()];
  };
  const networks = resolve(spec.networks);
  if (spec.task === undefined) return { ...spec, networks };
  return { ...spec, networks, task: { ...spec.task, networks: resolve(spec.task.networks) } };
}

function networkIdOf(view: View, term: string, local: LocalNetwork): string {
  const network = findNetwork(view, term, local);
  if (isIngress(network)) {
    const name = network.spec?.annotations?.name ?? "";
    throw invalid(`Service cannot be explicitly attached to the ingress network ${JSON.stringify(name)}`);
  }
  return network.id;
}

export function areSwarmNetworks(view: View, terms: readonly string[]): boolean {
  return terms.every((term) => view.get("network", idByName(view, term)) !== undefined);
}

/** Replaces a network's name by its id, and leaves other terms. */
function idByName(view: View, term: string): string {
  if (view.get("network", term) !== undefined) return term;
  const [only, other] = view.find(byName.network, term);
  return only !== undefined && other === undefined ? only.id : term;
}

function findNetwork(view: View, term: string, local: LocalNetwork) {
  const own = local(term);
  try {
    const found = findObject(view, "network", term);
    // The name of a local network, such as `db`, is not the beginning of an id.
    if (own === term && nameOf(found) !== term) throw new EngineError("not-found", `network ${term} not found`);
    return found;
  } catch (error) {
    // `network ls` shows the host's own network, whose id differs from the swarm's.
    const predefined = own === undefined ? undefined : view.find(byName.network, own).find(isPredefined);
    if (predefined !== undefined) return predefined;
    if (own !== undefined && predefinedNames.has(own)) {
      const reason = `network ${own} not found`;
      throw new EngineError("not-found", `could not find the corresponding predefined swarm network: ${reason}`);
    }
    if (own !== undefined) {
      const which = "Only networks scoped to the swarm can be used, such as those created with the overlay driver.";
      throw new EngineError("forbidden", `The network ${own} cannot be used with services. ${which}`);
    }
    // compat: not a client error, unlike other missing objects.
    if (error instanceof EngineError) throw new EngineError("internal", error.message, { cause: error });
    throw error;
  }
}

/**
 * Checks that the swarm has the ingress network if the service's ports need it. @throws {ConnectError} if an
 * administrator has removed it.
 */
export function checkIngressIsThere(view: ClaimsView, spec: ServiceSpec): void {
  if (!needsIngress(spec.endpoint) || view.isClaimed(ingressClaim)) return;
  throw preconditionFailed("service needs ingress network, but no ingress network is present");
}
