/*
 * Reads the files of /proc/PID that come from a process's memory: cmdline, environ and maps. The kernel takes that
 * process's mmap lock for them (fs/proc/base.c), and a thread that waits for a hung disk can hold it for ever. So a child
 * process reads them: it can be killed, and a thread cannot. status, comm, stat, cgroup and the links do not take that lock.
 */

import { execFile, spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { EngineError, messageOf } from "./errors.ts";
import { isNotShown } from "./missing.ts";
import { environmentFor } from "./program-environment.ts";
import { readUnless } from "./read-text.ts";

const childOptions = { env: environmentFor("tool"), killSignal: "SIGKILL", maxBuffer: 64 << 20 } as const;

/** Tests give their own. */
interface ReadOptions {
  readonly procDirectory?: string;
  readonly timeoutMs?: number;
}

/** The first 15 characters of the name of a process's program; undefined if it has ended. */
export function processName(pid: number): string | undefined {
  return readUnless(isNotShown, `/proc/${pid}/comm`)?.trimEnd();
}

/**
 * The fields of /proc/PID/stat from the third on, which is the state (proc(5)); undefined if the process has ended.
 * The name before them may contain anything.
 */
export function processStat(pid: number): readonly string[] | undefined {
  const text = readUnless(isNotShown, `/proc/${pid}/stat`);
  return text?.slice(text.lastIndexOf(")") + 2).split(" ");
}

/**
 * @returns an empty text if the process has ended.
 * @throws {EngineError} `unavailable` if the file cannot be read in time.
 */
export async function readProcessMemory(
  pid: number,
  file: "cmdline" | "environ" | "maps",
  { procDirectory = "/proc", timeoutMs = 10_000 }: ReadOptions = {},
): Promise<string> {
  const path = `${procDirectory}/${pid}/${file}`;
  if (!existsSync(path)) return "";

  const signal = AbortSignal.timeout(timeoutMs);
  return await new Promise((resolve, reject) => {
    execFile("/bin/cat", [path], { ...childOptions, signal }, (error, stdout, stderr) => {
      if (error === null) return resolve(stdout);
      if (/No such (file|process)/.test(stderr)) return resolve("");

      const late = `no answer within ${timeoutMs / 1000} s; check whether process ${pid} waits for a disk that hangs`;
      const reason = signal.aborted ? late : stderr.trim() || messageOf(error);
      reject(new EngineError("unavailable", `cannot read ${path}: ${reason}`, { cause: error }));
    });
  });
}

/** The words of a command line, without empty ones. */
export type CommandLine = readonly string[] | "unreadable";

/**
 * The command lines of those processes that have one. This blocks the calling thread, for `timeoutMs` and as long again
 * for each process that hangs, so weftd must not call it once it serves.
 */
export function readCommandLines(pids: readonly number[], options: ReadOptions = {}): ReadonlyMap<number, CommandLine> {
  const together = grepCommandLines(pids, options);
  if (together !== undefined) return together;
  if (pids.length === 1) return new Map(pids.map((pid) => [pid, "unreadable"]));

  return new Map(pids.flatMap((pid) => [...readCommandLines([pid], options)]));
}

/** Undefined if one of the files cannot be read in time. */
function grepCommandLines(
  pids: readonly number[],
  { procDirectory = "/proc", timeoutMs = 5000 }: ReadOptions,
): ReadonlyMap<number, CommandLine> | undefined {
  const commands = new Map<number, string[]>();
  const files = pids.map((pid) => `${pid}/cmdline`).filter((file) => existsSync(`${procDirectory}/${file}`));
  if (files.length === 0) return commands;

  // grep prints each word as `PID/cmdline:WORD` and a null byte, which no word can contain.
  const words = ["--text", "--null-data", "--with-filename", "--no-messages", ".", ...files];
  const options = { ...childOptions, cwd: procDirectory, timeout: timeoutMs, encoding: "utf8" } as const;
  const { error, signal, stdout } = spawnSync("/bin/grep", words, options);
  if (error !== undefined || signal !== null) return undefined;

  for (const [, pid, word = ""] of stdout.matchAll(/(\d+)\/cmdline:([^\0]*)\0/g)) {
    commands.getOrInsert(Number(pid), []).push(word);
  }
  return commands;
}
