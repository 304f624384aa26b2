import type { SwarmMigration } from "../../../swarm/shared/mod.ts";
import { refreshedRoutes, routingIn } from "./routing.ts";

/**
 * Up to 0.8.0, a route without a certificate asked for its password in plain HTTP. A proxy in front may have ended TLS,
 * so the services that have a password go on doing that, and the upgrade stops no site.
 */
export const plainPasswordsMigration: SwarmMigration = {
  name: "plain-passwords",
  plan: (view) =>
    refreshedRoutes(routingIn(view))
      .all()
      .filter(
        ({ service, routes }) => !service.weftAsksInPlain && routes.some(({ guards }) => guards.includes("password")),
      )
      .map(({ service }) => ({ kind: "service", object: { ...service, weftAsksInPlain: true } })),
};
