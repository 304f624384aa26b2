import { existsSync } from "node:fs";
import { isCheckout } from "../base/installation.ts";
import { run } from "./process.ts";

const units = ["weftd.socket", "weftd.service"];

/** Whether systemd runs this host's weftd, as the Debian package sets it up. */
export function isService(): boolean {
  return !isCheckout && existsSync("/run/systemd/system") && existsSync("/usr/lib/systemd/system/weftd.service");
}

/** Starts weftd now and at each boot. */
export async function startService(): Promise<void> {
  await run(["systemctl", "enable", "--now", ...units]);
}

/** Stops weftd and disables it for the next boots. */
export async function stopService(): Promise<void> {
  await run(["systemctl", "disable", "--now", ...units]);
}
