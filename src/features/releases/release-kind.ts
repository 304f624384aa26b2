import { setImmediate } from "node:timers/promises";
import * as z from "zod";
import { parseReleaseLabels } from "../../lib/base/labels/release.ts";
import { stackLabel } from "../../lib/base/labels/stack.ts";
import { decodeRelease, expiredReleases } from "../../lib/release-records/mod.ts";
import type { RecordKind, RecordObject } from "../../swarm/shared/mod.ts";

const names = z.array(z.object({ name: z.string() }));
const services = z.array(z.object({ secrets: names, configs: names }));
const schema = z.object({ content: z.object({ stack: z.object({ services }) }) });
/** The main thread decodes a release. This is enough for a thousand services. */
const maxBytes = 8 * 1024 * 1024;
const decoded = new WeakMap<object, z.infer<typeof services>>();

/** A release is in use until it expires, with the secrets and configs that a rollback to it needs. */
export const releaseKind: RecordKind<{ readonly number: number; readonly isDeployed: boolean }> = {
  type: "config",
  parse: ({ labels }) => (labels[stackLabel] === undefined ? undefined : parseReleaseLabels(labels)),
  async useOf(target, all) {
    for (const [stack = "", releases] of Map.groupBy(all, ({ labels }) => labels[stackLabel])) {
      const expired = new Set(expiredReleases(releases.sort((a, b) => a.number - b.number)));
      for (const release of releases.filter((one) => !expired.has(one)).reverse()) {
        const isNeeded = release.id === target.id || (await needs(release, target));
        if (isNeeded) return { by: `release ${release.number} of ${stack}` };
      }
    }
    return undefined;
  },
};

async function needs({ stored }: RecordObject, { type, name }: RecordObject): Promise<boolean> {
  let users = decoded.get(stored);
  if (users === undefined) {
    await setImmediate();
    users =
      schema.safeParse(stored.spec && decodeRelease(stored.spec.data, maxBytes)).data?.content.stack.services ?? [];
    decoded.set(stored, users);
  }
  return users.some((service) => service[`${type}s`].some((file) => file.name === name));
}
