import { Code, ConnectError, createClient, type Transport } from "@connectrpc/connect";
import { messageOf } from "../../base/errors.ts";
import type { Log } from "../../base/log.ts";
import { Questions } from "../../wire/gen/questions_pb.ts";

/** Answers one query. It only reads, and its answer holds no secret. */
export type QueryHandler = (text: string, signal: AbortSignal) => Promise<string>;

const queryTimeoutMs = 10_000;

/** Answers a manager's queries until the session ends. Other engines' managers have none. */
export async function serveQueries(
  transport: Transport,
  { handleQuery, log }: { readonly handleQuery: QueryHandler; readonly log: Log },
  signal: AbortSignal,
): Promise<void> {
  const client = createClient(Questions, transport);
  const reply = async (id: string, query: string) => {
    const until = AbortSignal.any([signal, AbortSignal.timeout(queryTimeoutMs)]);
    const result = await handleQuery(query, until).then(
      (text) => ({ text, error: "" }),
      (error: unknown) => ({ text: "", error: messageOf(error) || "unknown error" }),
    );
    await client.answer({ id, ...result }, { signal: until });
  };
  try {
    for await (const { id, text } of client.listen({}, { signal })) {
      // Several queries are answered at the same time.
      reply(id, text).catch((error: unknown) => log.debug("cannot respond to a manager's query", { error }));
    }
  } catch (error) {
    if (!isUnserved(error)) throw error;
    await new Promise<void>((resolve) => {
      if (signal.aborted) resolve();
      signal.addEventListener("abort", () => resolve(), { once: true });
    });
  }
}

function isUnserved(error: unknown): boolean {
  return error instanceof ConnectError && error.code === Code.Unimplemented;
}
