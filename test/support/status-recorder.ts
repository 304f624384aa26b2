// A relay in front of an engine's socket that notes the statuses of its errors, which the docker command does not show.
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { connect, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";

interface StatusRecorder extends AsyncDisposable {
  readonly socket: string;
  /** The different statuses from 400 on since the last call. */
  take(): readonly string[];
}

export async function openStatusRecorder(engineSocket: string): Promise<StatusRecorder> {
  const directory = await mkdtemp(join(tmpdir(), "weft-statuses-"));
  const statuses = new Set<string>();
  const open = new Set<Socket>();
  const server = createServer({ allowHalfOpen: true }, (client) => {
    const engine = connect({ path: engineSocket, allowHalfOpen: true });
    engine.on("data", (chunk: Buffer) => {
      // Clients wait for a response before their next request, so each response begins a chunk.
      const status = /^HTTP\/1\.[01] ([45]\d\d)/.exec(chunk.toString("latin1", 0, 12))?.[1];
      if (status !== undefined) statuses.add(status);
    });
    open.add(client);
    client.pipe(engine).pipe(client);
    // An error is followed by `close`. The engine may refuse a request before the client has sent all of it.
    engine.on("error", () => {}).on("close", () => client.resume().end());
    client.on("error", () => {});
    client.on("close", () => {
      open.delete(client);
      engine.destroy();
    });
  });
  const socket = join(directory, "sock");
  await once(server.listen(socket), "listening");
  return {
    socket,
    take: () => {
      const taken = [...statuses];
      statuses.clear();
      return taken;
    },
    [Symbol.asyncDispose]: async () => {
      for (const connection of open) connection.destroy();
      await server[Symbol.asyncDispose]();
      await rm(directory, { recursive: true });
    },
  };
}
