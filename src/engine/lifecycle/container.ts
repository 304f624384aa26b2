// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { existsSync, rmSync, statSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { type Deferred, deferred, withSignal } from "../../base/async.ts";
import type { Clock } from "../../base/clock.ts";
import { EngineError, messageOf } from "../../base/errors.ts";
import type { FileWatch } from "../../kernel/spool/mod.ts";
import { destinationOf, type LogSubject, logAttributes } from "../logs/attributes.ts";
import { sentPath } from "../logs/backlog.ts";
import { LogCompressor } from "../logs/compress.ts";
import { isSender, type SenderName } from "../logs/drivers/options.ts";
import type { ForwardedLog, Forwarder } from "../logs/forwarder.ts";
import type { Forwarders } from "../logs/forwarders.ts";
import { JsonFileLog, type LogStream } from "../logs/json-file.ts";
import { isReadable, type LogLimits, parseLogLimits, rotatedPath } from "../logs/limits.ts";
import { LogPosition } from "../logs/position.ts";
import type { LogSource } from "../logs/reader.ts";
import type { ContainerRecord } from "../model.ts";
import type { SnapshotMount } from "../runtime-spec/rootfs.ts";
import { abandonedPipe } from "../streams/abandoned-pipe.ts";
import { spoolOutputs } from "../streams/outputs.ts";
import { ProcessIo } from "../streams/process-io.ts";
import { Throttle } from "../streams/throttle.ts";
import { ExecGate } from "./exec-gate.ts";
import { exitCodeOf } from "./record.ts";

/** A run of a container, from its start to the clean-up after its exit. */
export interface Run {
  /** Resolves when the run is cleaned up and recorded. */
  readonly finished: Deferred<number>;
  readonly startedMs: number;
  oomKilled: boolean;
  /** Whether the process has ended. Its last output may not be in the log yet. */
  hasExited: boolean;
  /** Whether `docker restart` ended the run. It will start the next one, so `--rm` and the policy do not apply. */
  isRestarted: boolean;
  /** Whether the disk has refused the record which says that this run has begun. */
  isUnstored: boolean;
}

export interface ContainerPaths {
  /** `<data root>/containers`. */
  readonly data: string;
  /** `<exec root>/containers`, for pipes. */
  readonly exec: string;
}

/**
 * A container in memory: its record, its streams, and who waits for it. This class only holds state; `Lifecycle`
 * decides.
 */
export class LiveContainer {
  record: ContainerRecord;
  /** Whether the record has changes that the disk has refused. */
  isUnstored = false;
  /** Names the failed work that is being repeated in the background. */
  readonly retried = new Set<string>();
  /** Set while the container runs, starts or is cleaned up. */
  run: Run | undefined;
  /**
   * Whether no task or sandbox of an earlier run is left. False after a restart of the daemon, because it is not known
   * then.
   */
  isReleased = false;
  /** containerd's mounts of the container's snapshot. They are fetched again after a restart of the daemon. */
  rootfs: readonly SnapshotMount[] | undefined;
  consoleSize: { readonly height: number; readonly width: number } | undefined;
  /** The pending start by the restart policy. */
  nextStart: Disposable | undefined;
  restartDelayMs = 0;
  readonly io: ProcessIo;
  readonly execGate = new ExecGate();
  readonly throttle: Throttle;
  readonly dataDirectory: string;
  readonly execDirectory: string;
  readonly #clock: Clock;
  readonly #onLoss: (id: string, error: unknown) => void;
  readonly #onLogTrouble: (id: string, error: unknown) => void;
  readonly #forwarders: Forwarders;
  /** Set if the log driver sends the output elsewhere. */
  readonly #forwarder: Forwarder | undefined;
  #position: LogPosition | undefined;
  #log: JsonFileLog | undefined;
  #compressor: LogCompressor | undefined;
  #logVersion = 0;
  #logRotations = 0;
  readonly #logFollowers = new Set<() => void>();
  #logWaiters: Deferred<void> = deferred();
  #nextExit: Deferred<number> = deferred();
  readonly #removed: Deferred<number> = deferred();

