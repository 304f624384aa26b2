// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { pipeline } from "node:stream/promises";
import type { FileChange, PathStat } from "../../../core/engine/mod.ts";
import { type Call, empty, json, type Reply } from "../../../lib/api/call.ts";
import { invalid } from "../../../lib/base/errors.ts";
import type { ApiModules, Route } from "../modules.ts";

export const containerArchiveRoutes: readonly Route[] = [
  { method: "HEAD", path: "/containers/{id}/archive", handle: stat },
  { method: "GET", path: "/containers/{id}/archive", handle: archive },
  { method: "PUT", path: "/containers/{id}/archive", handle: extract },
  { method: "GET", path: "/containers/{id}/export", handle: exportAll },
  { method: "GET", path: "/containers/{id}/changes", handle: changes },
];

async function stat(call: Call, modules: ApiModules): Promise<Reply> {
  const found = await modules.containers.files.stat(containerOf(call), pathOf(call), call.gone);
  return { kind: "empty", status: 200, headers: { "X-Docker-Container-Path-Stat": statHeader(found) } };
}

async function archive(call: Call, modules: ApiModules): Promise<Reply> {
  const found = await modules.containers.files.archive(containerOf(call), pathOf(call), call.gone);
  return {
    kind: "stream",
    contentType: "application/x-tar",
    headers: { "X-Docker-Container-Path-Stat": statHeader(found.stat) },
    run: (out) => pipeline(found.body, out),
  };
}

async function extract(call: Call, modules: ApiModules): Promise<Reply> {
  const options = {
    path: pathOf(call),
    keepsKinds: call.query.flag("noOverwriteDirNonDir"),
    copiesOwner: call.query.flag("copyUIDGID"),
  };
  await modules.containers.files.extract(containerOf(call), options, call.body, call.gone);
  return empty(200);
}

async function exportAll(call: Call, modules: ApiModules): Promise<Reply> {
  const body = await modules.containers.files.export(containerOf(call), call.gone);
  return { kind: "stream", contentType: "application/octet-stream", run: (out) => pipeline(body, out) };
}

const changeKinds: Readonly<Record<FileChange["kind"], number>> = { modified: 0, added: 1, deleted: 2 };

async function changes(call: Call, modules: ApiModules): Promise<Reply> {
  const found = await modules.containers.files.changes(containerOf(call), call.gone);
  return json(
    found.length === 0 ? null : found.map(({ path, kind }) => ({ Path: shown(path), Kind: changeKinds[kind] })),
  );
}

function containerOf(call: Call): string {
  return call.params["id"] ?? "";
}

function pathOf(call: Call): string {
  const path = call.query.path("path");
  if (path === "") throw invalid("bad parameter: 'path' cannot be empty");
  return path;
}

/** compat: the fields have Docker's order. */
function statHeader(found: PathStat): string {
  const { sizeBytes: size, mode, mtime } = found;
  const [name, linkTarget] = [shown(found.name), shown(found.linkTarget)];
  return Buffer.from(JSON.stringify({ name, size, mode, mtime, linkTarget })).toString("base64");
}

/** compat: replaces bytes that are not UTF-8, because JSON cannot contain them. */
function shown(name: string): string {
  return name.toWellFormed();
}
