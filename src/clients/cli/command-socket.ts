import { type ChildProcessByStdio, spawn } from "node:child_process";
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { guardChild } from "../../lib/base/child-guard.ts";

/**
 * A connection over the standard input and output of a program, such as ssh. It has the methods of a socket that Node's
 * HTTP client calls. The program's messages are shown to the user.
 */
export class CommandSocket extends Duplex {
  readonly #child: ChildProcessByStdio<Socket, Socket, null>;
  #idleTimer: NodeJS.Timeout | undefined;

  /** A detached program does not get the terminal's Ctrl-C, and cannot ask for a password. */
  constructor(program: string, args: readonly string[], { detached = false } = {}) {
    super({ allowHalfOpen: false });
    // Node's pipes to a child are sockets on every system.
    const child = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"], detached }) as ChildProcessByStdio<
      Socket,
      Socket,
      null
    >;
    this.#child = child;
    child.unref();
    // An ssh that still waits for its server does not notice that its input has ended.
    guardChild(child, "process");
    child.on("error", (cause) => this.destroy(new Error(`cannot run ${program}: ${cause.message}`, { cause })));
    // The output of a program that has ended is still read, and its end closes the connection.
    child.stdin.on("error", () => {});
    child.stdout.on("error", (error) => this.destroy(error));
    child.stdout.on("end", () => this.push(null));
    child.stdout.on("data", (chunk: Buffer) => {
      this.#idleTimer?.refresh();
      if (!this.push(chunk)) child.stdout.pause();
    });
  }

  override _read(): void {
    this.#child.stdout.resume();
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: () => void): void {
    this.#idleTimer?.refresh();
    this.#child.stdin.write(chunk, () => done());
  }

  override _final(done: () => void): void {
    this.#child.stdin.end();
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    clearTimeout(this.#idleTimer);
    this.#child.stdin.destroy();
    this.#child.stdout.destroy();
    this.#child.kill();
    done(error);
  }

  setTimeout(timeoutMs: number): this {
    clearTimeout(this.#idleTimer);
    this.#idleTimer = timeoutMs === 0 ? undefined : setTimeout(() => this.emit("timeout"), timeoutMs).unref();
    return this;
  }

  ref(): this {
    for (const pipe of [this.#child.stdin, this.#child.stdout]) pipe.ref();
    return this;
  }

  unref(): this {
    for (const pipe of [this.#child.stdin, this.#child.stdout]) pipe.unref();
    return this;
  }

  /** A pipe has no options of TCP. */
  setKeepAlive(): this {
    return this;
  }

  setNoDelay(): this {
    return this;
  }
}