  constructor(options: {
    readonly record: ContainerRecord;
    readonly paths: ContainerPaths;
    readonly clock: Clock;
    readonly watch: FileWatch;
    readonly forwarders: Forwarders;
    readonly closeInput: (id: string) => Promise<void>;
    /** Called when output could not be written to the log. */
    readonly onLoss: (id: string, error: unknown) => void;
    /** Called when the log could not be rotated, or an old file of it not compressed. */
    readonly onLogTrouble: (id: string, error: unknown) => void;
  }) {
    this.record = options.record;
    this.#clock = options.clock;
    this.#onLoss = options.onLoss;
    this.#onLogTrouble = options.onLogTrouble;
    this.dataDirectory = join(options.paths.data, options.record.id);
    this.execDirectory = join(options.paths.exec, options.record.id);
    const { logDriver } = options.record.spec.host;
    this.#forwarders = options.forwarders;
    this.#forwarder = isSender(logDriver) ? options.forwarders.add(this.#forwardedLog(logDriver)) : undefined;
    this.throttle = new Throttle({
      containerId: options.record.id,
      clock: options.clock,
      initPid: () => (this.record.state.kind === "running" ? this.record.state.pid : undefined),
    });
    this.io = new ProcessIo({
      inputPath: join(this.execDirectory, "stdin"),
      outputs: spoolOutputs({
        prefix: `${this.dataDirectory}/`,
        watch: options.watch,
        offsets: () => this.#position?.offsets ?? { stdout: 0, stderr: 0 },
        onBacklog: (stream, bytes) => this.throttle.waiting(stream, bytes),
        abandoned: (stream) => {
          const { state } = this.record;
          return state.kind === "running" ? abandonedPipe(this.id, state.pid, stream) : undefined;
        },
      }),
      tty: options.record.spec.tty,
      openStdin: options.record.spec.openStdin,
      clock: options.clock,
      onOutput: (stream, chunk) => this.#keep(stream, chunk),
      closeInput: () => options.closeInput(options.record.id),
    });
  }

  get id(): string {
    return this.record.id;
  }

  get isRunning(): boolean {
    return this.record.state.kind === "running";
  }

  get isPaused(): boolean {
    const { state } = this.record;
    return state.kind === "running" && state.paused === true;
  }

  /** Whether the processes are frozen, by `docker pause` or for a commit. */
  get isFrozen(): boolean {
    return this.isPaused || this.execGate.isClosed;
  }

  get logPath(): string {
    return join(this.dataDirectory, `${this.id}-json.log`);
  }

  /** Whether clients can read earlier output. */
  get hasLog(): boolean {
    const { logDriver, logOptions } = this.record.spec.host;
    return isReadable(logDriver, logOptions);
  }

  /** Whether the log driver sends the output elsewhere. */
  get isLogSent(): boolean {
    return this.#forwarder !== undefined;
  }

  /** @throws {EngineError} if the log driver lacks something on this host. */
  async checkLogDriver(): Promise<void> {
    try {
      await this.#forwarder?.check();
    } catch (error) {
      const text = `failed to create task for container: failed to initialize logging driver: ${messageOf(error)}`;
      throw new EngineError("internal", text, { cause: error });
    }
  }

