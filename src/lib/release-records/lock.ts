import { createHash } from "node:crypto";

export const lockHolderLabel = "weft.deploy.holder";
/** Managers refuse the removal of a lock with this label while its holder renews it. */
export const protectedLockLabel = "weft.deploy.protected";
export const lockExpiryMs = 60_000;

/** The name of the config that exists while `weft deploy` changes a stack. */
export function deployLockName(stack: string): string {
  return `weft-deploy-lock-${createHash("sha256").update(stack).digest("hex").slice(0, 12)}`;
}
