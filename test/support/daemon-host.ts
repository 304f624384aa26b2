// weftd as a process in a network namespace of its own, with directories of its own.
import assert from "node:assert/strict";
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { addCollector, collectNow } from "./diagnostics.ts";

const run = promisify(execFile);
const weftd = new URL("../../weftd", import.meta.url).pathname;
const missing = ["containerd", "docker", "nsenter", "ip"].find(
  (tool) => !(process.env["PATH"] ?? "").split(":").some((directory) => existsSync(join(directory, tool))),
);

let opened = 0;

/** Why such tests cannot run here; false if they can. */
export const skipReason =
  process.getuid?.() !== 0 ? "needs root" : missing === undefined ? false : `no ${missing} here`;

export class DaemonHost implements AsyncDisposable {
  readonly directory: string;
  readonly namespace: string;
  /** Words in front of weftd's path: a program that prepares something and then becomes weftd. */
  prefix: readonly string[] = [];
  environment: Readonly<Record<string, string>> = {};
  #process: ChildProcess | undefined;
  log = "";
  readonly #collect = async () => ({ [`${this.namespace}-weftd.log`]: this.log });
  readonly #collector = addCollector(this.#collect);

  private constructor(directory: string, namespace: string) {
    this.directory = directory;
    this.namespace = namespace;
  }

  static async open(): Promise<DaemonHost> {
    const directory = await mkdtemp(join(tmpdir(), "weft-daemon-"));
    const namespace = `wapi-${process.pid}-${opened++}`;
    await run("ip", ["netns", "add", namespace]);
    await run("ip", ["-n", namespace, "link", "set", "lo", "up"]);
    return new DaemonHost(directory, namespace);
  }

  #arguments(extra: readonly string[]): readonly string[] {
    const at = (name: string) => join(this.directory, name);
    return [
      ...["--data-root", at("data"), "--exec-root", at("exec"), "-p", at("pid"), "-H", `unix://${at("sock")}`],
      ...["--config-file", at("daemon.json"), ...extra],
    ];
  }

  /** Starts weftd. If one still runs, it is stopped first. */
  async start(...extra: readonly string[]): Promise<void> {
    await this.signal("SIGTERM");
    const inside = [`--net=/run/netns/${this.namespace}`, ...this.prefix, weftd, ...this.#arguments(extra)];
    const environment = { ...process.env, ...this.environment };
    const child = spawn("nsenter", inside, { stdio: ["ignore", "ignore", "pipe"], env: environment });
    this.log = "";
    child.stderr.on("data", (chunk: Buffer) => {
      this.log += String(chunk);
    });
    this.#process = child;
    await this.until(/"msg":"ready"|level=info msg="ready"/);
  }

  /** Starts a second weftd with the same directories. Resolves with its output when it ends. */
  async second(...extra: readonly string[]): Promise<{ readonly code: number | null; readonly said: string }> {
    const inside = [`--net=/run/netns/${this.namespace}`, ...this.prefix, weftd, ...this.#arguments(extra)];
    return await new Promise((resolve) => {
      execFile("nsenter", inside, { timeout: 20_000 }, (error, stdout, stderr) => {
        resolve({ code: error === null ? 0 : Number(error.code), said: stdout + stderr });
      });
    });
  }

  async until(pattern: RegExp): Promise<void> {
    const isRunning = () => this.#process?.exitCode === null && this.#process.signalCode === null;
    for (let i = 0; i < 1800 && !pattern.test(this.log) && isRunning(); i++)
      await new Promise((done) => setTimeout(done, 50));
    assert.match(this.log, pattern);
  }

  /** Sends a signal. Resolves with the exit code, or the signal's name. */
  async signal(name: NodeJS.Signals): Promise<number | string | null> {
    const child = this.#process;
    if (child === undefined) return null;
    this.#process = undefined;
    if (child.exitCode !== null || child.signalCode !== null) return child.exitCode ?? child.signalCode;
    const exit = new Promise<number | string | null>((resolve) =>
      child.once("exit", (code, by) => resolve(code ?? by)),
    );
    child.kill(name);
    return exit;
  }

  hangUp(): void {
    this.#process?.kill("SIGHUP");
  }

  get pid(): number {
    return this.#process?.pid ?? 0;
  }

  /** Runs `./weftd` with this command line, without any settings of this host. */
  async plain(...args: readonly string[]): Promise<{ readonly code: number; readonly said: string }> {
    return await new Promise((resolve) => {
      execFile(weftd, [...args], { timeout: 20_000 }, (error, stdout, stderr) => {
        resolve({ code: error === null ? 0 : Number(error.code), said: stdout + stderr });
      });
    });
  }

  async docker(...args: readonly string[]): Promise<string> {
    return (await run("docker", ["-H", `unix://${join(this.directory, "sock")}`, ...args])).stdout;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    using _ = this.#collector;
    await collectNow(this.#collect);
    if (this.#process !== undefined) await this.signal("SIGTERM");
    // If weftd was killed, or keeps containers alive, its containerd still runs. Its pid file identifies it.
    const pid = Number(await readFile(join(this.directory, "exec/containerd/containerd.pid"), "utf8").catch(() => ""));
    if (pid > 1) await run("kill", [String(pid)]).catch(() => {});
    const mounts = await readFile("/proc/mounts", "utf8");
    const below = mounts.split("\n").flatMap((line) => line.split(" ")[1] ?? []);
    for (const mount of below.filter((path) => path.startsWith(`${this.directory}/`)).reverse()) {
      await run("umount", ["-l", mount]).catch(() => {});
    }
    await run("ip", ["netns", "del", this.namespace]);
    await rm(this.directory, { recursive: true, force: true });
  }
}