  /** Called before the container's files are removed. */
  keepUnsentLog(): void {
    if (this.#forwarder !== undefined) this.#forwarders.keepUnsent(this.#forwarder);
  }

  /** Called before a run's output is read, for new runs and after a restart of the daemon. */
  openLog(run: "new" | "resumed"): void {
    const path = join(this.dataDirectory, "output-position");
    const { logDriver, logOptions } = this.record.spec.host;
    const logPath = logDriver === "none" ? undefined : this.logPath;
    this.#position = run === "new" ? LogPosition.begin(path) : LogPosition.resume(path, logPath);
    if (logPath === undefined) return;
    this.#log = new JsonFileLog({
      attributes: this.isLogSent ? undefined : logAttributes(logOptions, this.#logSubject()),
      position: this.#position,
      onLoss: (error) => this.#onLoss(this.id, error),
      onOversize: (error) => this.#onLogTrouble(this.id, error),
      path: this.logPath,
      clock: this.#clock,
      limits: this.#logLimits(),
      onWrite: () => this.#logChanged(),
      onRotate: () => {
        this.#logRotations += 1;
        for (const follower of this.#logFollowers) follower();
        if (!this.isLogSent) this.#compress(this.#logRotations - 1);
      },
    });
  }

  closeLog(): void {
    this.#log?.[Symbol.dispose]();
    this.#log = undefined;
    this.#position?.[Symbol.dispose]();
    this.#position = undefined;
    this.#logChanged();
  }

  /** The log for readers. With `upTo` "now" it ends at the current end. */
  logSource(upTo: "end" | "now"): LogSource {
    const size = existsSync(this.logPath) ? statSync(this.logPath).size : 0;
    return {
      path: this.logPath,
      maximumFiles: this.#logLimits().maximumFiles,
      rotations: () => this.#logRotations,
      onRotate: (listener) => {
        this.#logFollowers.add(listener);
        return { [Symbol.dispose]: () => void this.#logFollowers.delete(listener) };
      },
      version: () => this.#logVersion,
      changed: (seen, signal) =>
        this.#logVersion > seen ? Promise.resolve() : withSignal(this.#logWaiters.promise, signal),
      // As in Docker, a container that does not run is not followed.
      isFinished: () => this.run === undefined,
      ...(upTo === "now" ? { end: { rotations: this.#logRotations, offset: size } } : {}),
    };
  }

  /** The output that is not in the log yet: an incomplete line. */
  unloggedOutput(stream: LogStream): Buffer {
    return this.#log?.held(stream) ?? Buffer.alloc(0);
  }

  beginRun(): Run {
    this.isReleased = false;
    const begun = { oomKilled: false, hasExited: false, isRestarted: false, isUnstored: false };
    this.run = { finished: deferred(), startedMs: this.#clock.now(), ...begun };
    return this.run;
  }

  /** Resolves the promises of everybody who waits for the exit. The record must contain the exit before. */
  endRun(): void {
    const code = exitCodeOf(this.record.state);
    const { run } = this;
    this.run = undefined;
    run?.finished.resolve(code);
    this.#nextExit.resolve(code);
    this.#nextExit = deferred();
    this.#logChanged();
  }

  gone(): void {
    const code = exitCodeOf(this.record.state);
    this.run?.finished.resolve(code);
    this.#nextExit.resolve(code);
    this.#removed.resolve(code);
    this.#logChanged();
  }

  wait(condition: "not-running" | "next-exit" | "removed"): Promise<number> {
    if (condition === "removed") return this.#removed.promise;
    if (condition === "next-exit") return this.#nextExit.promise;
    return this.run === undefined ? Promise.resolve(exitCodeOf(this.record.state)) : this.run.finished.promise;
  }

  /** @throws {EngineError} `conflict` in Docker's words. */
  assertRunning(): void {
    const { state } = this.record;
    // compat: this also holds while the start is under way, as `docker ps` shows it.
    if (this.nextStart !== undefined || (state.kind === "exited" && state.willRestart === true)) {
      throw new EngineError("conflict", `Container ${this.id} is restarting, wait until the container is running`);
    }
    if (!this.isRunning) throw new EngineError("conflict", `container ${this.id} is not running`);
  }

  #keep(stream: LogStream, chunk: Buffer): void {
    const offsets = this.#position?.offsets;
    if (this.#log !== undefined) this.#log.write(stream, chunk);
    else if (offsets !== undefined) {
      this.#position?.settle({ ...offsets, [stream]: offsets[stream] + chunk.length });
    }
  }

  #logSubject(): LogSubject {
    const { id, name, imageId, createdAt, process, spec } = this.record;
    const command = [process.path, ...process.args].join(" ");
    const facts = { id, name, imageId, imageName: spec.image, createdAt, command, hostname: hostname() };
    return { ...facts, labels: spec.labels, env: process.env };
  }

  /** With `cache-disabled` the files are only a queue, and are deleted as soon as they are sent. */
  #forwardedLog(driver: SenderName): ForwardedLog {
    const { maximumFiles } = this.#logLimits();
    const remove = (age: number) => rmSync(rotatedPath(this.logPath, age), { force: true });
    return {
      ...{ id: this.id, path: this.logPath, maximumFiles },
      rotations: () => this.#logRotations,
      destination: () => destinationOf({ driver, options: this.record.spec.host.logOptions }, this.#logSubject()),
      isOpen: () => this.#log !== undefined,
      onSent: (number) => (this.hasLog ? this.#compress(number) : remove(this.#logRotations - number)),
      onDone: () => {
        if (this.hasLog) return;
        remove(0);
        rmSync(sentPath(this.logPath), { force: true });
      },
      hold: (isHeld) => this.io.hold(isHeld && this.record.spec.host.logOptions["mode"] !== "non-blocking"),
    };
  }

  #compress(number: number): void {
    const { compress, maximumFiles } = this.#logLimits();
    if (!compress) return;
    this.#compressor ??= new LogCompressor({
      files: { path: this.logPath, rotations: () => this.#logRotations },
      maximumFiles,
      onError: (error) => this.#onLogTrouble(this.id, error),
    });
    this.#compressor.add(number);
  }

  #logLimits(): LogLimits {
    const { logDriver, logOptions } = this.record.spec.host;
    return parseLogLimits(logDriver, logOptions);
  }

  #logChanged(): void {
    this.#logVersion += 1;
    this.#logWaiters.resolve();
    this.#logWaiters = deferred();
    this.#forwarder?.wake();
  }
}
