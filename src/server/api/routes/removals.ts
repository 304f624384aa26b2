import { EngineError, messageOf } from "../../../lib/base/errors.ts";
import type { Route } from "../modules.ts";

/** Lets a route work on a full disk if it removes something. */
export function withDiskReserve(route: Route): Route {
  const { method, path, handle } = route;
  if (handle === undefined || (method !== "DELETE" && !path.endsWith("/prune"))) return route;
  return {
    method,
    path,
    async handle(call, modules) {
      await modules.diskReserve.release();
      try {
        return await handle(call, modules);
      } catch (cause) {
        if (cause instanceof EngineError || !messageOf(cause).includes("no space left on device")) throw cause;
        const remedy = "stop what fills the disk and try again, or delete a few megabytes there";
        throw new EngineError("exhausted", `${messageOf(cause)}; ${remedy}`, { cause });
      }
    },
  };
}
