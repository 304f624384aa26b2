// Starts what a one-off container depends on, creates its service, and follows its task.
import { EngineError } from "../../../lib/base/errors.ts";
import { type DockerApi, orRefusal, type Service, type Task, withFilters } from "../observe/docker-api.ts";
import { observeSwarm } from "../observe/observe.ts";
import { watchChanges } from "../observe/watch.ts";
import { specFor } from "../plan/plan.ts";
import type { PreparedDeployment } from "../plan/prepare.ts";
import { selectServices } from "../plan/selection.ts";
import type { WaitOptions } from "../rollout/put-service.ts";
import { rollOut, ServiceFailure } from "../rollout/roll-out.ts";
import type { Stack } from "../stack/model.ts";
import { type OneOffCommand, planOneOff } from "./one-off.ts";

/** The leader removes a one-off service that has not been updated for 30 seconds. */
const renewalMs = 5000;

/** Waits for services that are deployed, and changes none. @throws {EngineError} if one of them has failed. */
export async function awaitServices(stack: Stack, options: WaitOptions, signal: AbortSignal): Promise<void> {
  const unchanged = {
    changes: [],
    images: new Map(),
    containers: new Map(),
    shouldPrune: false,
    shouldRollBack: false,
  };
  await rollOut({ ...options, ...unchanged, stack }, signal).catch((error: unknown) => {
    if (!(error instanceof ServiceFailure)) throw error;
    throw new EngineError("conflict", `the dependency ${error.service} has failed; --no-deps runs without it`);
  });
}

interface StartOptions extends WaitOptions {
  /** The whole project. */
  readonly stack: Stack;
  readonly service: string;
  /** The checked plan for the service and its missing dependencies. The service itself is not deployed. */
  readonly deployment: PreparedDeployment;
  readonly run: OneOffCommand;
}

/** @returns the id and name of the one-off service. */
export async function createOneOff(options: StartOptions, signal: AbortSignal) {
  const { api, deployment, report, run } = options;
  const [translated, planned] = [options.stack, deployment.stack].map(({ services }) =>
    services.find(({ name }) => name === options.service),
  );
  if (translated === undefined || planned === undefined) throw new TypeError(`${options.service} is not in the plan`);
  const others = new Set(deployment.stack.services.flatMap((one) => (one === planned ? [] : one.name)));
  const stack = { ...selectServices(deployment.stack, others), networks: deployment.stack.networks };
  const lacksNetwork = deployment.changes.some(({ kind }) => kind === "network");
  if (others.size > 0 || lacksNetwork)
    await rollOut({ ...options, ...deployment, stack, shouldRollBack: true }, signal);

  const context = { translated, stack: deployment.stack, swarm: await observeSwarm(api, stack.name), run };
  const { service, files } = planOneOff(planned, context);
  for (const { kind, spec } of files) await api.call("POST", `/${kind}s/create`, spec);
  const swarm = files.length === 0 ? context.swarm : await observeSwarm(api, stack.name);
  const spec = specFor(service, { swarm, images: deployment.images });
  const created = await orRefusal(
    api.call<{ readonly ID: string; readonly Warnings?: readonly string[] | null }>("POST", "/services/create", spec),
  );
  if (created instanceof EngineError) {
    for (const { kind, spec: file } of files) await orRefusal(api.call("DELETE", `/${kind}s/${file.Name}`));
    throw created;
  }
  for (const warning of created.Warnings ?? []) report(`warning: ${warning}`);
  return { id: created.ID, name: spec.Name };
}

/** Renews the service's lease. Its disposal removes the service. */
export function holdOneOff(
  api: DockerApi,
  { id, cleanUpApi }: { readonly id: string; readonly cleanUpApi: () => DockerApi },
): AsyncDisposable {
  const renew = async () => {
    const { Version, Spec } = await api.call<Service>("GET", `/services/${id}`);
    await api.call("POST", `/services/${id}/update?version=${Version.Index}`, Spec);
  };
  // If renewals keep failing, the task is stopped, and that is reported.
  const timer = setInterval(() => void renew().catch(() => {}), renewalMs);
  return {
    async [Symbol.asyncDispose]() {
      clearInterval(timer);
      // If the manager cannot be reached, the lease expires.
      await cleanUpApi()
        .call("DELETE", `/services/${id}`)
        .catch(() => {});
    },
  };
}

export function hasEnded({ Status }: Task): boolean {
  return ["complete", "failed", "rejected", "shutdown", "orphaned"].includes(Status.State);
}

/**
 * Waits until the service's first task has ended, or fulfils a condition. A later task, as after the move of a volume,
 * never starts.
 * @throws {EngineError} with the task's state at the timeout.
 */
export async function awaitOneOff(
  id: string,
  { api, timeoutMs, report, until }: WaitOptions & { readonly until: (task: Task) => boolean },
  signal: AbortSignal,
): Promise<Task> {
  using changes = await watchChanges(api);
  const deadline = performance.now() + timeoutMs;
  for (let reported: string | undefined; ;) {
    const tasks = await api.call<readonly Task[]>("GET", withFilters("/tasks", { service: [id] }));
    const [task] = tasks.toSorted((a, b) => Date.parse(a.CreatedAt) - Date.parse(b.CreatedAt));
    if (task !== undefined && (hasEnded(task) || until(task))) return task;
    const { State = "new", Err } = task?.Status ?? {};
    if (performance.now() >= deadline)
      throw new EngineError("unavailable", `the container is still ${State}${Err ? `: ${Err}` : ""}; it is removed`);
    if (Err && Err !== reported) report(Err);
    reported = Err;
    await changes.next(deadline - performance.now(), signal);
  }
}
