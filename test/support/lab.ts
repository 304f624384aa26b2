// A lab for one test file. It is brought up before, and removed afterwards whatever happens.
import { spawn } from "node:child_process";
import { readFile } from "node:fs/promises";
import { isAnswering } from "../../src/clients/host/mod.ts";
import {
  type Lab,
  type LabHost,
  labDown,
  labHost,
  labUp,
  openLabPaths,
  powerOff,
  powerOn,
  startHost,
} from "../../src/clients/lab/mod.ts";
import { type Check, eventually as poll } from "../../src/lib/base/testing-eventually.ts";
import { weftdIn } from "../../src/lib/base/weftd-process.ts";
import { addCollector, collectNow } from "./diagnostics.ts";
import { daemonStateScript, kernelStateScript } from "./host-state.ts";
import { copyImages } from "./lab-images.ts";
import { takeLock } from "./machine-lock.ts";

/** True inside the virtual machine of tools/hosts/full-kernel. */
export const isEmulated = process.env["FULL_KERNEL"] !== undefined;

/**
 * A time-out for this machine: `ms` is what a plain machine needs. Processes start 15 to 50 times slower under
 * emulation.
 */
export function scaledTimeout(ms: number): number {
  return isEmulated ? ms * 15 : ms;
}

/** Ends a command or a wait that hangs. It says nothing about speed, which simulations and benchmarks check. */
const defaultTimeoutMs = isEmulated ? 600_000 : 120_000;

/** The number of seconds that weftd may take to start. One that ends is noticed at once. */
process.env["WEFT_LAB_PATIENCE_S"] ??= "300";

/** Messages in the log about errors that no code expected (daemon/main.ts, base/scope.ts), also in 0.3.0. */
const faults =
  /unhandled error|a background (loop|task) failed|an error that nobody handled|a loop failed|a task in the background failed/;

export interface Result {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
  /** Standard output, followed by standard error. */
  readonly output: string;
}

export interface TestLab {
  readonly lab: Lab;
  readonly hosts: readonly LabHost[];
  /** Runs `docker` against host `number`; never rejects for a failing command. */
  docker(number: number, ...args: readonly string[]): Promise<Result>;
  /** Like `docker`, but a failing command fails the test. Returns its trimmed standard output. */
  ok(number: number, ...args: readonly string[]): Promise<string>;
  host(number: number): LabHost;
  /** Runs a command inside a host's network namespace. */
  inHost(number: number, ...command: readonly string[]): Promise<Result>;
  /** Cuts the host's power. Nothing is left of it but its disk. */
  powerOff(number: number): Promise<void>;
  /** Boots the host. Resolves when weftd answers. */
  powerOn(number: number): Promise<void>;
}

/**
 * Brings up the lab `name` with `count` hosts, runs `body`, and takes it down. An unexpected error in any weftd's log
 * fails the test. `prepare` may put something into the hosts' directories before.
 */
export async function withLab(
  name: string,
  count: number,
  body: (lab: TestLab) => Promise<void>,
  {
    prepare,
    ...options
  }: Pick<Lab, "hasDataNetwork" | "flags"> & { readonly prepare?: (lab: Lab) => Promise<void> } = {},
): Promise<void> {
  const lab = { ...openLabPaths({ ...process.env, WEFT_LAB: name }), ...options };
  // Two checkouts may run the same file at once.
  await using _ = await takeLock(name);
  await labDown(lab, () => {});
  try {
    await withDiagnostics(lab, count, async () => {
      await (prepare?.(lab) ?? copyImages(lab, count));
      await useLab(lab, await labUp(lab, count, () => {}, new AbortController().signal), body);
    });
  } finally {
    await labDown(lab, () => {});
  }
}

/** Includes a lab in the diagnostics of the tests that fail during `work`, or by it. */
export async function withDiagnostics(lab: Lab, count: number, work: () => Promise<void>): Promise<void> {
  const collect = () => readLabState(lab, count);
  using _collector = addCollector(collect);
  try {
    await work();
  } catch (error) {
    await collectNow(collect);
    throw error;
  }
}

/** Runs `body` on a lab that is up. An unexpected error in any weftd's log fails the test. */
export async function useLab(
  lab: Lab,
  hosts: readonly LabHost[],
  body: (lab: TestLab) => Promise<void>,
): Promise<void> {
  for (const host of hosts) up.add(host);
  const [ended] = await Promise.allSettled([body(testLab(lab, hosts))]);
  for (const host of hosts) up.delete(host);

  const cause = ended.status === "rejected" ? ended.reason : undefined;
  for (const { hostname, logFile } of hosts) {
    const log = await readFile(logFile, "utf8").catch(() => "");
    const fault = log.split("\n").find((line) => faults.test(line));
    if (fault !== undefined)
      throw new Error(`weftd went wrong on ${hostname}: ${fault}\nThe test: ${String(cause)}`, { cause });
  }
  if (ended.status === "rejected") {
    const reports = await Promise.all(hosts.map(stateOf));
    throw new Error([cause instanceof Error ? cause.stack : String(cause), ...reports].join("\n"), { cause });
  }
}

