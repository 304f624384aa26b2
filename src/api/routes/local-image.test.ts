import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { ServiceSpecSchema } from "../../wire/gen/swarm_specs_pb.ts";
import { FakeImages } from "../fake-images.ts";
import { pinLocalImage } from "./local-image.ts";

test("a local image keeps its name in front of the id, also one that occurs in the id", async () => {
  const images = new FakeImages();
  const id = `sha256:${"00db".repeat(16)}`;
  images.images.push({ ...(await images.find("toolbox")), id, repoTags: ["db:latest"] });
  const pinned = async (image: string) => {
    const spec = create(ServiceSpecSchema, {
      annotations: { labels: { "weft.image": "local" } },
      task: { runtime: { case: "container", value: { image } } },
    });
    const runtime = (await pinLocalImage(spec, { before: undefined, images })).task?.runtime;
    return runtime?.case === "container" ? runtime.value.image : undefined;
  };
  assert.deepEqual([await pinned("db"), await pinned(id)], [`db@${id}`, `image@${id}`]);
});
