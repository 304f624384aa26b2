import type { Unmount } from "./unmounts.ts";

/** The unmounts that stop a deployment. @param confirmed the values of `--unmount`. */
export function unconfirmedUnmounts(unmounts: readonly Unmount[], confirmed: readonly string[]): readonly Unmount[] {
  return unmounts.filter(({ service, path, objection }) => objection && !confirmed.includes(`${service}:${path}`));
}
