import { Socket } from "node:net";
import type { NetworkModule } from "../../../core/network/mod.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { HttpCalls } from "../../../lib/wire/gen/node_http_pb.ts";
import type { Feature, HostModules } from "../../../swarm/feature/mod.ts";
import { type NodeHandlers, provide } from "../../../swarm/shared/mod.ts";
import { findHaproxyProblem, haproxyProblem } from "../haproxy/program.ts";
import { httpMetrics } from "../metrics.ts";
import { orderCertificate } from "../orders/authority.ts";
import { resolveAddresses } from "../orders/dns-changes.ts";
import { type OrdersOptions, runOrders } from "../orders/orders.ts";
import { readRenewalWindows } from "../orders/renewal-info.ts";
import { ordersSwarm } from "../proxies/orders.ts";
import { isOutdatedProxy } from "../proxies/outdated.ts";
import { httpKinds } from "../proxies/records.ts";
import { HttpProxy } from "../proxy.ts";
import { supervisorVersion } from "../proxy-container.ts";
import { withProxyImage } from "../proxy-image.ts";
import { ableLabel } from "../proxy-service.ts";
import { ReceivedRoutes } from "../received-routes.ts";
import { httpRoutingSwarmHooks } from "../swarm-hooks.ts";
import { protectionWarnings, rollbackWarnings } from "./route-protection.ts";
import { httpRoutes, routeWarnings } from "./routes.ts";

export const httpRoutingFeature: Feature<{ readonly proxies: HttpProxy }, { readonly receivedRoutes: ReceivedRoutes }> =
  {
    async prepare({ logOf }) {
      // The node's first description must already say whether proxies can run here.
      await findHaproxyProblem();
      return { receivedRoutes: new ReceivedRoutes(logOf("http")) };
    },
    start(modules, stack) {
      const proxies = stack.use(openProxies(modules, modules.receivedRoutes));
      stack.use(startOrders(modules));
      return { proxies };
    },
    swarmHooks: ({ receivedRoutes }) => httpRoutingSwarmHooks(receivedRoutes),
    calls: ({ networkOpened }, started) =>
      provide(
        HttpCalls,
        httpHandlers(networkOpened, async () => (await started).proxies),
      ),
    engineLabels: () => (haproxyProblem() === undefined ? { [ableLabel.name]: ableLabel.value } : {}),
    proxyVersion: supervisorVersion,
    taskImages: withProxyImage,
    metrics: httpMetrics,
    routes: httpRoutes,
    recordKinds: httpKinds,
    isOutdated: isOutdatedProxy,
    serviceWarnings: async (change, modules) => [
      ...protectionWarnings(change, modules),
      ...rollbackWarnings(change),
      ...routeWarnings(change.after, modules),
    ],
  };

function openProxies({ containers, kernel, network, clock, logOf }: HostModules, routes: ReceivedRoutes): HttpProxy {
  const openSocket = (id: string) => {
    const { sandboxId } = containers.find(id);
    const sandbox = sandboxId === undefined ? undefined : network.containers.sandbox(sandboxId);
    if (sandbox === undefined) throw new EngineError("conflict", `container ${id} is not running`);
    return new Socket({ fd: kernel.openUnbound({ path: sandbox.netnsPath }, "tcp4") });
  };
  const { node: networks, policy } = network;
  return new HttpProxy({ containers, networks, policy, routes, openSocket, clock, log: logOf("http") });
}

/** Orders certificates while this node leads. */
function startOrders({ config, environment, swarm, networks, clock, logOf }: HostModules) {
  const directory = `${config().execRoot}/lego`;
  const order: OrdersOptions["order"] = (account, request, signal) =>
    orderCertificate(account, { ...request, environment: environment(), directory }, signal);
  const renewalWindows: OrdersOptions["renewalWindows"] = (account, ids, signal) =>
    readRenewalWindows(account, { ids, environment: environment() }, signal);
  const orders = { order, renewalWindows, resolve: resolveAddresses, clock, log: logOf("http") };
  const sources = { swarm, networks, clock };
  return swarm.leaderJobs.add("certificates", (term) => runOrders({ ...orders, swarm: ordersSwarm(sources) }, term));
}

function httpHandlers(
  network: Promise<NetworkModule>,
  proxies: () => Promise<HttpProxy>,
): NodeHandlers<typeof HttpCalls> {
  return {
    reportProxies: async (_request, until) => ({ proxies: await (await proxies()).reports(until) }),
    reportClosedPorts: async () => ({ ports: await (await network).node.closedMeshPorts() }),
    awaitRefusal: async ({ taskId }, until) => ({ reason: await (await proxies()).awaitRefusal(taskId, until) }),
    awaitTasks: async ({ serviceIds }, until) => {
      await (await proxies()).untilReached(serviceIds, until);
      return {};
    },
    probePages: async ({ serviceIds }, until) => ({ pages: await (await proxies()).probePages(serviceIds, until) }),
    comparePages: async (request, until) => ({ pages: await (await proxies()).comparePages(request, until) }),
    countRequests: async (request, until) => ({ seconds: await (await proxies()).countRequests(request, until) }),
    reportTraffic: async () => ({
      routes: (await (await proxies()).traffic()).map((one) => ({ ...one, otherRoutes: [...one.otherRoutes] })),
    }),
  };
}
