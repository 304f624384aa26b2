// Stores releases as configs of their stack. The caller holds the stack's lock.

import { releaseLabels } from "../../../lib/base/labels/release.ts";
import { stackLabel } from "../../../lib/base/labels/stack.ts";
import { expiredReleases, type ReleaseProgress } from "../../../lib/release-records/mod.ts";
import { type DockerApi, type StoredFile, withFilters } from "../observe/docker-api.ts";
import { encodeRelease, type Release, releasesIn } from "./releases.ts";

export async function listReleases(api: DockerApi, stack: string): Promise<readonly Release[]> {
  const path = withFilters("/configs", { label: [`${stackLabel}=${stack}`] });
  return releasesIn(await api.call<readonly StoredFile[]>("GET", path), stack);
}

/**
 * Records a release before its rollout, so that the images of a failed one are known too.
 * @returns the function that stores its progress.
 */
export async function beginRelease(api: DockerApi, ...[content, record]: Parameters<typeof encodeRelease>) {
  const spec = encodeRelease(content, record);
  const { ID } = await api.call<{ readonly ID: string }>("POST", "/configs/create", spec);
  const removeExpired = async () => {
    for (const { id } of expiredReleases(await listReleases(api, content.stack.name)))
      await api.call("DELETE", `/configs/${id}`);
  };
  await removeExpired();
  return async (progress: ReleaseProgress | "deployed") => {
    const { Version } = await api.call<{ readonly Version: { readonly Index: number } }>("GET", `/configs/${ID}`);
    const { [releaseLabels.progress]: _, ...others } = spec.Labels ?? {};
    const state =
      progress === "deployed"
        ? { [releaseLabels.deployed]: "true" }
        : { [releaseLabels.progress]: JSON.stringify(progress) };
    await api.call("POST", `/configs/${ID}/update?version=${Version.Index}`, {
      Name: spec.Name,
      Labels: { ...others, ...state },
    });
    if (progress === "deployed") await removeExpired();
  };
}
