import { spawn } from "node:child_process";
import { addAbortListener } from "node:events";

interface GroupOptions {
  readonly env: NodeJS.ProcessEnv;
  readonly cwd?: string;
  /** The time between SIGTERM and SIGKILL. Without it there is only SIGKILL. */
  readonly graceMs?: number;
  /** Whether standard output counts as standard error, for a program that reports its errors there. */
  readonly withStdout?: boolean;
  /** How many characters are kept of the end of standard error. The default is 2,000. */
  readonly maxStderrLength?: number;
}

interface ProgramEnd {
  /** The exit code, or the name of the signal. */
  readonly status: number | string;
  /** The end of its standard error. */
  readonly stderr: string;
}

/**
 * Runs a program in a process group of its own. If `signal` aborts before the program has ended, the whole group is
 * killed. Node's own timeouts would end a script and leave the command that it waits for.
 * @throws the signal's reason, or why the program cannot start.
 */
export async function runInGroup(
  [program, ...args]: readonly [string, ...string[]],
  { graceMs, withStdout = false, maxStderrLength = 2000, ...options }: GroupOptions,
  signal: AbortSignal,
): Promise<ProgramEnd> {
  signal.throwIfAborted();
  const child = spawn(program, args, {
    ...options,
    detached: true,
    stdio: ["ignore", withStdout ? "pipe" : "ignore", "pipe"],
  });
  const pipes = [child.stdout, child.stderr].filter((pipe) => pipe !== null);
  const { promise, resolve, reject } = Promise.withResolvers<ProgramEnd>();
  let stderr = "";
  child.once("error", reject);
  child.once("close", (code, killedBy) => resolve({ status: code ?? String(killedBy), stderr }));
  for (const pipe of pipes) {
    pipe.setEncoding("utf8").on("data", (text: string) => {
      stderr = (stderr + text).slice(-maxStderrLength);
    });
  }
  using _aborting = addAbortListener(signal, () => {
    const { pid, exitCode, signalCode } = child;
    if (pid === undefined || (exitCode ?? signalCode) !== null) {
      // The program has ended by itself, and something that it has left running holds the pipe.
      for (const pipe of pipes) pipe.destroy();
      return;
    }
    signalGroup(pid, graceMs === undefined ? "SIGKILL" : "SIGTERM");
    if (graceMs !== undefined) setTimeout(() => signalGroup(pid, "SIGKILL"), graceMs).unref();
    reject(signal.reason);
  });
  return await promise;
}

/** Signals the process group that this process leads, if there is one. */
export function signalGroup(leaderPid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(-leaderPid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}

export function signalQuietly(pid: number, name: NodeJS.Signals | number): void {
  try {
    process.kill(pid, name);
  } catch {
    // The process has already ended.
  }
}