export async function readLabState(lab: Lab, count: number): Promise<Record<string, string>> {
  const hosts = Array.from({ length: count }, (_, index) => labHost(lab, index + 1));
  const filesOf = async ({ namespace, logFile, execRoot, socket }: LabHost) => {
    const inHost = async (script: string) =>
      (await command(["nsenter", `--net=/run/netns/${namespace}`, "sh", "-c", script])).output;
    return [
      [`${namespace}-kernel.txt`, await inHost(kernelStateScript(execRoot))],
      [`${namespace}-daemon.txt`, await inHost(daemonStateScript(socket))],
      [`${namespace}-weftd.log`, await readFile(logFile, "utf8").catch(String)],
    ];
  };
  return Object.fromEntries((await Promise.all(hosts.map(filesOf))).flat());
}

/** The hosts of the labs that are in use. */
const up = new Set<LabHost>();

/** Describes a host for the report of a failure: whether its weftd lives and answers, and its last messages. */
async function stateOf({ hostname, pidFile, socket, logFile }: LabHost): Promise<string> {
  const pid = weftdIn(pidFile);
  const life =
    pid === undefined ? "is not running" : (await isAnswering(socket)) ? "answers" : "runs, but does not answer";
  const said = (await readFile(logFile, "utf8").catch(String)).trimEnd().split("\n").slice(-6);
  return [`weftd on ${hostname} ${life}; it said last:`, ...said.map((line) => `  ${line.slice(0, 400)}`)].join("\n");
}

function testLab(lab: Lab, hosts: readonly LabHost[]): TestLab {
  const host = (number: number) => {
    const found = hosts[number - 1];
    if (found === undefined) throw new RangeError(`no host ${number} in the lab`);
    return found;
  };
  const docker = (number: number, ...args: readonly string[]) =>
    command(["docker", "-H", `unix://${host(number).socket}`, ...args]);
  return {
    lab,
    hosts,
    host,
    docker,
    inHost: (number, ...words) => command(["nsenter", `--net=/run/netns/${host(number).namespace}`, ...words]),
    powerOff: (number) => powerOff(lab, host(number)),
    powerOn: (number) => powerOn(lab, host(number)),
    ok: (number, ...args) => succeeds(`docker ${args.join(" ")} on host ${number}`, () => docker(number, ...args)),
  };
}

/** Runs a docker command that has to succeed. Returns its output. */
export async function succeeds(what: string, run: () => Promise<Result>): Promise<string> {
  const { code, stdout, output } = await run();
  if (code !== 0) throw new Error(`${what} ended with ${code}: ${output}`);
  return stdout.trim();
}

/** The last commands and their output. */
const seen: string[] = [];

export function command(
  words: readonly string[],
  options: { readonly input?: string; readonly timeoutMs?: number } = {},
): Promise<Result> {
  return new Promise((resolve, reject) => {
    const [file, ...args] = words;
    const child = spawn(file as string, args, {
      stdio: [options.input === undefined ? "ignore" : "pipe", "pipe", "pipe"],
      timeout: options.timeoutMs ?? defaultTimeoutMs,
    });
    let stdout = "";
    let stderr = "";
    child.stdout?.setEncoding("utf8").on("data", (chunk: string) => (stdout += chunk));
    child.stderr?.setEncoding("utf8").on("data", (chunk: string) => (stderr += chunk));
    child.on("error", reject);
    child.on("close", (status) => {
      // The docker command exits with 0 when the timeout's signal interrupts it.
      const code = child.killed ? null : status;
      seen.push(`${words.join(" ").slice(0, 300)}\n    ended with ${code}: ${(stdout + stderr).trim().slice(-600)}`);
      seen.splice(0, seen.length - 3);
      resolve({ code: code ?? 255, stdout, stderr, output: stdout + stderr });
    });
    // A command may end without reading its input.
    child.stdin?.on("error", () => {}).end(options.input);
  });
}

/**
 * `eventually` for tests with hosts. Checks take no more than half of the time, and less the longer it goes on: they
 * slow down what is waited for. `timeoutMs` is for what takes minutes by design.
 *
 * @throws with `what`, the last commands and the state of the lab when the time is up.
 */
export function eventually<T>(what: string, check: Check<T>, { timeoutMs = defaultTimeoutMs } = {}): Promise<T> {
  return poll(what, check, {
    timeoutMs,
    pauseMs: (checkMs, waitedMs) => Math.max(100, checkMs, Math.min(waitedMs / 6, 1000)),
    describe: async () => ["seen last:", ...seen, ...(await Promise.all([...up].map(stateOf)))],
  });
}

/** Gives a host a weftd with more flags. Its containers keep running. */
export function restartWith(lab: TestLab, number: number, ...flags: readonly string[]): Promise<void> {
  return restart(lab, number, { arguments: flags });
}

/** Gives a host another weftd. Its containers keep running. */
export async function restart(
  lab: TestLab,
  number: number,
  extra: Parameters<typeof startHost>[2] = {},
): Promise<void> {
  await stopWeftd(lab, number);
  await startHost(lab.host(number), () => {}, extra);
}

/** Ends a host's weftd as for a restart. Its containers keep running. */
export async function stopWeftd(lab: TestLab, number: number): Promise<void> {
  const { pidFile } = lab.host(number);
  const pid = weftdIn(pidFile);
  if (pid !== undefined) process.kill(pid, "SIGUSR2");
  await eventually("weftd has ended", async () => weftdIn(pidFile) === undefined);
}
