// Applies a plan: first networks, secrets and configs, then the services in the order of their dependencies.
import { systemClock } from "../../base/clock.ts";
import { EngineError, messageOf } from "../../base/errors.ts";
import { getOwn } from "../../base/records.ts";
import { compareCopies, noFiles } from "../folders/folder-copies.ts";
import { replacingImages, withOverwrite } from "../folders/folder-users.ts";
import type { Containers } from "../observe/containers.ts";
import type { DockerApi } from "../observe/docker-api.ts";
import { findService, observeStack, observeSwarm, type StackState, tasksOf } from "../observe/observe.ts";
import { isOneShot } from "../observe/progress.ts";
import { taskProbes } from "../observe/task-probes.ts";
import { planHandovers, prerequisitesOf } from "../plan/handovers.ts";
import { rollbackSpec } from "../plan/image-volumes.ts";
import { withConstraints } from "../plan/placement.ts";
import { type Change, type Deployment, specFor } from "../plan/plan.ts";
import { filesOf, releasesIn } from "../releases/releases.ts";
import { generatedLabel, isJob, type ServiceSpec, stackLabel, swarmName } from "../stack/model.ts";
import { withDynamicRange } from "../stack/networks.ts";
import { awaitRoutes, type RouteSources } from "./await-routes.ts";
import { type ConvergeOptions, converge, type Step } from "./converge.ts";
import { describeFailure } from "./describe-failure.ts";
import { describeOutages } from "./outages.ts";
import { putService } from "./put-service.ts";
import { type Applied, planRollback, safeToUndo, type Undo } from "./rollback.ts";
import { StartMonitor } from "./start-monitor.ts";

export interface RollOutOptions extends Deployment, Omit<ConvergeOptions, "stack"> {
  readonly changes: readonly Change[];
  readonly containers: Containers;
  readonly shouldRollBack: boolean;
  /** Without this, HTTP routes are not checked. */
  readonly routes?: RouteSources;
  /** Called when all changes are made, even if unchanged services have failed. */
  readonly onDeployed?: () => Promise<void>;
}

export class ServiceFailure extends EngineError {
  /** Its name in the swarm. */
  readonly service: string;

  constructor(service: string, outcome: string) {
    super("conflict", `the deployment failed at ${service}; ${outcome}`);
    this.service = service;
  }
}

/**
 * If it is interrupted, the swarm stays as it is, and the next run goes on from there.
 * @throws {EngineError} after it has reported a failure, and rolled back if a change has caused it.
 */
