import { EngineError } from "../base/errors.ts";

/** The response to a call of `BackupCalls`. */
export async function responseOf<T>(responses: AsyncIterable<T>): Promise<T> {
  for await (const response of responses) return response;
  throw new EngineError("unavailable", "the node has ended the call without a response");
}
