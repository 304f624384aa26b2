import { create } from "@bufbuild/protobuf";
import { ConnectError } from "@connectrpc/connect";
import { EngineError } from "../../../lib/base/errors.ts";
import { Pacer } from "../../../lib/base/pacer.ts";
import { NetworkSchema, type Service } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { Features } from "../../shared/feature.ts";
import type { Draft } from "../../shared/state/objects.ts";
import type { ServicePlan } from "../../shared/swarm.ts";
import { constraintProblemOf } from "./constraint-changes.ts";
import { nameOf } from "./lookups.ts";
import { createService, removeService, updateService } from "./service-writes.ts";

const servicesPerTurn = 4;

/**
 * Makes a plan's writes in a draft that the caller discards. Others may write meanwhile, as they may during the
 * deployment itself.
 * @returns the refusals, by the services' names.
 */
export async function checkPlan(
  draft: Draft,
  { removed, networks, services }: ServicePlan,
  features: Features,
): Promise<ReadonlyMap<string, string>> {
  const pacer = new Pacer(servicesPerTurn);
  const existing = new Map(draft.list("service").map((service) => [nameOf(service), service]));
  for (const [name, { id }] of existing) {
    if (!removed.includes(name) || draft.get("service", id) === undefined) continue;
    removeService(draft, id, features);
    await pacer.spent();
  }
  for (const [index, annotations] of networks.entries()) {
    draft.put(
      "network",
      create(NetworkSchema, { id: `planned${index}`, spec: { annotations }, driverState: { name: "overlay" } }),
    );
  }
  const refusals = new Map<string, string>();
  for (const [index, spec] of services.entries()) {
    const name = spec.annotations?.name ?? "";
    const before = existing.get(name);
    const write = { spec, local: () => undefined, now: new Date(draft.nowMs), features };
    try {
      if (before === undefined) createService(draft, { ...write, id: `planned${index}` });
      else updateService(draft, { ...write, id: before.id, version: before.meta?.version?.index ?? 0n, rollback: "" });
      if (before !== undefined) releasePorts(draft, before);
      const problem = constraintProblemOf(draft, { before: before?.spec, spec });
      if (problem !== undefined) refusals.set(name, problem);
    } catch (error) {
      if (!(error instanceof ConnectError || error instanceof EngineError)) throw error;
      refusals.set(name, error instanceof ConnectError ? error.rawMessage : error.message);
    }
    await pacer.spent();
  }
  return refusals;
}

/** The allocator does this after an update. The service then holds the ports of its new spec, and its automatic ones. */
function releasePorts(draft: Draft, before: Service): void {
  const service = draft.get("service", before.id);
  if (service?.endpoint === undefined) return;
  const chosen = new Set(before.spec?.endpoint?.ports.map(({ publishedPort }) => publishedPort));
  const ports = service.endpoint.ports.filter(({ publishedPort }) => !chosen.has(publishedPort));
  draft.put("service", { ...service, endpoint: { ...service.endpoint, ports } });
}
