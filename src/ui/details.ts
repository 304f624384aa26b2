// The data that a page requests only while it shows it: a stack's releases, and the output of a failed task.
import { stripVTControlCharacters } from "node:util";
import { EngineError, messageOf } from "../base/errors.ts";
import type { DockerTask } from "./docker.ts";
import type { Daemon } from "./follow.ts";
import type { DetailReply, Details } from "./model.ts";

export interface DetailSources {
  readonly daemon: Daemon;
  readReleases(stack: string, signal: AbortSignal): Promise<Details["releases"]>;
  /** Undefined unless the operator lets the link show output, which may contain secrets. */
  readonly readOutput: ((taskId: string, signal: AbortSignal) => Promise<Details["output"]>) | undefined;
}

export interface DetailRequest {
  readonly kind: keyof Details;
  /** A stack's name or a task's id. */
  readonly name: string;
}

const maxLineLength = 2000;

/** A name that passes cannot change the path of a request to the daemon. */
export function parseDetailPath(path: string): DetailRequest | undefined {
  const [, kind, name = ""] = /^\/(\w+)\/(\w[\w.-]*)$/.exec(path) ?? [];
  return kind === "releases" || kind === "output" ? { kind, name } : undefined;
}

/** Never rejects. */
export async function readDetail(
  sources: DetailSources,
  { kind, name }: DetailRequest,
  signal: AbortSignal,
): Promise<DetailReply<keyof Details>> {
  try {
    return {
      value: await (kind === "releases" ? sources.readReleases(name, signal) : outputOf(sources, name, signal)),
    };
  } catch (error) {
    return { error: messageOf(error) };
  }
}

async function outputOf({ daemon, readOutput }: DetailSources, taskId: string, signal: AbortSignal) {
  if (readOutput === undefined) {
    throw new EngineError(
      "forbidden",
      "Output may contain secrets. To show it to everyone with the link, run: weft dashboard --logs",
    );
  }
  const task = (await daemon.get(`/tasks/${taskId}`, signal)) as DockerTask;
  if (task.Status?.State !== "failed") throw new EngineError("forbidden", "Only the output of failed tasks is shown");
  const lines = await readOutput(task.ID, signal);
  return lines.map((line) =>
    stripVTControlCharacters(line.length > maxLineLength ? `${line.slice(0, maxLineLength)}…` : line),
  );
}
