import { byName, type View, workloadIn, workloadOfService } from "../../../swarm/shared/mod.ts";
import { checkConnection } from "../../policy/mod.ts";
import { isProxyService, proxyServiceName, type RouteRefusal } from "../mod.ts";

/**
 * Evaluates the connections of HTTP proxies to services, as `weft policy check` does.
 * @param options.isPlanned whether the services are not stored yet, so that no command can correct them.
 */
export function routeRefusal(view: View, { isPlanned = false } = {}): RouteRefusal {
  return (service, { cluster, network, port }) => {
    const proxy = view.find(byName.service, proxyServiceName(cluster)).find(isProxyService);
    if (proxy === undefined) return undefined;
    const callee = workloadIn(view, service);
    // The rules of a network that does not exist yet are unknown.
    if (isPlanned && view.get("network", network) === undefined) return undefined;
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
