import type { Socket } from "node:net";
import type { InsideDirectory } from "../../../core/engine/mod.ts";
import { withSignal } from "../../../lib/base/async.ts";

const responseTimeoutMs = 10_000;
/** A whole line must fit into HAProxy's buffer, which has at least 16 KB. */
export const maxLineBytes = 12_000;

/** Joins commands into few lines. Pure. */
export function commandLines(commands: readonly string[]): readonly string[] {
  const lines: string[][] = [];
  let freeBytes = 0;
  for (const command of commands) {
    const bytes = Buffer.byteLength(command) + 1;
    if (bytes > freeBytes) {
      lines.push([]);
      freeBytes = maxLineBytes;
    }
    lines.at(-1)?.push(command);
    freeBytes -= bytes;
  }
  return lines.map((line) => line.join(";"));
}

export interface AdminSocket {
  readonly folder: InsideDirectory;
  /** Its name in the folder. */
  readonly socket: string;
}

/**
 * Sends commands to one of HAProxy's sockets in its directory and returns the response. Several commands are separated
 * by `;`.
 * @throws if nobody listens there.
 */
export function runCommand({ folder, socket }: AdminSocket, command: string, signal: AbortSignal): Promise<string> {
  return new Promise((resolve, reject) => {
    const connection = folder.connect(socket, signal);
    const chunks: Buffer[] = [];
    connection.setTimeout(responseTimeoutMs, () =>
      connection.destroy(new Error(`HAProxy is not responding on ${socket}`)),
    );
    connection.on("data", (chunk: Buffer) => chunks.push(chunk));
    connection.on("error", reject);
    connection.on("close", () => resolve(Buffer.concat(chunks).toString("utf8")));
    connection.end(`${command}\n`);
  });
}

/** HAProxy ends each response in a session with this. */
const prompt = "\n> ";

/** A connection to an admin socket that stays open between commands. Once it has failed, every command throws. */
export class AdminSession implements Disposable {
  /** Resolves when HAProxy has accepted the connection, or it has failed. */
  readonly opened: Promise<unknown>;
  #connection: Socket | undefined;
  /** Settles when the last command has its response. */
  #queue: Promise<unknown> = Promise.resolve();

  constructor({ folder, socket }: AdminSocket, signal: AbortSignal) {
    this.opened = this.#enqueue(() => {
      // An error also closes the connection.
      this.#connection = folder.connect(socket, signal).on("error", () => {});
      return this.#send("prompt");
    }).catch(() => {});
  }

  /** @param command a single one. */
  run(command: string, signal: AbortSignal): Promise<string> {
    return withSignal(
      this.#enqueue(() => this.#send(command)),
      signal,
    );
  }

  [Symbol.dispose](): void {
    this.#connection?.destroy();
  }

  #enqueue(request: () => Promise<string>): Promise<string> {
    const response = this.#queue.then(request);
    this.#queue = response.catch(() => {});
    return response;
  }

  #send(command: string): Promise<string> {
    const connection = this.#connection;
    return new Promise((resolve, reject) => {
      const fail = () => reject(new Error("HAProxy has closed its admin socket"));
      if (connection === undefined || connection.destroyed) return fail();
      const chunks: string[] = [];
      const onData = (chunk: string) => {
        chunks.push(chunk);
        if (!chunks.slice(-prompt.length).join("").endsWith(prompt)) return;
        connection.off("data", onData).off("close", fail).removeAllListeners("timeout").setTimeout(0);
        resolve(chunks.join("").slice(0, -prompt.length));
      };
      connection.setEncoding("utf8").on("data", onData).on("close", fail);
      connection.setTimeout(responseTimeoutMs, () => connection.destroy());
      connection.write(`${command}\n`);
    });
  }
}
