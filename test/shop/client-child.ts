// Sends the requests of client.ts from the network namespace in which it was started.
import { request as plainRequest } from "node:http";
import { request as secureRequest } from "node:https";
import { text } from "node:stream/consumers";
import type { Reply, Request } from "./client.ts";

function send({ url, host, body, timeoutMs = 60_000 }: Request): Promise<Reply> {
  const options = {
    method: body === undefined ? "GET" : "POST",
    headers: { host },
    agent: false,
    rejectUnauthorized: false,
    signal: AbortSignal.timeout(timeoutMs),
  };
  return new Promise((resolve, reject) => {
    const request = (url.startsWith("https:") ? secureRequest : plainRequest)(url, options, (response) => {
      const head = { status: response.statusCode ?? 0, version: String(response.headers["x-version"] ?? "") };
      resolve(text(response).then((body) => ({ ...head, body })));
    });
    request.on("error", reject).end(body);
  });
}

process.on("message", async ({ id, request }: { readonly id: number; readonly request: Request }) => {
  const reply = await send(request).catch((error: unknown): Reply => ({ status: 0, version: "", body: String(error) }));
  process.send?.({ id, reply });
});
