// An HTTP client in another network namespace. Each request has its own connection, and none is repeated.
import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";

export interface Request {
  readonly url: string;
  readonly host: string;
  /** With a body it is a POST. */
  readonly body?: string | undefined;
  /** The client gives up after this time, or after a minute. */
  readonly timeoutMs?: number;
}

export interface Reply {
  /** 0 if no response came. The body is then the error. */
  readonly status: number;
  /** The release of the shop that has responded; empty if something else has. */
  readonly version: string;
  readonly body: string;
}

export interface Client extends Disposable {
  send(request: Request): Promise<Reply>;
}

export function openClient(namespacePath: string): Client {
  const script = fileURLToPath(new URL("client-child.ts", import.meta.url));
  const child = spawn("nsenter", [`--net=${namespacePath}`, process.execPath, script], {
    stdio: ["ignore", "ignore", "inherit", "ipc"],
  });
  const pending = new Map<number, (reply: Reply) => void>();
  child.on("message", ({ id, reply }: { readonly id: number; readonly reply: Reply }) => {
    pending.get(id)?.(reply);
    pending.delete(id);
  });
  let nextId = 0;
  return {
    send: (request) =>
      new Promise((resolve) => {
        const id = nextId++;
        pending.set(id, resolve);
        child.send({ id, request });
      }),
    [Symbol.dispose]: () => void child.kill("SIGKILL"),
  };
}
