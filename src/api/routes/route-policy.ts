import { proxyServiceName, type RouteRefusal } from "../../http-routing/mod.ts";
import { checkConnection } from "../../policy/mod.ts";
import { isProxyService, workloadOfService } from "../../swarm/mod.ts";
import type { ApiModules } from "../modules.ts";

/** Evaluates the connections of HTTP proxies to services, as `weft policy check` does. */
export async function routeRefusal({ swarm, networks }: Pick<ApiModules, "swarm" | "networks">): Promise<RouteRefusal> {
  const specs = new Map((await networks.list()).map(({ id, spec }) => [id, spec]));
  const proxies = (await swarm.control().services()).filter(isProxyService);
  return (service, { cluster, network, port }) => {
    const proxy = proxies.find(({ spec }) => spec?.annotations?.name === proxyServiceName(cluster));
    if (proxy === undefined) return undefined;
    const callee = workloadOfService(service, (id) => specs.get(id));
    // Proxies join networks by themselves, so their service lists none.
    const caller = {
      ...workloadOfService(proxy, () => undefined),
      networks: callee.networks.filter(({ id }) => id === network),
    };
    const { steps } = checkConnection(
      {
        from: { kind: "participant", participant: caller },
        to: { kind: "participant", participant: callee },
        target: { protocol: "tcp", port },
      },
      () => false,
    );
    const step = steps.find(({ verdict }) => verdict === "refused");
    if (step === undefined) return undefined;
    const remedy = step.remedy === undefined ? "" : `; to allow it: ${step.remedy.command}`;
    return `network policy refuses ${caller.identity.name}, because ${step.reason}${remedy}`;
  };
}
