// Stores releases as configs of their stack. The caller holds the stack's lock.

import { expiredReleases, releaseLabels } from "../../base/release-record.ts";
import { type DockerApi, type StoredFile, withFilters } from "../observe/docker-api.ts";
import type { Change } from "../plan/plan.ts";
import { stackLabel } from "../stack/model.ts";
import { encodeRelease, type Origin, type Release, type ReleaseContent, releasesIn } from "./releases.ts";

export async function listReleases(api: DockerApi, stack: string): Promise<readonly Release[]> {
  const path = withFilters("/configs", { label: [`${stackLabel}=${stack}`] });
  return releasesIn(await api.call<readonly StoredFile[]>("GET", path), stack);
}

/**
 * Records a release before its rollout, so that the images of a failed one are known too. A deployment that repeats the
 * newest release and changes nothing gets no record.
 * @returns the function that marks it as deployed.
 */
export async function beginRelease(
  api: DockerApi,
  options: { readonly content: ReleaseContent; readonly origin: Origin; readonly changes: readonly Change[] },
): Promise<() => Promise<void>> {
  const { content, origin, changes } = options;
  const last = (await listReleases(api, content.stack.name)).at(-1);
  const textOf = (one: ReleaseContent | undefined) =>
    JSON.stringify([one?.stack.services.map(({ spec }) => spec), one?.images.map(([, { reference }]) => reference)]);
  const isRepeated = last?.isDeployed === true && textOf(last.content) === textOf(content);
  if (isRepeated && changes.every(({ action }) => action === "keep")) return async () => {};
  const spec = encodeRelease(content, { number: (last?.number ?? 0) + 1, origin });
  const { ID } = await api.call<{ readonly ID: string }>("POST", "/configs/create", spec);
  const removeExpired = async () => {
    for (const { id } of expiredReleases(await listReleases(api, content.stack.name)))
      await api.call("DELETE", `/configs/${id}`);
  };
  await removeExpired();
  return async () => {
    const { Version } = await api.call<{ readonly Version: { readonly Index: number } }>("GET", `/configs/${ID}`);
    const Labels = { ...spec.Labels, [releaseLabels.deployed]: "true" };
    await api.call("POST", `/configs/${ID}/update?version=${Version.Index}`, { ...spec, Labels });
    await removeExpired();
  };
}