export async function rollOut(options: RollOutOptions, signal: AbortSignal): Promise<void> {
  const { api, stack, images, changes, containers, report } = options;
  const actionFor = (kind: Change["kind"], name: string) =>
    changes.find((one) => one.kind === kind && one.name === name)?.action;
  for (const network of stack.networks) {
    if (actionFor("network", network.Name) !== "create") continue;
    const spec = withDynamicRange(network, stack);
    const created = await api.call<{ readonly Warning?: string }>("POST", "/networks/create", spec);
    if (created.Warning) report(`${network.Name}: warning: ${created.Warning}`);
  }
  for (const { kind, spec } of stack.files) {
    if (actionFor(kind, spec.Name) === "create") await api.call("POST", `/${kind}s/create`, spec);
  }
  const swarm = await observeSwarm(api, stack.name);
  const context = { ...options, stack: stack.name };
  const orphans = new Set(changes.flatMap(({ action, name }) => (action === "remove" ? name : [])));
  const handovers = planHandovers(stack, swarm.services);
  const prerequisites = prerequisitesOf(stack, handovers);
  const applied: Applied[] = [];
  const prune = async (name: string) => {
    if (!orphans.delete(name)) return;
    await api.call("DELETE", `/services/${name}`);
    applied.push({ name, before: findService(swarm, name)?.Spec, after: undefined });
    report(`${name}: removed`);
  };
  const apply = async (next: ServiceSpec, monitor: StartMonitor, state: StackState) => {
    await monitor.observePredecessor(tasksOf(swarm, next.Name));
    for (const { from, to } of handovers) if (to === next.Name) await prune(from);
    const deployed = findService(swarm, next.Name)?.Spec;
    const before = deployed && rollbackSpec(deployed, { next, containers });
    // The first write becomes the previous spec, so that `docker service rollback` keeps adopted volumes too.
    const specs = before === undefined || before === deployed ? [next] : [before, next];
    const observed = handovers.length === 0 && specs.length === 1 ? state : undefined;
    for (const spec of specs) {
      const refusal = await putService(spec, { ...context, observed }, signal);
      if (refusal !== undefined) return refusal;
    }
    applied.push({ name: next.Name, before, after: next, isOneShot: isOneShot(swarm, next.Name) });
    return undefined;
  };
  const unconstrained: ServiceSpec[] = [];
  const steps = stack.services.map((service): Step => {
    const spec = specFor(service, { swarm, images });
    const action = actionFor("service", spec.Name);
    const isForced =
      action === "run" || changes.some(({ name, fields }) => name === spec.Name && fields?.includes("ForceUpdate"));
    const ForceUpdate = (spec.TaskTemplate.ForceUpdate ?? 0) + (isForced ? 1 : 0);
    const next = { ...spec, TaskTemplate: { ...spec.TaskTemplate, ForceUpdate } };
    const first = service.firstConstraints && withConstraints(next, service.firstConstraints);
    if (action && first && !isJob(next)) unconstrained.push(next);
    const monitor = new StartMonitor(next, {
      probes: taskProbes(api, spec.Name),
      clock: systemClock,
      report: (text) => report(`${spec.Name}: ${text}`),
    });
    return {
      name: spec.Name,
      dependencies: prerequisites.get(spec.Name) ?? [],
      strictDependencies: service.strictDependencies.map((name) => swarmName(stack.name, name)),
      isChanged: action === "create" || action === "update",
      apply: action && ((state) => apply(withOverwrite(first ?? next, stack.overwritingImages), monitor, state)),
      monitor: action && monitor,
    };
  });
  const result = await converge(steps, context, signal);
  for (const problem of result.kind === "failed" ? [result.failure] : result.unrelated) {
    for (const line of await describeFailure(api, problem)) report(line);
  }
  const undo = async (failed: ReadonlySet<string>, unserved: readonly string[] = []) => {
    const outcome = options.shouldRollBack
      ? await rollBack(
          planRollback(applied, { failed, handovers, prerequisites }),
          { ...context, forward: steps },
          signal,
        )
      : "nothing was rolled back; weft rollback returns to the last release";
    const changed = options.shouldRollBack ? await describeChangedFolders(api, applied, stack.name) : "";
    await removeUnusedFiles(api, stack.name);
    const release = releasesIn(swarm.files.config, stack.name).findLast(({ isDeployed }) => isDeployed)?.number;
    const now = await observeStack(api, stack.name);
    const outages = describeOutages(applied, { stack: stack.name, before: swarm, now, release, unserved });
    return { outcome: `${outcome}${changed}`, outages };
  };
  if (result.kind === "failed") {
    const { outcome, outages } = await undo(result.failed.union(safeToUndo(applied, result.overdue)));
    throw new ServiceFailure(result.failure.name, `${outcome}${outages}`);
  }
  for (const spec of unconstrained) {
    const refusal = await putService(spec, context, signal);
    if (refusal !== undefined)
      report(`${spec.Name}: warning: it stays tied to its node until the next deployment: ${refusal}`);
  }
  for (const name of orphans) await prune(name);
  const { routes } = options;
  const { faults, regressed } =
    routes === undefined || result.unrelated.length > 0
      ? { faults: "", regressed: [] }
      : await awaitRoutes({ ...options, ...routes, services: steps.map(({ name }) => name) }, signal);
  if (regressed.length > 0) {
    const { outcome, outages } = await undo(safeToUndo(applied, regressed), regressed);
    throw new EngineError("conflict", `the deployment failed at these routes; ${outcome}:${faults}${outages}`);
  }
  await options.onDeployed?.();
  await removeUnusedFiles(api, stack.name);
  if (result.unrelated.length > 0) {
    const names = result.unrelated.map(({ name }) => name).join(", ");
    throw new EngineError("conflict", `all changes are deployed, but these unchanged services have failed: ${names}`);
  }
  if (faults !== "")
    throw new EngineError("conflict", `all changes are deployed, but these routes are not served:${faults}`);
}

