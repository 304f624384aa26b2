// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import * as z from "zod";
import type { Attached, ExecSpec } from "../../../core/engine/mod.ts";
import { type Call, empty, json, type Reply } from "../../../lib/api/call.ts";
import { decodeBody, flag, text, textOrTexts, texts } from "../../../lib/api/go-json.ts";
import { checkListSizes } from "../../../lib/api/list-sizes.ts";
import { EngineError, invalid, messageOf } from "../../../lib/base/errors.ts";
import { encodeFrame, type Hijacked } from "../../../lib/wire/http/mod.ts";
import type { ApiModules, Route } from "../modules.ts";
import { defaultDetachKeys, parseDetachKeys } from "../parse/detach-keys.ts";
import { publishForContainer } from "./container-event.ts";
import { parseSize } from "./containers-lifecycle.ts";
import { joinStreams } from "./stream-pump.ts";

export const execRoutes: readonly Route[] = [
  { method: "POST", path: "/containers/{id}/exec", handle: create },
  { method: "POST", path: "/exec/{id}/start", hijack: start },
  { method: "POST", path: "/exec/{id}/resize", handle: resize },
  { method: "GET", path: "/exec/{id}/json", handle: inspect },
];

const consoleSize = z
  .array(z.int().nonnegative())
  .nullish()
  .transform((value) => value ?? []);

export const createBody = z.object({
  Cmd: textOrTexts,
  Tty: flag,
  AttachStdin: flag,
  AttachStdout: flag,
  AttachStderr: flag,
  Env: texts,
  User: text,
  WorkingDir: text,
  Privileged: flag,
  DetachKeys: text,
  ConsoleSize: consoleSize,
});

const startBody = z.object({ Detach: flag, Tty: flag, ConsoleSize: consoleSize });

async function create(call: Call, modules: ApiModules): Promise<Reply> {
  const body = decodeBody(createBody, checkListSizes(await call.json()));
  if (body.Cmd === undefined || body.Cmd.length === 0) throw invalid("No exec command specified");
  const record = modules.containers.find(call.params["id"] ?? "");
  if (parseDetachKeys(body.DetachKeys) === undefined) {
    throw invalid(`Invalid escape keys (${body.DetachKeys}) provided`);
  }
  if (record.state.kind === "running" && record.state.paused === true) {
    // compat: the text has the name as the user typed it.
    throw new EngineError("conflict", `Container ${call.params["id"]} is paused, unpause the container before exec`);
  }
  const id = await modules.containers.execs.create(record.id, {
    command: body.Cmd,
    tty: body.Tty,
    attachStdin: body.AttachStdin,
    attachStdout: body.AttachStdout,
    attachStderr: body.AttachStderr,
    env: body.Env,
    user: body.User,
    workingDirectory: body.WorkingDir,
    privileged: body.Privileged,
    detachKeys: body.DetachKeys,
    ...sizeOf(body.ConsoleSize, call),
  });
  return json({ Id: id }, 201);
}

/** compat: the terminal size exists since 1.42. Older clients only resize. */
function sizeOf([rows = 0, columns = 0]: readonly number[], { version }: Call): Pick<ExecSpec, "size"> {
  return version >= 42 && rows > 0 && columns > 0 ? { size: { rows, columns } } : {};
}

async function start(call: Call, modules: ApiModules, accept: (tty: boolean) => Hijacked): Promise<Reply | undefined> {
  const body = decodeBody(startBody, await call.json());
  const id = call.params["id"] ?? "";
  const { spec } = modules.containers.execs.find(id);
  const size = (body.Tty ? sizeOf(body.ConsoleSize, call).size : undefined) ?? spec.size;
  const startIt = () =>
    modules.containers.execs.start(id, {
      detach: body.Detach,
      ...(spec.tty && size !== undefined ? { size } : {}),
    });
  // compat: the start request decides whether output has frames, not the process's terminal.
  const isRaw = body.Tty;
  if (body.Detach || !canRun(modules, id)) {
    const attached = await startIt();
    if (attached === undefined) return empty(200);
    await join(modules, id, { connection: accept(isRaw), attached, isRaw });
    return undefined;
  }
  // The response is sent before the process runs, because some clients lose output that arrives in the same packet as
  // the headers.
  const connection = accept(isRaw);
  let attached: Attached | undefined;
  try {
    attached = await startIt();
  } catch (error) {
    // compat: the failure is reported in the stream. The client then requests the exit code.
    const text = Buffer.from(`${messageOf(error)}\r\n`);
    connection.stream.write(isRaw ? text : encodeFrame(1, text));
    connection.end();
    return undefined;
  }
  if (attached !== undefined) await join(modules, id, { connection, attached, isRaw });
  return undefined;
}

/** Connects the client with the process until the process ends or the client disconnects. */
async function join(
  modules: ApiModules,
  id: string,
  {
    connection,
    attached,
    isRaw,
  }: { readonly connection: Hijacked; readonly attached: Attached; readonly isRaw: boolean },
): Promise<void> {
  const { containerId, spec } = modules.containers.execs.find(id);
  const record = modules.containers.find(containerId);
  const detachKeys = parseDetachKeys(spec.detachKeys) ?? defaultDetachKeys;
  const end = await joinStreams(connection, attached, { closesStdin: true, detachKeys, isRaw });
  if (end === "detached") publishForContainer(modules, record, "exec_detach", { execID: id });
}

/**
 * Whether the container can run commands. compat: whether this exec runs already or has ended is not checked here but
 * reported in the stream, because `docker compose watch` starts each of its commands twice.
 */
function canRun(modules: ApiModules, id: string): boolean {
  const { state } = modules.containers.find(modules.containers.execs.find(id).containerId);
  return state.kind === "running" && state.paused !== true;
}

async function resize(call: Call, modules: ApiModules): Promise<Reply> {
  const size = parseSize(call.query);
  await modules.containers.execs.resize(call.params["id"] ?? "", size);
  return empty(200);
}

function inspect(call: Call, modules: ApiModules): Reply {
  const exec = modules.containers.execs.find(call.params["id"] ?? "");
  const [entrypoint = "", ...args] = exec.spec.command;
  return json({
    ID: exec.id,
    Running: exec.running,
    ExitCode: exec.exitCode ?? null,
    ProcessConfig: {
      tty: exec.spec.tty,
      entrypoint,
      arguments: args,
      privileged: exec.spec.privileged,
      ...(exec.spec.user === "" ? {} : { user: exec.spec.user }),
    },
    OpenStdin: exec.spec.attachStdin,
    OpenStderr: exec.spec.attachStderr,
    OpenStdout: exec.spec.attachStdout,
    CanRemove: false,
    ContainerID: exec.containerId,
    DetachKeys: exec.spec.detachKeys,
    Pid: exec.pid,
  });
}
