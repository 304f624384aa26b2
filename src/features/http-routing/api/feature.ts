import { Socket } from "node:net";
import type { HostContainers } from "../../../core/engine/mod.ts";
import type { Kernel } from "../../../core/kernel/mod.ts";
import type { NetworkModule } from "../../../core/network/mod.ts";
import {
  HttpProxy,
  type OrdersOptions,
  orderCertificate,
  ordersSwarm,
  type ReceivedRoutes,
  readRenewalWindows,
  resolveAddresses,
  runOrders,
} from "../mod.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import type { OpenSwarm } from "../../../swarm/node/mod.ts";
import type { ModuleContext } from "../../../server/daemon/modules/context.ts";

/** Opens the proxy for HTTP requests to services, and on managers what orders its certificates. */
export function openHttpRouting(
  { base: { clock }, log, options: { config } }: ModuleContext,
  {
    containers,
    kernel,
    network,
    swarm,
    routes,
  }: {
    readonly containers: HostContainers;
    readonly kernel: Pick<Kernel, "openUnbound">;
    readonly network: NetworkModule;
    readonly swarm: OpenSwarm;
    readonly routes: ReceivedRoutes;
  },
): AsyncDisposable & { readonly proxies: HttpProxy } {
  const stack = new AsyncDisposableStack();
  const openSocket = (id: string) => {
    const { sandboxId } = containers.find(id);
    const sandbox = sandboxId === undefined ? undefined : network.containers.sandbox(sandboxId);
    if (sandbox === undefined) throw new EngineError("conflict", `container ${id} is not running`);
    return new Socket({ fd: kernel.openUnbound({ path: sandbox.netnsPath }, "tcp4") });
  };
  const proxies = stack.use(
    new HttpProxy({
      containers,
      networks: network.node,
      policy: network.policy,
      routes,
      openSocket,
      clock,
      log: log("http"),
    }),
  );
  const environment = () => ({ ...process.env, ...config().registry.proxyEnvironment });
  const order: OrdersOptions["order"] = (account, request, signal) =>
    orderCertificate(
      account,
      { ...request, environment: environment(), directory: `${config().execRoot}/lego` },
      signal,
    );
  const renewalWindows: OrdersOptions["renewalWindows"] = (account, ids, signal) =>
    readRenewalWindows(account, { ids, environment: environment() }, signal);
  const orders = { order, renewalWindows, resolve: resolveAddresses, clock, log: log("http") };
  const sources = { swarm, networks: network.networks, clock };
  stack.use(
    swarm.leaderJobs.add("certificates", (term) => runOrders({ ...orders, swarm: ordersSwarm(sources) }, term)),
  );
  return { proxies, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}
