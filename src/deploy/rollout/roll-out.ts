// Applies a plan: first networks, secrets and configs, then the services in the order of their dependencies.
import { EngineError, messageOf } from "../../base/errors.ts";
import { getOwn } from "../../base/records.ts";
import { generatedLabel, isJob, type ServiceSpec, stackLabel } from "../stack/model.ts";
import { type ConvergeOptions, converge, type Failure, type Step } from "./converge.ts";
import type { DockerApi, Service } from "./docker-api.ts";
import { observeStack, observeSwarm } from "./observe.ts";
import { type Change, type Deployment, findService, specFor } from "./plan.ts";
import { lastLogLines } from "./task-log.ts";

type RollOutOptions = Deployment & Omit<ConvergeOptions, "stack"> & { readonly changes: readonly Change[] };

/**
 * If it is interrupted, the swarm stays as it is, and the next run goes on from there.
 * @throws {EngineError} after it has reported a failure and rolled back.
 */
export async function rollOut(options: RollOutOptions, signal: AbortSignal): Promise<void> {
  const { api, stack, images, changes, report } = options;
  const actionFor = (kind: Change["kind"], name: string) =>
    changes.find((one) => one.kind === kind && one.name === name)?.action;
  for (const network of stack.networks) {
    if (actionFor("network", network.Name) === "create") await api.call("POST", "/networks/create", network);
  }
  for (const { kind, spec } of stack.files) {
    if (actionFor(kind, spec.Name) === "create") await api.call("POST", `/${kind}s/create`, spec);
  }
  const swarm = await observeSwarm(api, stack.name);
  const applied = new Set<string>();
  const steps = stack.services.map((service): Step => {
    const spec = specFor(service, { swarm, images });
    const action = actionFor("service", spec.Name);
    const ForceUpdate = (spec.TaskTemplate.ForceUpdate ?? 0) + (action === "run" ? 1 : 0);
    const apply = async (current: Service | undefined) => {
      await putService({ ...spec, TaskTemplate: { ...spec.TaskTemplate, ForceUpdate } }, { ...options, current });
      applied.add(spec.Name);
    };
    const dependencies = service.dependencies.map((name) => `${stack.name}_${name}`);
    return { name: spec.Name, dependencies, apply: action === undefined ? undefined : apply };
  });
  const failure = await converge(steps, { ...options, stack: stack.name }, signal).catch((error: unknown) => {
    if (error instanceof Refusal) return error.failure;
    throw error;
  });
  if (failure !== undefined) {
    await reportFailure(failure, options);
    const outcome = await rollBack({ applied, before: swarm.services }, options, signal);
    await removeUnusedFiles(api, stack.name);
    throw new EngineError("conflict", `the deployment failed at ${failure.name}; ${outcome}`);
  }
  for (const { action, name } of changes) {
    if (action !== "remove") continue;
    await api.call("DELETE", `/services/${name}`);
    report(`${name}: removed`);
  }
  await removeUnusedFiles(api, stack.name);
}

/** The manager has refused a service's spec. */
class Refusal extends Error {
  readonly failure: Failure;

  constructor(name: string, cause: EngineError) {
    super(cause.message, { cause });
    this.failure = { name, reason: cause.message, task: undefined };
  }
}

/** The orchestrator also writes the service, so its version may be outdated before the request arrives. */
const maxAttempts = 3;

async function putService(
  spec: ServiceSpec,
  { api, report, current }: Pick<RollOutOptions, "api" | "report"> & { readonly current: Service | undefined },
): Promise<void> {
  for (let attempt = 1, service = current; ; attempt++) {
    const path =
      service === undefined ? "/services/create" : `/services/${service.ID}/update?version=${service.Version.Index}`;
    try {
      const { Warnings } = await api.call<{ readonly Warnings?: readonly string[] | null }>("POST", path, spec);
      for (const warning of Warnings ?? []) report(`${spec.Name}: warning: ${warning}`);
      return;
    } catch (error) {
      if (!(error instanceof EngineError) || error.code === "unavailable") throw error;
      const latest = service && (await api.call<Service>("GET", `/services/${service.ID}`));
      if (latest?.Version.Index === service?.Version.Index || attempt === maxAttempts)
        throw new Refusal(spec.Name, error);
      service = latest;
    }
  }
}

async function reportFailure({ name, reason, task }: Failure, { api, report }: RollOutOptions): Promise<void> {
  report(`${name} failed: ${reason}`);
  const hasRun = task?.NodeID !== undefined && task.Status.State !== "rejected";
  for (const line of hasRun ? await lastLogLines(api, task) : []) report(`  | ${line}`);
}

/**
 * Removes the services that were created, and gives the others their earlier specs. Jobs keep theirs, because an update
 * would run the earlier job again.
 * @returns a sentence about the result.
 */
async function rollBack(
  { applied, before }: { readonly applied: ReadonlySet<string>; readonly before: readonly Service[] },
  options: RollOutOptions,
  signal: AbortSignal,
): Promise<string> {
  const { api, stack, report } = options;
  if (applied.size === 0) return "no service was changed";
  report("Rolling back");
  const steps: Step[] = [];
  const problems: string[] = [];
  const state = await observeStack(api, stack.name);
  for (const name of applied) {
    const earlier = findService({ services: before }, name)?.Spec;
    try {
      if (earlier === undefined) await api.call("DELETE", `/services/${name}`);
      else if (!isJob(earlier)) await putService(earlier, { ...options, current: findService(state, name) });
      if (earlier === undefined) report(`${name}: removed`);
      else if (isJob(earlier)) report(`${name}: this job has run, and is not undone`);
      else steps.push({ name, dependencies: [], apply: async () => {} });
    } catch (error) {
      signal.throwIfAborted();
      problems.push(`${name}: ${messageOf(error)}`);
    }
  }
  const failure = await converge(steps, { ...options, stack: stack.name }, signal);
  if (failure !== undefined) problems.push(`${failure.name}: ${failure.reason}`);
  return problems.length === 0 ? "it was rolled back" : `the rollback failed too: ${problems.join("; ")}`;
}

/** Those of the previous specs stay, so that `docker service rollback` works. */
async function removeUnusedFiles(api: DockerApi, stack: string): Promise<void> {
  const { services, files } = await observeSwarm(api, stack);
  const containers = services.flatMap(({ Spec, PreviousSpec = Spec }) =>
    [Spec, PreviousSpec].map((spec) => spec.TaskTemplate.ContainerSpec),
  );
  const used = new Set(
    containers.flatMap(({ Secrets = [], Configs = [] }) => [
      ...Secrets.map((one) => one.SecretID),
      ...Configs.map((one) => one.ConfigID),
    ]),
  );
  for (const kind of ["secret", "config"] as const) {
    for (const { ID, Spec } of files[kind]) {
      const isOurs = getOwn(Spec.Labels, stackLabel) === stack && getOwn(Spec.Labels, generatedLabel) !== undefined;
      // The manager refuses if another stack's service uses it.
      if (isOurs && !used.has(ID)) await api.call("DELETE", `/${kind}s/${ID}`).catch(() => {});
    }
  }
}