/** @returns a sentence about the result. */
async function rollBack(
  plan: readonly Undo[],
  options: ConvergeOptions & { readonly forward: readonly Step[] },
  signal: AbortSignal,
): Promise<string> {
  const { api, report } = options;
  if (plan.length === 0) return "no service was changed";
  report("Rolling back");
  const steps: Step[] = [];
  const problems: string[] = [];
  const stuck = new Set<string>();
  for (const undo of plan) {
    const { name } = undo;
    try {
      if (undo.kind === "leave") report(`${name}: not rolled back: ${undo.reason}`);
      else if (undo.kind === "remove") {
        await api.call("DELETE", `/services/${name}`);
        report(`${name}: removed`);
      } else {
        const holder = undo.after.find((other) => stuck.has(other));
        const refusal =
          holder === undefined ? await putService(undo.spec, options, signal) : `${holder} has replaced it`;
        if (refusal !== undefined) throw new EngineError("conflict", refusal);
        const monitor = options.forward.find((step) => step.name === name)?.monitor?.forRollback(undo.spec);
        const apply = async () => undefined;
        steps.push({ name, dependencies: [], strictDependencies: [], isChanged: true, apply, monitor });
      }
    } catch (error) {
      signal.throwIfAborted();
      stuck.add(name);
      problems.push(`${name}: ${messageOf(error)}`);
    }
  }
  const result = await converge(steps, options, signal);
  if (result.kind === "failed") problems.push(`${result.failure.name}: ${result.failure.reason}`);
  if (problems.length > 0) return `the rollback failed too: ${problems.join("; ")}`;
  const left = plan.flatMap(({ kind, name }) => (kind === "leave" ? name : []));
  if (left.length === plan.length) return "nothing was rolled back";
  return left.length === 0 ? "it was rolled back" : `it was rolled back, except for ${left.join(", ")}`;
}

/** @returns a clause for each volume that has the files of the failed deployment after its rollback. */
export async function describeChangedFolders(
  api: DockerApi,
  applied: readonly Applied[],
  stack: string,
): Promise<string> {
  const images = replacingImages(applied);
  if (images.size === 0) return "";
  const swarm = await observeSwarm(api, stack);
  let text = "";
  for (const [volume, image] of images) {
    const { found, error } = await compareCopies(api, { volume, listing: noFiles, swarm });
    if (found.some((copy) => copy.image === image)) text += `; the volume ${volume} keeps the files of this deployment`;
    else if (error !== undefined) text += `; the files of the volume ${volume} could not be checked on ${error}`;
  }
  return text;
}

/** Those of the previous specs and of releases stay, so that `docker service rollback` and `weft rollback` work. */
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
  const released = new Set(
    releasesIn(files.config, stack).flatMap(({ content }) => (content ? filesOf(content).map(({ name }) => name) : [])),
  );
  for (const kind of ["secret", "config"] as const) {
    for (const { ID, Spec } of files[kind]) {
      const isOurs = getOwn(Spec.Labels, stackLabel) === stack && getOwn(Spec.Labels, generatedLabel) !== undefined;
      // The manager refuses if another stack's service uses it.
      if (isOurs && !used.has(ID) && !released.has(Spec.Name))
        await api.call("DELETE", `/${kind}s/${ID}`).catch(() => {});
    }
  }
}
