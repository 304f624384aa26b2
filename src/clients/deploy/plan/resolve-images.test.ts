import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineError } from "../../../lib/base/errors.ts";
import type { DockerApi } from "../observe/docker-api.ts";
import { stackOf } from "../testing.ts";
import { resolveImages } from "./resolve-images.ts";

test("of the digests that the manager's image has, the one of its tag in the registry is deployed", async () => {
  const local = { Id: "sha256:id", RepoDigests: ["team/app@sha256:alone", "team/app@sha256:index"] };
  const resolve = async (inRegistry: string | undefined) => {
    const call = async (_method: string, path: string) => {
      if (path.startsWith("/images/")) return local;
      if (inRegistry === undefined) throw new EngineError("unavailable", "the registry does not answer");
      return { digest: inRegistry, volumes: [] };
    };
    const stack = stackOf({ services: { web: { image: "team/app:2" } } });
    const options = { stack, services: [], containers: new Map(), shouldPull: false };
    return (await resolveImages({ call } as unknown as DockerApi, options)).get("web")?.reference;
  };
  assert.equal(await resolve("sha256:index"), "team/app:2@sha256:index");
  assert.equal(await resolve("sha256:newer"), "team/app:2@sha256:alone");
  assert.equal(await resolve(undefined), "team/app:2@sha256:alone");
});
