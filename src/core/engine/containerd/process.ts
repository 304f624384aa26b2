import { execFile } from "node:child_process";
import { existsSync, globSync, mkdirSync, readFileSync, readlinkSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { Hub } from "../../../lib/base/async.ts";
import type { Clock, Instant } from "../../../lib/base/clock.ts";
import { EngineError, messageOf } from "../../../lib/base/errors.ts";
import type { Log } from "../../../lib/base/log.ts";
import { logCheckMs, rotateLog } from "../../../lib/base/log-rotation.ts";
import { isMissing, isNotShown } from "../../../lib/base/missing.ts";
import { processStat, readProcessMemory } from "../../../lib/base/process-memory.ts";
import { environmentFor } from "../../../lib/base/program-environment.ts";
import { replacedProgram } from "../../../lib/base/programs.ts";
import { readUnless } from "../../../lib/base/read-text.ts";
import { Scope } from "../../../lib/base/scope.ts";
import { Wakeup } from "../../../lib/base/wakeup.ts";
import { watchExit } from "../../kernel/mod.ts";
import { CallGate } from "./call-gate.ts";
import { openContainerd, type Supervision } from "./client.ts";
import { containerdConfig } from "./config.ts";
import { installedFingerprint, pinShim, upgradeBlocker } from "./installed.ts";
import { launchContainerd } from "./launch.ts";
import { followRenamedRoot, isRootRenamed, refuseOtherRoot } from "./other-root.ts";
import { emptyLargeTaskLogs } from "./task-logs.ts";
import { endWaitingShim, offerWaitingShim } from "./waiting-shim.ts";

export interface ContainerdProcessOptions {
  /** `<data root>/containerd`: persistent files. */
  readonly root: string;
  /** `<exec root>/containerd`: the socket, the pid file and the state of shims. */
  readonly state: string;
  readonly log: Log;
  readonly clock: Clock;
  /** The program; `containerd` in PATH if it is not given. */
  readonly binary?: string;
  /** Whether systemd starts it, if weftd is a service. Otherwise containers inherit weftd's limits and restrictions. */
  readonly isIsolated?: boolean;
}

/** A containerd of our own. It survives weftd: only `stop` ends it; disposing just stops watching. */
export interface ContainerdProcess extends Supervision, AsyncDisposable {
  readonly socketPath: string;
  readonly pid: number;
  /** The version of the running process, and its commit. */
  readonly build: { readonly version: string; readonly source: string };
  /** Ends containerd. Running containers continue under their shims. */
  stop(): Promise<void>;
}

/** How long to wait for a containerd that is alive. It can be slow on a busy host. */
const readyTimeoutMs = 90_000;
/**
 * The time limit for each attempt to get a response. When the socket exists, containerd has read its database and
 * should answer. If it answers none of these, it hangs.
 */
const responseTimeoutsMs = [5000, 10_000, 20_000, 30_000];
/**
 * How long an earlier containerd's socket may refuse connections before that one counts as unreachable. A new one has until
 * `readyTimeoutMs`: on a busy host seconds pass between making the socket and listening.
 */
const lostTimeoutMs = 5000;
const endTimeoutMs = 10_000;
/** The pause before a new containerd, and between checks of one whose exit cannot be watched. */
const restartDelayMs = 500;
const programCheckMs = 10_000;

/**
 * Uses the containerd that an earlier weftd left running, unless it is outdated, or starts one. Restarts it
 * if it dies or is upgraded.
 *
 * @throws {EngineError} `unavailable` if it cannot be started, `conflict` if one of another data root still runs; the
 * message says why.
 */
export async function startContainerd(
  options: ContainerdProcessOptions,
  signal: AbortSignal,
): Promise<ContainerdProcess> {
  const supervisor = new Supervisor(options);
  // A failed start reads the log, which an earlier release may have left with any size.
  await supervisor.rotateLog();
  await supervisor.endOutdated(signal);
  await supervisor.ensure(signal);
  supervisor.watch();
  return supervisor;
}

/** Whether a running containerd answers. The others complete a sentence that begins with its name. */
type State = "answers" | "hangs" | "cannot be reached" | "has not created its socket";

class Supervisor implements ContainerdProcess {
  readonly socketPath: string;
  readonly gate = new CallGate();
  readonly restarts = new Hub<Promise<void>>();
  build = { version: "", source: "" };
  readonly #options: ContainerdProcessOptions;
  readonly #scope: Scope;
  readonly #configPath: string;
  readonly #pidPath: string;
  readonly #logPath: string;
  #pid = 0;
  /** That of the programs that were installed when containerd was started or adopted. */
  #fingerprint = "";

  constructor(options: ContainerdProcessOptions) {
    this.#options = options;
    this.#scope = new Scope(options);
    this.socketPath = join(options.state, "containerd.sock");
    this.#configPath = join(options.state, "config.toml");
    this.#pidPath = join(options.state, "containerd.pid");
    this.#logPath = join(options.root, "containerd.log");
    if (this.socketPath.length + ".ttrpc".length > 107) {
      throw new EngineError("invalid", `cannot use ${options.state}: the path is too long for a unix socket`);
    }
  }

  get clock(): Clock {
    return this.#options.clock;
  }

  get pid(): number {
    return this.#pid;
  }

  /** Ends a containerd whose files were renamed, or that `outdatedReason` rejects. This is only done before weftd has work that it would interrupt. */
  async endOutdated(signal: AbortSignal): Promise<void> {
    const { binary = "containerd", root, log } = this.#options;
    const pid = await this.#runningPid();
    if (pid === undefined) return;
    const reason = isRootRenamed(this.#configPath, root) ? "has the data root's former path" : outdatedReason(pid);
    if (reason === undefined) return;
    refuseOtherRoot(pid, this.#configPath, root);
    try {
      await promisify(execFile)(binary, ["--version"], {
        env: environmentFor("runtime"),
        signal,
        timeout: readyTimeoutMs,
      });
    } catch (error) {
      log.warn("the installed containerd does not run; keeping the old process", { pid, reason: messageOf(error) });
      return;
    }
    if (reason === "was upgraded" && this.#hasTasks()) {
      // `watch` logs the blocker.
      const blocker = await upgradeBlocker({ pid, configPath: this.#configPath }, signal);
      if (blocker !== undefined) return;
    }
    log.info(`containerd ${reason}; starting the installed one`, { pid });
    this.#pid = pid;
    if (isAlive(pid)) await this.#end("SIGTERM");
  }

  #hasTasks(): boolean {
    return globSync("io.containerd.runtime.v2.task/*/*", { cwd: this.#options.state }).length > 0;
  }

  /** Keeps our containerd if it answers. Replaces it, once, if it hangs or cannot be reached. */
  async ensure(signal: AbortSignal): Promise<void> {
    const adopted = await this.#runningPid();
    if (adopted === undefined) {
      await this.#refuseOthers();
      await this.#start();
    } else {
      refuseOtherRoot(adopted, this.#configPath, this.#options.root);
      this.#pid = adopted;
      if (replacedProgram(adopted) === undefined) await this.#pinInstalled();
      offerWaitingShim(this.#options);
    }
    const state =
      adopted !== undefined && isDeleted(this.socketPath)
        ? "cannot be reached"
        : await this.#ready(signal, adopted === undefined ? readyTimeoutMs : lostTimeoutMs);
    if (state !== "answers") {
      const pid = this.#pid;
      // A Go program answers this signal with its stacks, and ends.
      await this.#end("SIGQUIT");
      const facts = { pid, log: this.#logPath, doing: mainStackIn(this.#log()) };
      this.#options.log.error(`containerd ${state}; starting another (its log ends with what it was doing)`, facts);
      await this.#start();
      const again = await this.#ready(signal, readyTimeoutMs);
      if (again !== "answers") {
        const text = `containerd (process ${this.#pid}) ${again} on ${this.socketPath}, like the one before it; its log is ${this.#logPath}`;
        throw new EngineError("unavailable", text);
      }
    }
    this.#options.log.info(adopted === undefined ? "containerd started" : "containerd adopted", { pid: this.#pid });
  }

  rotateLog(): Promise<void> {
    return rotateLog(this.#logPath, this.#options.log);
  }

  watch(): void {
    this.#scope.keep("containerd-logs", async (signal) => {
      const { state, log, clock } = this.#options;
      for (;;) {
        await clock.sleep(logCheckMs, signal);
        await this.rotateLog();
        await emptyLargeTaskLogs(state, log);
      }
    });
    this.#scope.keep("containerd-watch", async (signal) => {
      let reported: string | undefined;
      while (!signal.aborted) {
        const exit = new Wakeup();
        using watch = watchExit(this.#pid, () => exit.notify());
        if (watch !== undefined) await exit.waitAtMost(programCheckMs, this.#options.clock, signal);
        await this.#options.clock.sleep(restartDelayMs, signal);
        try {
          if (isAlive(this.#pid)) {
            const reason = await this.#followUpgrade(signal);
            // Errors of programs have the time in them.
            const kind = reason?.split(":", 1)[0];
            if (reason !== undefined && kind !== reported) {
              this.#options.log.warn("containerd's programs were replaced; keeping the old process", { reason });
            }
            reported = kind;
          } else {
            this.#options.log.error("containerd exited; restarting it", { pid: this.#pid });
            await this.#restart(signal);
          }
        } catch (error) {
          if (signal.aborted) return;
          this.#options.log.error("cannot start containerd; trying again", { error });
        }
      }
    });
  }

  /**
   * Restarts containerd if its programs were replaced.
   * @returns why that is not possible now.
   */
  async #followUpgrade(signal: AbortSignal): Promise<string | undefined> {
    if (installedFingerprint() === this.#fingerprint && replacedProgram(this.#pid) === undefined) return undefined;
    const blocker = await upgradeBlocker({ pid: this.#pid, configPath: this.#configPath }, signal);
    if (blocker !== undefined) return blocker;
    const restart = async () => {
      this.#options.log.info("containerd was upgraded; starting the installed one", { pid: this.#pid });
      if (isAlive(this.#pid)) await this.#end("SIGTERM");
      await this.#restart(signal);
    };
    const isRestarted = await this.gate.whileDrained(restart, this.#options.clock, signal);
    return isRestarted ? undefined : "waiting for the end of a slow call, such as a pull";
  }

  #restart(signal: AbortSignal): Promise<void> {
    const started = this.ensure(signal);
    this.restarts.emit(started.catch(() => {}));
    return started;
  }

  stopSpareShims(containerId: string, reason: string): void {
    this.#options.log.warn("cannot start a shim; trying again without spare shims", { container: containerId, reason });
    endWaitingShim(this.#options, containerId);
  }

  async stop(): Promise<void> {
    await this[Symbol.asyncDispose]();
    if ((await this.#runningPid()) === this.#pid) await this.#end("SIGTERM");
    endWaitingShim(this.#options);
    rmSync(this.#pidPath, { force: true });
    rmSync(this.socketPath, { force: true });
    rmSync(`${this.socketPath}.ttrpc`, { force: true });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#scope[Symbol.asyncDispose]();
  }

  /** Ends the process by a signal, or by SIGKILL if that takes too long. */
  async #end(gentle: "SIGTERM" | "SIGQUIT"): Promise<void> {
    process.kill(this.#pid, gentle);
    const never = new AbortController().signal;
    for (let waitedMs = 0; isAlive(this.#pid); waitedMs += 20) {
      if (waitedMs === endTimeoutMs) process.kill(this.#pid, "SIGKILL");
      await this.#options.clock.sleep(20, never);
    }
  }

  /** The pid in the pid file, if that process is really our containerd and not another one with the same number. */
  #runningPid(): Promise<number | undefined> {
    return this.#pidOf((word) => word === this.#configPath);
  }

  /**
   * Refuses to start beside a containerd of dockerd, which uses the same place with another name for its configuration.
   */
  async #refuseOthers(): Promise<void> {
    const { state } = this.#options;
    const other = await this.#pidOf((word) => word.startsWith(`${state}/`));
    if (other === undefined) return;
    throw new EngineError(
      "conflict",
      `cannot use ${dirname(state)} as the exec root: another engine's containerd (process ${other}) runs there; stop that engine first, or set --exec-root to another directory`,
    );
  }

  /** The process of the pid file, if it is alive and `isFromContainerd` accepts a word of its command line. */
  async #pidOf(isFromContainerd: (word: string) => boolean): Promise<number | undefined> {
    const text = readUnless(isMissing, this.#pidPath);
    if (text === undefined) return undefined;
    const pid = Number(text);
    const words = (await readProcessMemory(pid, "cmdline")).split("\0");
    return words.some(isFromContainerd) && isAlive(pid) ? pid : undefined;
  }

  async #pinInstalled(): Promise<void> {
    this.#fingerprint = installedFingerprint();
    await pinShim(this.#options);
  }

  /** Starts the installed containerd, with shims of its own version. */
  async #start(): Promise<void> {
    mkdirSync(this.#options.root, { recursive: true, mode: 0o711 });
    mkdirSync(this.#options.state, { recursive: true, mode: 0o711 });
    await this.#pinInstalled();
    endWaitingShim(this.#options);
    offerWaitingShim(this.#options);
    rmSync(this.socketPath, { force: true });
    rmSync(`${this.socketPath}.ttrpc`, { force: true });
    const oomScore = mayLowerOomScore() ? -999 : undefined;
    const layout = { root: this.#options.root, state: this.#options.state, socketPath: this.socketPath, oomScore };
    followRenamedRoot(this.#configPath, this.#options.root);
    writeFileSync(this.#configPath, containerdConfig(layout));
    const { binary = "containerd", isIsolated = false, state, log } = this.#options;
    const command = [binary, "--config", this.#configPath];
    const paths = { state, pidPath: this.#pidPath, logPath: this.#logPath };
    this.#pid = await launchContainerd({ command, isIsolated, log, ...paths });
  }

  async #ready(signal: AbortSignal, refusingMs: number): Promise<State> {
    const { clock } = this.#options;
    const deadline = clock.now() + readyTimeoutMs;
    let silences = 0;
    let lostAt: Instant | undefined;
    while (clock.now() < deadline) {
      signal.throwIfAborted();
      if (!isAlive(this.#pid))
        throw new EngineError("unavailable", `containerd exited immediately: ${this.#log().split("\n").at(-1)}`);
      // The client is only made when the socket exists: looking for a file is cheap, and a starting containerd needs
      // the processor.
      if (existsSync(this.socketPath)) {
        const timeoutMs = responseTimeoutsMs[silences];
        if (timeoutMs === undefined) return "hangs";
        const late = clock.timeout(timeoutMs);
        try {
          await using client = openContainerd({ socketPath: this.socketPath, namespace: "weft" });
          const { version, revision } = await client.version.version({}, { signal: AbortSignal.any([signal, late]) });
          this.build = { version: version.replace(/^v/, ""), source: revision };
          return "answers";
        } catch {
          if (late.aborted) silences++;
          // The connection was refused. This is normal for a moment, because the socket exists before containerd
          // listens.
          lostAt = late.aborted ? undefined : (lostAt ?? clock.now());
        }
      }
      if (lostAt !== undefined && clock.now() - lostAt > refusingMs) return "cannot be reached";
      await clock.sleep(15, signal);
    }
    return existsSync(this.socketPath) ? "cannot be reached" : "has not created its socket";
  }

  #log(): string {
    try {
      return readFileSync(this.#logPath, "utf8").trimEnd();
    } catch (error) {
      return messageOf(error);
    }
  }
}

/** Why a running containerd must be replaced, as the rest of a sentence that begins with its name. */
function outdatedReason(pid: number): "was upgraded" | "runs in another mount namespace" | undefined {
  try {
    // Network namespaces are mounts. A runc that does not see ours fails with "can't get final child's PID".
    const isElsewhere = readlinkSync(`/proc/${pid}/ns/mnt`) !== readlinkSync("/proc/self/ns/mnt");
    if (isElsewhere) return "runs in another mount namespace";
    return replacedProgram(pid) === undefined ? undefined : "was upgraded";
  } catch (error) {
    if (!isNotShown(error)) throw error;
    return undefined; // it has just ended
  }
}

/** The last stack of a Go program's first goroutine in its log; empty if there is none. */
function mainStackIn(log: string): string {
  const at = log.lastIndexOf("goroutine 1 [");
  return at < 0 ? "" : (log.slice(at).split("\n\n", 1)[0] ?? "").slice(0, 2000);
}

/** A zombie counts as dead. Its pid remains until its parent collects it. */
function isAlive(pid: number): boolean {
  const state = processStat(pid)?.[0];
  return state !== undefined && state !== "Z" && state !== "X";
}

/** Whether somebody listens on a socket whose file is gone, so that nobody can find it any more. */
function isDeleted(socketPath: string): boolean {
  const isBound = readFileSync("/proc/net/unix", "utf8").includes(` ${socketPath}\n`);
  return isBound && !existsSync(socketPath);
}

/** Lowering the score needs CAP_SYS_RESOURCE (bit 24), which weftd may lack inside a virtual machine or container. */
function mayLowerOomScore(): boolean {
  const effective = /^CapEff:\s*([0-9a-f]+)/m.exec(readFileSync("/proc/self/status", "latin1"))?.[1] ?? "0";
  return ((BigInt(`0x${effective}`) >> 24n) & 1n) === 1n;
}
