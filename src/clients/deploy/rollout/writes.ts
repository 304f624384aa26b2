// Makes the changes that a rollout's machine asks for, and notes them in the release.

import { messageOf } from "../../../lib/base/errors.ts";
import { leaderMayDropAdoptedVolumes } from "../../../lib/base/weft-0.9/adopted-volumes.ts";
import type { ReleaseProgress } from "../../../lib/release-records/mod.ts";
import { withOverwrite } from "../folders/folder-users.ts";
import { differences } from "../observe/differences.ts";
import type { Service } from "../observe/docker-api.ts";
import { findService } from "../observe/observe.ts";
import { withConstraints } from "../plan/placement.ts";
import { withKeptPorts } from "../plan/port-moves.ts";
import { withProtectionOf } from "../stack/kept-protection.ts";
import { holdsUnsharedData, isJob, type Stack } from "../stack/model.ts";
import { withDynamicRange } from "../stack/networks.ts";
import type { PlannedDeployment } from "./begin.ts";
import type { Observation, RolloutPlan } from "./model.ts";
import { putService, type WaitOptions } from "./put-service.ts";
import { reportRemark } from "./report-line.ts";
import type { Applied, Undo } from "./rollback.ts";

interface Writer extends WaitOptions {
  readonly stack: string;
  readonly project: Stack;
  readonly plan: RolloutPlan;
  readonly progress: ReleaseProgress & {
    readonly begun: string[];
    readonly updates: ReleaseProgress["updates"][number][];
  };
  /** Undefined if the release is not recorded. */
  readonly store: ((progress: ReleaseProgress) => Promise<void>) | undefined;
  /** Gets the manager's reasons, by service. */
  readonly refusals: Map<string, string>;
}

export async function createObjects({ api, stack, changes, report }: PlannedDeployment & WaitOptions): Promise<void> {
  const isNew = (kind: string, name: string) => changes.some((one) => one.kind === kind && one.name === name);
  for (const network of stack.networks.filter(({ Name }) => isNew("network", Name))) {
    const spec = withDynamicRange(network, stack);
    const created = await api.call<{ readonly Warning?: string }>("POST", "/networks/create", spec);
    const warnings = created.Warning ? created.Warning.split("\n") : [];
    for (const text of warnings) reportRemark(report, { subject: network.Name, kind: "warning", text });
  }
  for (const { kind, spec } of stack.files)
    if (isNew(kind, spec.Name)) await api.call("POST", `/${kind}s/create`, spec);
}

/** The progress is stored before each write, so that it has every change that may have been made. */
export async function apply(
  run: Writer,
  { change, seen }: { change: Applied; seen: Observation },
  signal: AbortSignal,
) {
  const { name, before, after, isOneShot } = change;
  const { progress, project } = run;
  const { baseline, steps } = run.plan;
  const isContinued = progress.begun.includes(name);
  if (!isContinued && steps.find((step) => step.name === name)?.isChanged !== false) progress.begun.push(name);
  if (after === undefined) {
    await run.store?.(progress);
    return await remove(run, name);
  }
  // The leader goes back one service at a time, which must neither run a job nor take data from another service.
  const canGoBack = !isJob(after) && !isOneShot && !baseline.handovers.some(({ from }) => from === name);
  // The first write becomes the previous spec, so that a rollback skips an interrupted release.
  const deployed = findService(seen.state, name)?.Spec;
  const previous = before && withProtectionOf(deployed, before);
  const differs = previous && differences(previous, deployed ?? previous).length > 0;
  const needsPrevious = differs && (isContinued ? canGoBack && !holdsUnsharedData(after) : leaderMayDropAdoptedVolumes);
  const constraints = project.services.find(({ spec }) => spec.Name === name)?.firstConstraints;
  const keeping = withKeptPorts(after, deployed, project);
  const spec = withOverwrite(constraints ? withConstraints(keeping, constraints) : keeping, project.overwritingImages);
  const observed = baseline.handovers.length === 0 && !needsPrevious ? seen.state : undefined;
  const beforeWrite = async (service: Service | undefined) => {
    const isServer = baseline.services.some((one) => one.name === name && one.ports.length > 0 && !one.hasExited);
    if (service && canGoBack && run.plan.shouldRollBack)
      progress.updates.push({ id: service.ID, version: service.Version.Index, isServer });
    await run.store?.(progress);
  };
  const refusal =
    (needsPrevious ? await putService(previous, run, signal) : undefined) ??
    (await putService(spec, { ...run, observed, beforeWrite }, signal));
  if (refusal !== undefined) run.refusals.set(name, refusal);
}

async function remove({ api, report }: Writer, name: string): Promise<void> {
  await api.call("DELETE", `/services/${name}`);
  reportRemark(report, { subject: name, kind: "note", text: "removed" });
}

/** Takes the ports that have moved from the services that have kept them so far. */
export async function releasePorts(run: Writer, signal: AbortSignal): Promise<void> {
  for (const { name, spec } of run.plan.steps) {
    const isGiver = run.project.portMoves?.some(({ from }) => from === name);
    const refusal = isGiver && (await putService(spec, run, signal));
    if (refusal) run.refusals.set(name, refusal);
  }
}

export async function removeFirstConstraints(run: Writer, signal: AbortSignal): Promise<void> {
  for (const { name, spec, isWritten } of run.plan.steps) {
    const isTied = run.project.services.some((one) => one.spec.Name === name && one.firstConstraints);
    const refusal = isTied && isWritten && !isJob(spec) && (await putService(spec, run, signal));
    if (refusal) {
      const text = `it stays tied to its node until the next deployment: ${refusal}`;
      reportRemark(run.report, { subject: name, kind: "warning", text });
    }
  }
}

export async function undo(run: Writer, undos: readonly Undo[], signal: AbortSignal): Promise<void> {
  const { refusals } = run;
  const attempt = async (one: Undo) => {
    if (one.kind === "leave") {
      return reportRemark(run.report, { subject: one.name, kind: "note", text: `not rolled back: ${one.reason}` });
    }
    if (one.kind === "remove") return await remove(run, one.name);
    const holder = one.after.find((other) => refusals.has(other));
    return holder ? `${holder} has replaced it` : await putService(one.spec, { ...run, isUndo: true }, signal);
  };
  refusals.clear();
  if (undos.length > 0) run.report("Rolling back");
  for (const one of undos) {
    const refusal = await attempt(one).catch(messageOf);
    signal.throwIfAborted();
    if (refusal) refusals.set(one.name, refusal);
  }
}
