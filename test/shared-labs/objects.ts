// The objects of Docker's API that a test can add to a lab, and their removal.
import type { LabHost } from "../../src/clients/lab/mod.ts";
import { callDocker } from "../support/call-docker.ts";

/** The path of each object in the API, such as `/volumes/data`, in an order in which they can be removed. */
export async function listObjects(host: LabHost, { isManager }: { isManager: boolean }): Promise<readonly string[]> {
  const paths: string[] = [];
  const add = (kind: string, ids: readonly string[]) => paths.push(...ids.map((id) => `/${kind}/${id}`));

  for (const kind of isManager ? ["services", "secrets", "configs"] : []) {
    const objects = await get<{ ID: string }[]>(host, `/${kind}`);
    add(
      kind,
      objects.map(({ ID }) => ID),
    );
  }

  const containers = await get<{ Id: string }[]>(host, "/containers/json?all=1");
  add(
    "containers",
    containers.map(({ Id }) => Id),
  );

  const networks = await get<{ Id: string }[]>(host, "/networks");
  add(
    "networks",
    networks.map(({ Id }) => Id),
  );

  const { Volumes } = await get<{ Volumes: { Name: string }[] | null }>(host, "/volumes");
  add(
    "volumes",
    (Volumes ?? []).map(({ Name }) => Name),
  );

  // A further name of an image that stays is an object of its own.
  const images = await get<{ Id: string; RepoTags: string[] | null }[]>(host, "/images/json");
  add(
    "images",
    images.flatMap(({ Id, RepoTags }) => [...(RepoTags ?? []), Id]),
  );
  return paths;
}

/** Tries to remove an object. It may still be in use, or have gone with another one: the next list shows that. */
export async function removeObject(host: LabHost, path: string): Promise<void> {
  await callDocker(host, "DELETE", `${path}?force=1`);
}

export async function get<Body>(host: LabHost, path: string): Promise<Body> {
  const { status, body } = await callDocker(host, "GET", path);
  if (status !== 200)
    throw new Error(`GET ${path} on ${host.hostname} has the status ${status}: ${JSON.stringify(body)}`);
  return body as Body;
}
