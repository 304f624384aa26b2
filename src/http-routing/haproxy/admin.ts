import type { InsideDirectory } from "../../engine/mod.ts";

const responseTimeoutMs = 10_000;

/**
 * Sends commands to one of HAProxy's sockets in its directory and returns the response. Several commands are separated
 * by `;`.
 * @throws if nobody listens there.
 */
export function runCommand(
  { folder, socket }: { readonly folder: InsideDirectory; readonly socket: string },
  command: string,
  signal: AbortSignal,
): Promise<string> {
  return new Promise((resolve, reject) => {
    const connection = folder.connect(socket, signal);
    const chunks: Buffer[] = [];
    connection.setTimeout(responseTimeoutMs, () =>
      connection.destroy(new Error(`HAProxy does not answer on ${socket}`)),
    );
    connection.on("data", (chunk) => chunks.push(chunk));
    connection.on("error", reject);
    connection.on("close", () => resolve(Buffer.concat(chunks).toString("utf8")));
    connection.end(`${command}\n`);
  });
}
