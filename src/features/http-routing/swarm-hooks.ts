import type { Node, Service, Task } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { invalid } from "../../swarm/manager/mod.ts";
import type {
  AttachmentRequest,
  FeedListener,
  NodeContext,
  PreparedTask,
  SwarmFeature,
  View,
} from "../../swarm/shared/mod.ts";
import { misspeltSignIns } from "./protection/ineffective-labels.ts";
import { plainPasswordsMigration } from "./protection/plain-passwords.ts";
import { openedRoutes } from "./protection/route-openings.ts";
import { planRouteRollback, protectRoutes } from "./protection/route-verdict.ts";
import { preloadRouting } from "./protection/routing.ts";
import { servedRoutersMigration } from "./proxies/migration.ts";
import { isOutdatedProxy } from "./proxies/outdated.ts";
import { withSupervisor } from "./proxy-container.ts";
import { isProxyTask } from "./proxy-service.ts";
import { routeFeed } from "./route-feed.ts";
import { isRouted } from "./service.ts";

/** @param routes gets the routes for this node's proxies. */
export function httpRoutingSwarmHooks(routes: FeedListener): SwarmFeature {
  return {
    migrations: [servedRoutersMigration, plainPasswordsMigration],
    admitService(_draft, { before, after, isRollback }) {
      if (after !== undefined && !isRollback) checkSignInSpelling(after, before);
    },
    completeWrite(draft, change) {
      if (change.kind === "service") protectRoutes(draft, change);
    },
    planRollback: planRouteRollback,
    ownsAttachment: isOfProxy,
    eventAttributes: openedRoutes,
    feed: routeFeed(routes),
    completeTask: withProxyVersion,
    isOutdated: isOutdatedProxy,
    prepareTask: prepareProxy,
    startOnNode: preloadRoutes,
  };
}

/** A service that has such a label already can still be updated. @throws {ConnectError} */
function checkSignInSpelling(service: Service, before: Service | undefined): void {
  const mistakesOf = (one: Service | undefined) =>
    one !== undefined && isRouted(one) ? misspeltSignIns(one.spec?.annotations?.labels ?? {}) : [];
  const added = mistakesOf(service).find((mistake) => !mistakesOf(before).includes(mistake));
  if (added !== undefined) throw invalid(added);
}

/** The proxies reach services on any network. */
function isOfProxy(view: View, { nodeId, containerId }: AttachmentRequest): boolean {
  return view.tasksOf("node", nodeId).some((task) => {
    const runtime = task.status?.runtimeStatus;
    return runtime?.case === "container" && runtime.value.containerId === containerId && isProxyTask(task);
  });
}

function withProxyVersion(task: Task, node: Node | undefined): Task {
  return isProxyTask(task) ? { ...task, weftProxyVersion: node?.description?.weftProxyVersion ?? "" } : task;
}

function prepareProxy(task: Task): PreparedTask | undefined {
  const runtime = task.spec?.runtime;
  if (runtime?.case !== "container" || !isProxyTask(task)) return undefined;

  return { container: withSupervisor(runtime.value), identity: { isHttpProxy: true } };
}

/** A manager reads the routes of all services ahead of the first write that needs them. */
function preloadRoutes({ objects, scope }: NodeContext): void {
  if (objects === undefined) return;
  scope.run("http-routes", async (signal) => {
    // After an error, the first change of a service reads the rest and reports it.
    await preloadRouting(objects, signal).catch(() => {});
  });
}
