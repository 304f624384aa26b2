import { spawn } from "node:child_process";
import { addAbortListener } from "node:events";
import type { ClientHttp2Session } from "node:http2";
import { openHttp2Session } from "../../lib/base/http2-guards.ts";
import { http, loadHttp2 } from "../../lib/base/node-http.ts";
import { multiplexHeaders, multiplexOptions, multiplexWindowBytes, pathOf } from "../../server/api/contract/mod.ts";
import { ensureLogin, findSharing, type Sharing } from "./login.ts";
import { PipeSocket, type Pipes, pipesOf } from "./pipe-socket.ts";
import { SeparateSessions } from "./separate-sessions.ts";

interface DaemonOverSsh {
  /** The arguments of ssh that name the host. */
  readonly login: readonly string[];
  /** The words of the command whose input and output are a connection to weftd. */
  readonly command: readonly string[];
  readonly socketPath: string;
}

interface Carrier {
  /** Undefined if it can carry no more connections. */
  open(signal: AbortSignal): Pipes | Promise<Pipes> | undefined;
}

/** Connections to one weftd. They are HTTP/2 streams in one ssh session, which is opened again when it has ended. */
export class DaemonConnections {
  readonly #daemon: DaemonOverSsh;
  #sharing: Sharing | undefined;
  #carrier: Carrier | undefined;
  /** Set while the carrier is being opened. That is given up when no connection waits for it any more. */
  #opening: { readonly done: Promise<Carrier>; readonly stop: AbortController; waiting: number } | undefined;

  constructor(daemon: DaemonOverSsh) {
    this.#daemon = daemon;
  }

  connect(): PipeSocket {
    return new PipeSocket(async (signal) => {
      const pipes = this.#carrier?.open(signal) ?? (await this.#awaitCarrier(signal)).open(signal);
      if (pipes === undefined) throw sshExited();
      return await pipes;
    });
  }

  async #awaitCarrier(signal: AbortSignal): Promise<Carrier> {
    if (this.#opening === undefined || this.#opening.stop.signal.aborted) {
      const stop = new AbortController();
      this.#opening = { done: this.#openCarrier(stop.signal), stop, waiting: 0 };
    }
    const opening = this.#opening;

    opening.waiting += 1;
    using _leaving = addAbortListener(signal, () => {
      opening.waiting -= 1;
      if (opening.waiting === 0) opening.stop.abort();
    });
    try {
      this.#carrier = await opening.done;
      return this.#carrier;
    } finally {
      if (this.#opening === opening) this.#opening = undefined;
    }
  }

  async #openCarrier(signal: AbortSignal): Promise<Carrier> {
    const { login, command, socketPath } = this.#daemon;
    this.#sharing ??= findSharing(login);
    const { options, controlPath } = this.#sharing;

    const openSession = async (until: AbortSignal) => {
      const isShared = controlPath !== undefined;
      if (isShared && !(await ensureLogin(login, { options, controlPath }, until))) throw sshExited();
      // A detached ssh cannot ask for a password. But it does not get the terminal's Ctrl-C, after which commands clean up.
      const args = [...options, ...login, ...command];
      return pipesOf(spawn("ssh", args, { stdio: ["pipe", "pipe", "inherit"], detached: isShared }));
    };

    const session = await upgrade(new PipeSocket(openSession), signal);
    if (session === undefined) return new SeparateSessions({ openSession, controlPath, socketPath });
    return { open: () => (session.closed || session.destroyed ? undefined : openStream(session)) };
  }
}

/** Undefined if the daemon refuses, as when an authorization plugin does not know the route. */
function upgrade(socket: PipeSocket, signal: AbortSignal): Promise<ClientHttp2Session | undefined> {
  return new Promise((resolve, reject) => {
    const headers = { ...multiplexHeaders, "content-length": 0 };
    const path = pathOf("POST /weft/connections", {});
    const upgrading = http.request({ path, method: "POST", headers, signal, createConnection: () => socket });
    upgrading.on("error", reject).end();

    upgrading.on("response", () => {
      socket.destroy();
      resolve(undefined);
    });
    upgrading.on("upgrade", (_response, _socket, head) => {
      if (head.length > 0) socket.unshift(head);
      const session = openHttp2Session("http://weftd", { ...multiplexOptions, createConnection: () => socket.unref() });
      session.once("connect", () => session.destroyed || session.setLocalWindowSize(multiplexWindowBytes));
      resolve(session);
    });
  });
}

function openStream(session: ClientHttp2Session): Pipes {
  const stream = session.request({ ":method": "CONNECT", ":authority": "weftd" });
  return {
    input: stream,
    output: stream,
    close() {
      // A reset would discard what weftd has not read yet.
      const isComplete = stream.writableEnded && stream.readableEnded;
      if (!isComplete) stream.close(loadHttp2().constants.NGHTTP2_CANCEL);
      stream.resume();
    },
  };
}

/** The error that Node's HTTP client gives for a connection that ends before the response. */
function sshExited(): Error {
  return Object.assign(new Error("ssh exited"), { code: "ECONNRESET" });
}
