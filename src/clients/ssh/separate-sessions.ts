// Connections to a daemon that refuses to carry several in one session, as it does if an authorization plugin denies that.
import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { addAbortListener, once } from "node:events";
import type { IncomingMessage } from "node:http";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import { parseJsonObject } from "../../lib/base/json.ts";
import { http } from "../../lib/base/node-http.ts";
import { controlArguments, socketDirectory } from "./login.ts";
import { PipeSocket, type Pipes } from "./pipe-socket.ts";

interface SessionOptions {
  readonly openSession: (signal: AbortSignal) => Promise<Pipes>;
  readonly controlPath: string | undefined;
  readonly socketPath: string;
}

/** By default, sshd allows ten sessions for a login. */
const maxSessions = 4;
const timeoutMs = 30_000;

/** Each connection is a session. Further ones use a forwarded socket, if sshd allows that. */
export class SeparateSessions {
  readonly #options: SessionOptions;
  #sessions = 0;
  #forwarded: Promise<string | undefined> | undefined;

  constructor(options: SessionOptions) {
    this.#options = options;
  }

  async open(signal: AbortSignal): Promise<Pipes> {
    if (this.#sessions >= maxSessions) {
      this.#forwarded ??= this.#forward().catch(() => undefined);
      const path = await this.#forwarded;
      if (path !== undefined) return this.#openForwarded(path);
    }

    this.#sessions += 1;
    // The signal aborts when the connection is closed, or has failed.
    addAbortListener(signal, () => {
      this.#sessions -= 1;
    });
    return await this.#options.openSession(signal);
  }

  #openForwarded(path: string): Pipes {
    const pipes = socketPipes(path);
    // The forwarding ends with the login.
    pipes.output.once("error", () => {
      this.#forwarded = undefined;
    });
    return pipes;
  }

  /** The docker command on the host may use another daemon than the one at the usual path. */
  async #forward(): Promise<string | undefined> {
    const { openSession, controlPath, socketPath } = this.#options;
    if (controlPath === undefined) return undefined;

    const path = `${socketDirectory()}/${randomUUID()}`;
    const args = controlArguments(controlPath, "forward", "-L", `${path}:${socketPath}`);
    await promisify(execFile)("ssh", args, { timeout: timeoutMs });

    const forwardedId = await readId(async () => socketPipes(path));
    return forwardedId === (await readId(openSession)) ? path : undefined;
  }
}

function socketPipes(path: string): Pipes {
  const socket = connect({ path, allowHalfOpen: true }).unref();
  return { input: socket, output: socket, close: () => socket.destroy() };
}

async function readId(open: SessionOptions["openSession"]): Promise<unknown> {
  const signal = AbortSignal.timeout(timeoutMs);
  const request = http.get({ path: "/info", signal, createConnection: () => new PipeSocket(open) });
  const [response] = await once(request, "response");
  return parseJsonObject(await text(response as IncomingMessage))["ID"];
}
