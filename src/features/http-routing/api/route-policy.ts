import type { RouteModules } from "../../../swarm/feature/mod.ts";
import { workloadOfService } from "../../../swarm/shared/mod.ts";
import { checkConnection } from "../../policy/mod.ts";
import { isProxyService, proxyServiceName, type RouteRefusal } from "../mod.ts";

/**
 * Evaluates the connections of HTTP proxies to services, as `weft policy check` does.
 * @param options.isPlanned whether the services are not stored yet, so that no command can correct them.
 */
export async function routeRefusal(
  { swarm, networks }: Pick<RouteModules, "swarm" | "networks">,
  { isPlanned = false } = {},
): Promise<RouteRefusal> {
  const specs = new Map((await networks.list()).map(({ id, spec }) => [id, spec]));
  const proxies = (await swarm.control().services()).filter(isProxyService);
  return (service, { cluster, network, port }) => {
    const proxy = proxies.find(({ spec }) => spec?.annotations?.name === proxyServiceName(cluster));
    if (proxy === undefined) return undefined;
    const callee = workloadOfService(service, (id) => specs.get(id));
    // The rules of a network that does not exist yet are unknown.
    if (isPlanned && !specs.has(network)) return undefined;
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
    const { label, command } = step.remedy ?? {};
    const advice = isPlanned && step.side === "from" ? `set the label ${label}` : command;
    const remedy = step.remedy === undefined ? "" : `; to allow it: ${advice}`;
    return `network policy refuses ${caller.identity.name}, because ${step.reason}${remedy}`;
  };
}
