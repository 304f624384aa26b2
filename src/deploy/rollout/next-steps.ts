// Decides from the services' progress which changes begin now, and whether the deployment has failed. Pure.
import type { Task } from "../observe/docker-api.ts";
import type { Progress } from "../observe/progress.ts";

export interface PlannedStep {
  /** The service's name in the swarm. */
  readonly name: string;
  readonly dependencies: readonly string[];
  /** The dependencies that it does not start without, even if this deployment has not changed them. */
  readonly strictDependencies: readonly string[];
  /** Whether the service gets another spec. */
  readonly isChanged: boolean;
}

export interface Problem {
  readonly name: string;
  readonly reason: string;
  readonly task: Task | undefined;
}

interface Situation {
  /** It lacks the steps that have not begun. */
  readonly progress: ReadonlyMap<string, Progress>;
  readonly isLate: boolean;
}

interface Decision<Step> {
  readonly due: readonly Step[];
  /** The problem that ends the deployment. */
  readonly failure: Problem | undefined;
  /** The names of all services that have failed. One whose task is only slow has not. */
  readonly failed: ReadonlySet<string>;
  /** The unchanged services that do not run, and that no change waits for. A rollback would not help them. */
  readonly unrelated: readonly Problem[];
}

export function nextSteps<Step extends PlannedStep>(
  steps: readonly Step[],
  { progress, isLate }: Situation,
): Decision<Step> {
  const waiting = steps.filter(({ name }) => !progress.has(name));
  const needed = new Set(waiting.flatMap((step) => (isLate ? step.dependencies : step.strictDependencies)));
  const open = steps.flatMap(({ name, isChanged }) => {
    const now = progress.get(name);
    if (now === undefined || now.kind === "ready") return [];
    const isStarting = now.kind === "starting";
    return {
      name,
      kind: now.kind,
      task: now.task,
      reason: isStarting && isLate ? `not ready within the timeout: ${now.text}` : now.text,
      hasFailed: !isStarting || (isLate && !now.isUnderWay),
      isUnrelated: !isChanged && !needed.has(name) && (!isStarting || isLate || lacksNode(now.task)),
    };
  });
  const holdsUp = (name: string) => !progress.has(name) || open.some((one) => one.name === name && !one.isUnrelated);
  const due = waiting.filter(({ dependencies }) => !dependencies.some(holdsUp));
  const first = (kind: Progress["kind"]) => open.find((one) => one.kind === kind && !one.isUnrelated);
  // A service that crashes may need one that is still starting, although the file does not say so.
  const mayRecover = !isLate && (due.length > 0 || first("starting") !== undefined);
  return {
    due,
    failure: first("failed") ?? (mayRecover ? undefined : (first("crashing") ?? first("starting"))),
    failed: new Set(open.flatMap(({ name, hasFailed }) => (hasFailed ? name : []))),
    unrelated: open.filter(({ isUnrelated }) => isUnrelated),
  };
}

/** The scheduler's other reasons, such as the move of a volume, end by themselves. */
function lacksNode(task: Task | undefined): boolean {
  return (
    task?.Status.State === "pending" &&
    /^no suitable node|, which is (?:down|removed|paused)/.test(task.Status.Err ?? "")
  );
}
