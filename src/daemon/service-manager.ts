import { messageOf } from "../base/errors.ts";
import type { Log } from "../base/log.ts";
import { serviceVariables } from "../base/service-variables.ts";
import { notifyServiceManager } from "../kernel/mod.ts";

/** Reports our state to systemd, if it started us. A unit of `Type=notify` waits for `READY=1`. */
export function tellServiceManager(
  state: "READY=1" | "STOPPING=1" | "RELOADING=1" | `EXTEND_TIMEOUT_USEC=${number}`,
  log: Log,
): void {
  const path = serviceVariables()["NOTIFY_SOCKET"];
  if (path === undefined || path === "") return;
  const monotonicUs = process.hrtime.bigint() / 1000n;
  const message = state === "RELOADING=1" ? `${state}\nMONOTONIC_USEC=${monotonicUs}` : state;
  try {
    notifyServiceManager(path, message);
  } catch (error) {
    log.warn("cannot tell the service manager", { state, reason: messageOf(error) });
  }
}
