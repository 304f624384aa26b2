// Starts, stops and removes a task's container. Each action can be repeated.

import type { ContainerLifecycle, ContainerRecord } from "../../../core/engine/mod.ts";
import { withSignal } from "../../../lib/base/async.ts";
import { crashPoint } from "../../../lib/base/crash-point.ts";
import { EngineError, hasCode, ifNotFound, messageOf } from "../../../lib/base/errors.ts";
import { taskErrorPrefixes } from "../../../lib/problems/mod.ts";
import type { RunnerContext, RunnerEngine } from "./runner-context.ts";

/** How long to wait for nodes that cannot confirm that they no longer use a stopping task. */
const drainMs = 2000;

export async function startContainer(
  containers: RunnerEngine["containers"],
  id: string,
  signal: AbortSignal,
): Promise<void> {
  try {
    await containers.start(id, signal);
  } catch (error) {
    if (hasCode(error, "not-modified")) return;
    signal.throwIfAborted();
    throw new EngineError("internal", `${taskErrorPrefixes.startFailed}: ${messageOf(error)}`, { cause: error });
  }
}

interface Stop extends Pick<RunnerEngine, "containers">, Pick<RunnerContext, "networks" | "clock"> {
  /** How long the task may take for its open requests, unless a label says. Without it, only our proxies wait for them. */
  readonly requestsMs?: number | undefined;
}

/** Diverts new connections, then stops the container. */
export async function stopContainer(
  { containers, networks, clock, requestsMs }: Stop,
  containerId: string,
  signal: AbortSignal,
): Promise<void> {
  try {
    const { state, sandboxId, spec } = containers.find(containerId);
    if (state.kind !== "running") return;
    if (sandboxId !== undefined && spec.endpoints.some(({ task }) => task !== undefined)) {
      const startMs = clock.now();
      await networks().drain(sandboxId, drainMs, signal);
      if (requestsMs !== undefined)
        await networks().finishRequests(sandboxId, { startMs, defaultMs: requestsMs }, signal);
      crashPoint("task.drained");
    }
    await containers.stop(containerId, {}, signal);
  } catch (error) {
    if (hasCode(error, "not-found") || hasCode(error, "not-modified")) return;
    throw error;
  }
}

export async function removeContainer(
  context: Pick<RunnerContext, "engine">,
  taskId: string,
  signal: AbortSignal,
): Promise<void> {
  const { containers, files } = await withSignal(context.engine(), signal);
  const container = findContainer(containers, taskId);
  if (container !== undefined) {
    await containers.remove(container.id, { force: true, volumes: true }, signal).catch(ifNotFound(undefined));
  }
  files.remove(taskId);
  crashPoint("task.removed");
}

export function findContainer(
  containers: Pick<ContainerLifecycle, "list">,
  taskId: string,
): ContainerRecord | undefined {
  return containers.list().find(({ spec }) => spec.task?.id === taskId);
}
