import assert from "node:assert/strict";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import * as fc from "fast-check";
import type { DockerApi } from "../observe/docker-api.ts";
import { mountsOf } from "../stack/model.ts";
import { stackOf, swarmOf } from "../testing.ts";
import { type AssetSource, assetsOf, type DeployedAssets, planAssetBuilds } from "./asset-plan.ts";
import { withAssets } from "./assets.ts";
import { specFor } from "./plan.ts";

const hourMs = 3_600_000;

test("a release's files stay for a day after it was replaced, and do not pile up", async () => {
  await fc.assert(
    fc.property(fc.array(fc.integer({ min: 0, max: 30 }), { minLength: 40 }), (pausesInHours) => {
      const directories = new Map<string, readonly string[]>();
      const filesOf = (sources: readonly AssetSource[]) =>
        sources.flatMap(({ image, path }) => directories.get(`${image}${path}`) ?? image);
      const replacedAt = new Map<string, number>();
      let deployed: DeployedAssets = { image: "unlabelled", assets: undefined };
      let nowMs = 0;
      for (const [number, hours] of pausesInHours.entries()) {
        nowMs += hours * hourMs;
        replacedAt.set(deployed.image, nowMs);
        const [image, built] = [`app${number}`, `assets${number}`];
        const [build = assert.fail()] = planAssetBuilds({ image, path: "/www" }, { deployed, nowMs });
        const served = filesOf(build.content);
        directories.set(`${built}/content`, served).set(`${built}/recent`, filesOf(build.recent));
        deployed = { image, assets: { image: built, sinceMs: build.sinceMs } };
        assert.equal(served.at(-1), image);
        for (const [old, atMs] of replacedAt) {
          if (nowMs - atMs <= 24 * hourMs) assert.ok(served.includes(old));
          if (nowMs - atMs > 80 * hourMs) assert.ok(!served.includes(old));
        }
      }
    }),
  );
});

/** Plans the image `new` after `old`, with a manager at which the files of each have this size. */
async function plan(megabytes: number, web: object = {}) {
  const removed: string[] = [];
  const api: DockerApi = {
    async upload(_path, body) {
      const ID = (await text(body)).includes("web@old") ? "both" : "one";
      return Buffer.from(JSON.stringify({ aux: { ID } }));
    },
    async call<Response>(method: string, path: string) {
      if (method === "DELETE") removed.push(path);
      return { Size: megabytes * (path.includes("both") ? 2e6 : 1e6), capabilities: ["mount-content"] } as Response;
    },
    bytes: () => assert.fail(),
    events: () => assert.fail(),
  };
  const imagesOf = (digest: string) => new Map([["web", { reference: `web@${digest}` }]]);
  const stack = stackOf({ services: { web: { image: "web", labels: { "weft.assets": "/www/js/" }, ...web } } });
  const services = stack.services.map((one) => {
    return { ID: "web", Version: { Index: 1 }, Spec: specFor(one, { swarm: swarmOf(), images: imagesOf("old") }) };
  });
  const swarm = { ...swarmOf(), services };
  const planned = await withAssets(api, { stack, swarm, images: imagesOf("new"), isDryRun: false });
  return { ...planned, removed, image: assetsOf(mountsOf(planned.services[0]?.spec.TaskTemplate).at(-1))?.image };
}

test("old files give way with a warning beyond 500 MB, and new ones are refused", async () => {
  assert.equal((await plan(250)).image, "both");
  const { image, removed, notes } = await plan(251);
  assert.deepEqual([image, removed, notes.at(-1)?.isWarning], ["one", ["/images/both"], true]);
  assert.match((await plan(501)).refusals[0]?.text ?? "", /501 MB, and the limit is 500 MB/);
});

test("the directory never covers another mount", async () => {
  for (const path of ["/www", "/www/js", "/www/js/cache"])
    assert.match((await plan(1, { tmpfs: [path] })).refusals[0]?.text ?? "", /is a mount/);
});
