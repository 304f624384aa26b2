// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import type { Writable } from "node:stream";
import { drained } from "../../../lib/api/backpressure.ts";
import { type Call, json, type Reply } from "../../../lib/api/call.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import type { ApiModules, Route } from "../modules.ts";
import { emptyStats, type Sample, statsJson } from "../shapes/stats.ts";

export const containerStatsRoutes: readonly Route[] = [
  { method: "GET", path: "/containers/{id}/stats", handle: stats },
];

const periodMs = 1000;

/**
 * Sends one sample a second, each together with the previous one. compat: `stream=false` waits for two samples, because
 * CPU usage needs two; `one-shot` does not wait.
 */
async function stats(call: Call, modules: ApiModules): Promise<Reply> {
  const { id } = modules.containers.find(call.params["id"] ?? "");
  const isStream = call.query.flagOr("stream", true);
  const isOneShot = call.query.flag("one-shot");
  if (isStream && isOneShot) {
    throw new EngineError("invalid", "cannot have stream=true and one-shot=true");
  }
  if (isStream) {
    return { kind: "stream", contentType: "application/json", run: (out) => pump(call, modules, id, out) };
  }
  const first = await sampleOf(modules, id);
  if (first === undefined) return json(emptyStats(modules.containers.find(id)));
  if (isOneShot) return json(statsJson(modules.containers.find(id), first, undefined));
  await modules.clock.sleep(periodMs, call.gone);
  const second = await sampleOf(modules, id);
  const record = modules.containers.find(id);
  return json(second === undefined ? emptyStats(record) : statsJson(record, second, first));
}

async function pump(call: Call, modules: ApiModules, id: string, out: Writable): Promise<void> {
  let previous: Sample | undefined;
  while (!call.gone.aborted) {
    let line: unknown;
    try {
      const sample = await sampleOf(modules, id);
      const record = modules.containers.find(id);
      line = sample === undefined ? emptyStats(record) : statsJson(record, sample, previous);
      previous = sample;
    } catch (error) {
      // The container was removed, which ends the stream.
      if (error instanceof EngineError && error.code === "not-found") return;
      throw error;
    }
    if (!out.write(`${JSON.stringify(line)}\n`)) await drained(out);
    await modules.clock.sleep(periodMs, call.gone).catch(() => {});
  }
}

async function sampleOf(modules: ApiModules, id: string): Promise<Sample | undefined> {
  const statistics = await modules.containers.usage.statistics(id);
  return statistics === undefined ? undefined : { statistics, readAt: modules.clock.wall().toISOString() };
}
