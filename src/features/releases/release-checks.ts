// The leader checks each blue-green update, with or without a client: it gathers the facts, and applies the verdict.

import { type ComparedPage, describeWorse, requestsOf, verdictOf } from "../../lib/release-rules/mod.ts";
import type { ReleasesView } from "../../swarm/manager/mod.ts";
import { awaitsSwitch, leaderVerdictOn, ReconcileLoop } from "../../swarm/shared/mod.ts";
import { applyVerdict, endComparison, type WriteOptions } from "./apply-verdict.ts";
import { type LeaderFacts, pageFactsOf, startFactsOf, taskFactsOf } from "./release-facts.ts";
import { candidatesOf, hasPreviousTasks, viewOf } from "./release-tasks.ts";
import { type CountRequests, RequestComparer } from "./request-comparer.ts";

export interface Proxies {
  /** Requests a service's front pages from these tasks and from those that serve. Undefined if no proxy has responded. */
  comparePages(request: { serviceId: string; taskIds: string[] }): Promise<readonly ComparedPage[] | undefined>;
  readonly countRequests: CountRequests;
}

type Options = WriteOptions & { readonly proxies: Proxies };

/** No event says that a page has begun to work. */
const pageIntervalMs = 1000;

export function checkReleases(options: Options): Disposable {
  const { objects, proxies } = options;
  // Each service has its own loop, because a page may hang.
  const loops = new Map<string, ReconcileLoop>();
  const comparers = new Map<string, RequestComparer>();

  function startLoop(id: string): ReconcileLoop {
    const comparer = comparers.getOrInsertComputed(id, () => new RequestComparer(objects, proxies.countRequests));
    const round = async () => {
      const view = viewOf(objects, id);
      if (view === undefined) return;

      comparer.follow(view);
      if (!hasPreviousTasks(view)) return await endComparison(view, options);

      const { recheckMs, ...facts } = await gatherFacts(view, { ...options, comparer });
      const verdict = verdictOf(facts);
      if (recheckMs !== undefined && verdict.kind !== "failed") loop.triggerAfter(recheckMs);

      const text = "fault" in verdict ? verdict.fault.text : facts.text;
      await applyVerdict({ verdict, text, comparison: comparer.state }, view, options);
    };
    const loop: ReconcileLoop = new ReconcileLoop(round, { ...options, name: "checks of releases" });
    return loop;
  }

  function follow(id: string): void {
    const service = objects.get("service", id);
    const isComparing = service !== undefined && leaderVerdictOn(service) === "comparing";
    const loop = loops.get(id);
    if (service === undefined) comparers.delete(id);

    if (service?.weftBlueGreen !== undefined || isComparing) {
      loops.set(id, loop ?? startLoop(id));
      loops.get(id)?.trigger();
    } else {
      loop?.[Symbol.dispose]();
      loops.delete(id);
    }
  }

  const stack = new DisposableStack();
  stack.defer(() => {
    for (const loop of loops.values()) loop[Symbol.dispose]();
  });
  stack.use(
    objects.changes.listen((changes) => {
      for (const change of changes) {
        if (change.kind === "service") follow(change.id);
        else if (change.kind === "task" && change.after !== undefined) follow(change.after.serviceId);
      }
    }),
  );
  for (const { id } of objects.list("service")) follow(id);
  return stack;
}

/** `recheckMs` is the time after which the facts may change without an event. */
async function gatherFacts(
  view: ReleasesView,
  { objects, proxies, comparer }: Options & { readonly comparer: RequestComparer },
): Promise<LeaderFacts & { readonly recheckMs?: number | undefined }> {
  const { service } = view;
  const facts = taskFactsOf(objects, service);
  // The rollback for a crash does not wait for the proxies.
  if (verdictOf(facts).kind === "failed") return facts;

  // A comparison may give the traffic back to the previous tasks, which is no second trial.
  if (!awaitsSwitch(service) || comparer.state !== undefined) {
    const recheckMs = await comparer.advance(view);
    const { state } = comparer;
    return {
      ...facts,
      requests: requestsOf(state),
      text: state?.kind === "worse" ? describeWorse(state) : "",
      recheckMs,
    };
  }

  const starting = startFactsOf(objects, view);
  if (starting !== undefined) return { ...facts, ...starting };

  const pages = await proxies.comparePages({ serviceId: service.id, taskIds: candidatesOf(view).map(({ id }) => id) });
  return { ...facts, ...pageFactsOf(objects, { view, pages }), recheckMs: pageIntervalMs };
}
