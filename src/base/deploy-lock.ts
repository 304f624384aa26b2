import { createHash } from "node:crypto";

/** The name of the config that exists while `weft deploy` changes a stack. */
export function deployLockName(stack: string): string {
  return `weft-deploy-lock-${createHash("sha256").update(stack).digest("hex").slice(0, 12)}`;
}
