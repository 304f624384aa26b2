// The folders, secrets and configs that a rollout leaves behind.
import { generatedLabel } from "../../../lib/base/labels/generated.ts";
import { stackLabel } from "../../../lib/base/labels/stack.ts";
import { getOwn } from "../../../lib/base/records.ts";
import { compareCopies, noFiles } from "../folders/folder-copies.ts";
import { replacingImages } from "../folders/folder-users.ts";
import type { DockerApi } from "../observe/docker-api.ts";
import { observeSwarm } from "../observe/observe.ts";
import { filesOf, releasesIn } from "../releases/releases.ts";
import type { Applied } from "./rollback.ts";

/** @returns a clause for each volume that has the files of the failed deployment after its rollback. */
export async function describeChangedFolders(
  api: DockerApi,
  applied: readonly Applied[],
  stack: string,
): Promise<string> {
  const images = replacingImages(applied);
  if (images.size === 0) return "";
  const swarm = await observeSwarm(api, stack);
  let text = "";
  for (const [volume, image] of images) {
    const { found, error } = await compareCopies(api, { volume, listing: noFiles, swarm });
    if (found.some((copy) => copy.image === image)) text += `; the volume ${volume} keeps the files of this deployment`;
    else if (error !== undefined) text += `; the files of the volume ${volume} could not be checked on ${error}`;
  }
  return text;
}

/** Those of the previous specs and of releases stay, so that `docker service rollback` and `weft rollback` work. */
export async function removeUnusedFiles(api: DockerApi, stack: string): Promise<void> {
  const { services, files } = await observeSwarm(api, stack);
  const containers = services.flatMap(({ Spec, PreviousSpec = Spec }) =>
    [Spec, PreviousSpec].map((spec) => spec.TaskTemplate.ContainerSpec),
  );
  const used = new Set(
    containers.flatMap(({ Secrets = [], Configs = [] }) => [
      ...Secrets.map((one) => one.SecretID),
      ...Configs.map((one) => one.ConfigID),
    ]),
  );
  const released = new Set(
    releasesIn(files.config, stack).flatMap(({ content }) => (content ? filesOf(content).map(({ name }) => name) : [])),
  );
  for (const kind of ["secret", "config"] as const) {
    for (const { ID, Spec } of files[kind]) {
      const isOurs = getOwn(Spec.Labels, stackLabel) === stack && getOwn(Spec.Labels, generatedLabel) !== undefined;
      // The manager refuses if another stack's service uses it.
      if (isOurs && !used.has(ID) && !released.has(Spec.Name))
        await api.call("DELETE", `/${kind}s/${ID}`).catch(() => {});
    }
  }
}
