import { spawn } from "node:child_process";
import { closeSync, mkdirSync, openSync, statSync } from "node:fs";
import { readdir, readFile, readlink } from "node:fs/promises";
import { dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { EngineError, messageOf } from "../../lib/base/errors.ts";
import { fetchText } from "../../lib/base/http-client.ts";
import { hasErrno, ifNotShown, ifUnreadable, isMissing, unless } from "../../lib/base/missing.ts";
import { signalQuietly } from "../../lib/base/process-group.ts";
import { readCommandLines } from "../../lib/base/process-memory.ts";

/** A command that survives this process. `ended` aborts when it ends. */
export interface Detached {
  readonly ended: AbortSignal;
}

/** Starts a command that survives this process. Its output is appended to `logFile`. */
export function startDetached(
  command: readonly string[],
  logFile: string,
  environment: Readonly<Record<string, string>> = {},
): Detached {
  mkdirSync(dirname(logFile), { recursive: true });
  const log = openSync(logFile, "a");
  const [file, ...args] = command;
  const child = spawn(file as string, args, {
    detached: true,
    stdio: ["ignore", log, log],
    env: { ...process.env, ...environment },
  });
  child.unref();
  closeSync(log);
  const ended = new AbortController();
  child.on("error", (error) => ended.abort(error));
  child.on("exit", (code, signal) => ended.abort(new Error(`ended with ${signal ?? code}`)));
  return { ended: ended.signal };
}

/** Runs a command and returns its output. Rejects with the last lines if it fails. */
export function run(command: readonly string[], options?: { readonly input?: string }): Promise<string> {
  return new Promise((resolve, reject) => {
    const [file, ...args] = command;
    const child = spawn(file as string, args, {
      stdio: [options?.input === undefined ? "ignore" : "pipe", "pipe", "pipe"],
    });
    let output = "";
    let errors = "";
    child.stdout?.on("data", (chunk: Buffer) => (output += String(chunk)));
    child.stderr?.on("data", (chunk: Buffer) => (errors += String(chunk)));
    child.on("error", reject);
    child.on("close", (code) => {
      if (code === 0) resolve(output);
      else
        reject(new EngineError("internal", `'${command.join(" ")}' ended with ${code}: ${(errors || output).trim()}`));
    });
    child.stdin?.end(options?.input);
  });
}

/** Whether something answers `GET /_ping` on a unix socket. */
export function isAnswering(socketPath: string): Promise<boolean> {
  const ping = { url: "http://localhost/_ping", socketPath, timeoutMs: 2000, maxBytes: 1 << 20 };
  // Every status counts, because an authorization plugin may deny this request.
  return fetchText(ping, new AbortController().signal).then(
    () => true,
    () => false,
  );
}

/**
 * Waits until a daemon answers on its socket.
 * @throws with the end of its log when the daemon has ended or is too slow.
 */
export async function waitUntilReady(options: {
  readonly socket: string;
  readonly pidFile: string;
  readonly logFile: string;
  readonly timeoutMs: number;
  readonly process: Detached;
}): Promise<void> {
  const began = Date.now();
  const end = began + options.timeoutMs;
  while (!(await isAnswering(options.socket))) {
    if (Date.now() > end || options.process.ended.aborted) {
      const log = await readFile(options.logFile, "utf8").catch(ifUnreadable(""));
      const tail = log.trimEnd().split("\n").slice(-5).join("\n");
      throw new EngineError(
        "unavailable",
        `weftd ${options.process.ended.aborted ? messageOf(options.process.ended.reason) : `does not answer on ${options.socket}`}; the end of ${options.logFile}:\n${tail}`,
      );
    }
    // Where a start is slow, asking is slow too, and would take the processor from the daemon.
    await sleep(Math.max(50, Math.min((Date.now() - began) / 20, 1000)));
  }
}

export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return hasErrno(error, "EPERM");
  }
}

/**
 * Waits until a process has ended.
 * @throws when it is still alive after a minute.
 */
export async function untilEnded(pid: number): Promise<void> {
  for (const end = Date.now() + 60_000; isAlive(pid); await sleep(20))
    if (Date.now() > end) throw new EngineError("unavailable", `process ${pid} did not exit`);
}

/** Sends a signal, and SIGKILL after the grace period. */
export async function stopProcess(pid: number, graceMs: number, signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
  signalQuietly(pid, signal);
  const end = Date.now() + graceMs;
  while (isAlive(pid) && Date.now() < end) await sleep(20);
  signalQuietly(pid, "SIGKILL");
  while (isAlive(pid) && Date.now() < end + 2000) await sleep(20);
}

export interface ProcessInfo {
  readonly pid: number;
  readonly command: readonly string[];
}

async function allPids(): Promise<readonly number[]> {
  return (await readdir("/proc")).filter((name) => /^\d+$/.test(name)).map(Number);
}

/** The processes that run a program. The command of one that hangs with its memory locked is empty. */
export async function allProcesses(): Promise<readonly ProcessInfo[]> {
  return Array.from(readCommandLines(await allPids()), ([pid, command]) => ({
    pid,
    command: command === "unreadable" ? [] : command,
  }));
}

/**
 * The command line of a process; empty if it has ended.
 * @throws {EngineError} if it cannot be read.
 */
export function commandOf(pid: number): readonly string[] {
  const command = readCommandLines([pid]).get(pid) ?? [];
  if (command !== "unreadable") return command;
  const help = "check whether it waits for a disk that hangs";
  throw new EngineError("unavailable", `cannot read the command line of process ${pid} in time: ${help}`);
}

/** Finds the processes in the network namespace that is bound to `path`. */
export async function processesInNamespace(path: string): Promise<readonly number[]> {
  const wanted = unless(isMissing, () => statSync(path).ino);
  if (wanted === undefined) return [];
  const found = await Promise.all(
    (await allPids()).map(async (pid) => {
      const link = await readlink(`/proc/${pid}/ns/net`).catch(ifNotShown(""));
      return link === `net:[${wanted}]` ? pid : undefined;
    }),
  );
  return found.filter((pid) => pid !== undefined);
}

/** Kills the processes that `find` returns, until it returns none. Gives up on those that wait for a hung disk. */
export async function killWhile(find: () => Promise<readonly number[]>): Promise<void> {
  const end = performance.now() + 60_000;
  for (let round = 0; round < 50 && performance.now() < end; round++) {
    const found = await find();
    if (found.length === 0) return;
    for (const pid of found) signalQuietly(pid, "SIGKILL");
    await sleep(50);
  }
}
