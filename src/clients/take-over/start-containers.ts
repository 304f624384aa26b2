import { messageOf } from "../../lib/base/errors.ts";
import type { Print } from "../host/mod.ts";
import { callDockerd } from "./dockerd.ts";

/** Starts containers of the engine at this socket, in an order that works. It is no error if one runs already. */
export async function startContainers(socket: string, ids: readonly string[], print: Print): Promise<void> {
  const start = (id: string) => callDockerd(socket, "POST", `/containers/${id}/start`, new AbortController().signal);
  for (let waiting = ids; waiting.length > 0;) {
    const results = await Promise.allSettled(waiting.map(start));
    const failed = waiting.filter((_, at) => results[at]?.status === "rejected");
    // A container with a link to another one, or with its network, can only start after it.
    if (failed.length === waiting.length) {
      for (const one of results) {
        if (one.status === "rejected") print(`A container did not start: ${messageOf(one.reason)}`);
      }
      return;
    }
    waiting = failed;
  }
}
