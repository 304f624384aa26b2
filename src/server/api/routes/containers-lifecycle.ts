// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import { type ContainerRecord, parseSignal } from "../../../core/engine/mod.ts";
import { type Call, empty, json, type Reply } from "../../../lib/api/call.ts";
import type { Query } from "../../../lib/api/query.ts";
import { EngineError, invalid } from "../../../lib/base/errors.ts";
import { Filters } from "../filters.ts";
import type { ApiModules, Route } from "../modules.ts";
import { pruneBoundary } from "../parse/until.ts";
import { publishPrune } from "./container-event.ts";

// Changes continue if the client disconnects, so they use `call.signal`, not `call.gone`.
export const containerLifecycleRoutes: readonly Route[] = [
  { method: "POST", path: "/containers/prune", handle: prune },
  { method: "POST", path: "/containers/{id}/start", handle: start },
  { method: "POST", path: "/containers/{id}/stop", handle: stop },
  { method: "POST", path: "/containers/{id}/restart", handle: restart },
  { method: "POST", path: "/containers/{id}/kill", handle: kill },
  { method: "POST", path: "/containers/{id}/pause", handle: pause },
  { method: "POST", path: "/containers/{id}/unpause", handle: unpause },
  { method: "POST", path: "/containers/{id}/rename", handle: rename },
  { method: "POST", path: "/containers/{id}/resize", handle: resize },
  { method: "DELETE", path: "/containers/{id}", handle: remove },
  { method: "DELETE", path: "/containers/{id}/{alias}", handle: removeByLink },
];

function target(call: Call, modules: ApiModules): ContainerRecord {
  return modules.containers.find(call.params["id"] ?? "");
}

async function start(call: Call, modules: ApiModules): Promise<Reply> {
  if (call.query.text("checkpoint") !== "") {
    throw new EngineError("unsupported", "not supported by this version of weftd: checkpoints of running containers");
  }
  await modules.containers.start(target(call, modules).id, call.signal);
  return empty();
}

async function stop(call: Call, modules: ApiModules): Promise<Reply> {
  await modules.containers.stop(
    target(call, modules).id,
    stopOptions(call.query, call.params["id"] ?? ""),
    call.signal,
  );
  return empty();
}

async function restart(call: Call, modules: ApiModules): Promise<Reply> {
  await modules.containers.restart(
    target(call, modules).id,
    stopOptions(call.query, call.params["id"] ?? ""),
    call.signal,
  );
  return empty();
}

async function kill(call: Call, modules: ApiModules): Promise<Reply> {
  // compat: only this request has its own text for a missing container.
  const failed = `cannot kill container: ${call.params["id"] ?? ""}`;
  const number = withPrefix(failed, () => parseSignal(call.query.text("signal") || "KILL"));
  const { id } = withPrefix(failed, () => target(call, modules));
  await modules.containers.kill(id, number);
  return empty();
}

/** Runs `act` and begins its errors with what failed. */
function withPrefix<T>(failed: string, act: () => T): T {
  try {
    return act();
  } catch (error) {
    if (!(error instanceof EngineError)) throw error;
    throw new EngineError(error.code, `${failed}: ${error.message}`, { cause: error });
  }
}

async function pause(call: Call, modules: ApiModules): Promise<Reply> {
  await modules.containers.pause(target(call, modules).id);
  return empty();
}

async function unpause(call: Call, modules: ApiModules): Promise<Reply> {
  await modules.containers.unpause(target(call, modules).id);
  return empty();
}

async function rename(call: Call, modules: ApiModules): Promise<Reply> {
  const record = target(call, modules);
  const name = call.query.text("name");
  if (name === "") throw invalid("Neither old nor new names may be empty");
  await modules.containers.rename(record.id, name);
  return empty();
}

async function resize(call: Call, modules: ApiModules): Promise<Reply> {
  const size = parseSize(call.query);
  await modules.containers.resize(target(call, modules).id, size);
  return empty(200);
}

/** Handles a path with a link instead of a container's name. `docker rm --link` removes only the link. */
async function removeByLink(call: Call, modules: ApiModules): Promise<Reply> {
  const [parent, alias] = [call.params["id"] ?? "", call.params["alias"] ?? ""];
  if (!call.query.flag("link")) return await removeContainer(`${parent}/${alias}`, call, modules);
  await modules.containers.removeLink(parent, alias, call.signal);
  return empty();
}

async function remove(call: Call, modules: ApiModules): Promise<Reply> {
  if (call.query.flag("link")) {
    // compat: the code is not `not-found`.
    throw new EngineError("internal", "Conflict, cannot remove the default link name of the container");
  }
  return await removeContainer(call.params["id"] ?? "", call, modules);
}

async function removeContainer(term: string, { query, signal }: Call, modules: ApiModules): Promise<Reply> {
  const { id } = modules.containers.find(term);
  await modules.containers.remove(id, { force: query.flag("force"), volumes: query.flag("v") }, signal);
  return empty();
}

async function prune(call: Call, modules: ApiModules): Promise<Reply> {
  const filters = Filters.parse(call.query.text("filters"), ["label", "label!", "until"]);
  const until = pruneBoundary(filters, modules.clock.wall(), call.version);
  const needs = await modules.swarm.taskNeeds();
  const stopped = modules.containers
    .list()
    .filter((record) => record.state.kind !== "running" && record.state.kind !== "removing")
    .filter(({ spec }) => spec.task === undefined || !needs.hasContainerOf(spec.task.id))
    .filter((record) => filters.labels(record.spec.labels) && Date.parse(record.createdAt) <= until.getTime());
  const deleted: string[] = [];
  let reclaimedBytes = 0;
  for (const record of stopped) {
    try {
      const { writtenBytes } = await modules.images.containerBytes(record);
      await modules.containers.remove(record.id, { force: false, volumes: false }, call.signal);
      deleted.push(record.id);
      reclaimedBytes += writtenBytes;
    } catch (error) {
      // Somebody has started or removed the container meanwhile.
      if (!(error instanceof EngineError)) throw error;
      modules.log.debug("cannot prune a container", { container: record.id, error: error.message });
    }
  }
  publishPrune(modules, "container", reclaimedBytes);
  return json({ ContainersDeleted: deleted.length === 0 ? null : deleted, SpaceReclaimed: reclaimedBytes });
}

export function parseSize(query: Query): { readonly rows: number; readonly columns: number } {
  const number = (name: string, what: string) => {
    const text = query.text(name);
    const refuse = (reason: string) => invalid(`invalid resize ${what} ${JSON.stringify(text)}: ${reason}`);
    if (!/^[+-]?\d+$/.test(text)) throw refuse("invalid syntax");
    if (Number(text) < 0 || Number(text) > 0xffff_ffff) throw refuse("value out of range");
    // The size of a terminal is stored in 16 bits.
    return Math.min(Number(text), 65535);
  };
  return { rows: number("h", "height"), columns: number("w", "width") };
}

function stopOptions(query: Query, term: string): { readonly timeoutSeconds?: number; readonly signal?: number } {
  const timeoutSeconds = query.integer("t");
  const signal = query.text("signal");
  return {
    ...(timeoutSeconds === undefined ? {} : { timeoutSeconds }),
    ...(signal === "" ? {} : { signal: withPrefix(`cannot stop container: ${term}`, () => parseSignal(signal)) }),
  };
}
