import { once } from "node:events";
import type { Socket } from "node:net";
import { Writable } from "node:stream";
import { anyTaskHeader, FrameDecoder } from "../api/contract/mod.ts";
import { EngineError, messageOf } from "../base/errors.ts";
import { shell, visible } from "../base/foreign-text.ts";
import type { Command } from "./command.ts";
import { callDaemon, responseOf, responseTimeoutMs, sendToDaemon, upgradeAtDaemon } from "./daemon.ts";
import { callWeft } from "./weft-api.ts";

export const execCommand: Command = {
  name: "exec",
  summary: "Run a command in a task on any node",
  details: `Standard input is attached, with a terminal if you have one. weft exec returns the command's exit status.
Run it on a manager, or point DOCKER_HOST at one.`,
  takes: [
    { name: "SERVICE", about: "a task name or ID, a slot such as db.2, or a service for its first running task" },
    { name: "COMMAND", about: "the command and its arguments (default: sh)", isOptional: true, isRepeated: true },
  ],
  hasOptionsFirst: true,
  options: {
    user: { short: "u", value: "USER", about: "run as this user, or USER:GROUP" },
    workdir: { short: "w", value: "PATH", about: "run in this directory" },
    tty: { short: "t", about: "always allocate a terminal", excludes: ["no-tty"] },
    "no-tty": { short: "T", about: "never allocate a terminal" },
    interactive: { short: "i", about: "ignored; accepted for compatibility with docker exec" },
  },
  example: "weft exec shop_db psql -U postgres",
  run: async ({ words: [name = "", ...command], has, value }, signal) => {
    const Tty = has("tty") || (!has("no-tty") && process.stdin.isTTY === true && process.stdout.isTTY === true);
    const exec = {
      Cmd: command.length === 0 ? ["sh"] : command,
      User: value("user"),
      WorkingDir: value("workdir"),
      Tty,
      AttachStdin: true,
      AttachStdout: true,
      AttachStderr: true,
    };
    const path = `/exec/${encodeURIComponent(await createExec(name, exec, signal))}`;
    const { rows, columns } = process.stdout;
    const start = { Tty, ConsoleSize: Tty && process.stdout.isTTY ? [rows, columns] : undefined };
    const socket = await upgradeAtDaemon(`${path}/start`, process.env, signal, start);
    using _terminal = Tty ? openTerminal(path, signal) : undefined;
    await relay(socket, { isRaw: Tty }, signal);
    const { ExitCode } = (await callDaemon(`${path}/json`, process.env, signal)) as { readonly ExitCode?: unknown };
    if (typeof ExitCode === "number") return ExitCode;
    throw new EngineError("unavailable", "the connection has ended, but the command still runs");
  },
};

/** Takes the first running task whose node accepts the command. Returns the id of the exec. */
async function createExec(name: string, json: object, signal: AbortSignal): Promise<string> {
  if (name === "") throw new EngineError("invalid", "weft exec: SERVICE is empty");
  const { tasks } = await callWeft("GET /weft/tasks", { query: { name } }, signal);
  const services = [...new Set(tasks.map(({ service }) => service))];
  if (services.length > 1) {
    throw new EngineError("invalid", `${name} is a stack; name one of its services: ${services.join(", ")}`);
  }
  // A task that is not healthy yet is taken last. Finding out why is a common reason for a shell.
  const candidates = ["running", "starting"].flatMap((wanted) => tasks.filter(({ state }) => state === wanted));
  const reasons = new Map<string | null, string>();
  for (const task of candidates.sort((a, b) => Number(a.isStopping) - Number(b.isStopping))) {
    if (reasons.has(task.node)) continue;
    const request = { path: `/containers/${encodeURIComponent(task.name)}/exec`, json, timeoutMs: responseTimeoutMs };
    try {
      const reply = await sendToDaemon({ ...request, headers: { [anyTaskHeader]: "1" } }, process.env, signal);
      return ((await responseOf(reply)) as { readonly Id: string }).Id;
    } catch (error) {
      signal.throwIfAborted();
      reasons.set(task.node, messageOf(error));
    }
  }
  if (reasons.size > 0) throw new Error([...new Set(reasons.values())].join("; "));
  const advice = shell`docker service ps ${services[0] ?? name.split(".")[0] ?? ""}`;
  throw new EngineError("conflict", `${name} has no running task: see '${advice}'`);
}

/** Passes every key and each change of the window's size on. */
function openTerminal(path: string, signal: AbortSignal): Disposable {
  const { stdin, stdout } = process;
  const resize = () => {
    const request = { method: "POST", path: `${path}/resize?h=${stdout.rows}&w=${stdout.columns}` };
    // The command may just have ended.
    sendToDaemon(request, process.env, signal).then(
      (reply) => reply.resume(),
      () => {},
    );
  };
  stdout.on("resize", resize);
  if (stdin.isTTY) stdin.setRawMode(true);
  return {
    [Symbol.dispose]() {
      stdout.off("resize", resize);
      if (stdin.isTTY) stdin.setRawMode(false);
    },
  };
}

/** Copies input and output until the output ends. */
async function relay(socket: Socket, { isRaw }: { readonly isRaw: boolean }, signal: AbortSignal): Promise<void> {
  // A command may end without reading its input. A failed `write` would destroy the socket with the output still in it.
  const input = new Writable({ write: socket._write.bind(socket) }).on("error", () => {});
  // With a terminal, the daemon would take the end of the input for the end of the session.
  process.stdin.pipe(input).once("finish", () => isRaw || socket.end());
  const decoder = new FrameDecoder();
  try {
    for await (const chunk of socket as AsyncIterable<Buffer>) {
      for (const { stream, payload } of isRaw ? [{ stream: 1, payload: chunk }] : decoder.push(chunk)) {
        if (stream === 3) throw new EngineError("unavailable", visible(Buffer.from(payload).toString()));
        const out = stream === 2 ? process.stderr : process.stdout;
        if (!out.write(payload)) await once(out, "drain", { signal });
      }
    }
  } catch (error) {
    signal.throwIfAborted();
    throw error;
  } finally {
    process.stdin.unpipe(input).pause();
  }
}
