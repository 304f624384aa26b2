import { clone } from "@bufbuild/protobuf";
import { type Service, ServiceSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { certificateLabel } from "../node-messages.ts";
import type { SwarmFacts } from "../service.ts";
import { swarmFacts } from "../swarm-facts.ts";
import { readAccess, type ServiceAccess } from "./access.ts";
import { RouteIndex } from "./route-index.ts";
import type { Routing } from "./routing.ts";

/** A swarm that has an overlay of any name, and no secret. */
export function routingAmong(services: readonly Service[]): Routing {
  return {
    routes: new RouteIndex(services),
    networkOf: (name) => ({ name, driver: "overlay" }),
    secretOf: () => undefined,
  };
}

/** Reads copies of all services, of which nothing is known, with no `RouteIndex`. @returns them by their names. */
export function readAllAccess(
  services: readonly Service[],
  networkOf: SwarmFacts["networkOf"],
): ReadonlyMap<string, ServiceAccess> {
  const copies = services.map((one) => clone(ServiceSchema, one));
  const facts = {
    ...swarmFacts(
      networkOf,
      () => [],
      () => copies,
    ),
    secretOf: (id: string) => ({ id, labels: { [certificateLabel]: "" } }),
  };
  return new Map(copies.map((one) => [one.spec?.annotations?.name ?? "", readAccess(one, facts)]));
}
