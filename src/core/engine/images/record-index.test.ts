import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { messageOf } from "../../../lib/base/errors.ts";
import type { ContainerRecord } from "../model.ts";
import { type ImageRecord, RecordIndex, type StoredImage } from "./record-index.ts";
import { planRemoval, type RemovalRequest } from "./removal.ts";

const digestOf = (digit: string) => `sha256:${digit.repeat(64)}`;

function recordOf(name: string, id: string): ImageRecord {
  const image = { id, document: { diffIds: [] } } as unknown as StoredImage;
  return { name, digest: id, labels: {}, updatedMs: 0, image };
}

function outcomeOf(request: RemovalRequest) {
  try {
    return planRemoval(request);
  } catch (error) {
    return messageOf(error);
  }
}

test("the names around one give the same plan for its removal as all names of the image", async () => {
  const names = ["docker.io/library/app", "localhost:5000/app", "example.com/other"].flatMap((repository) =>
    [":1", ":2", ":3", `@${digestOf("1")}`, `@${digestOf("2")}`].map((suffix) => repository + suffix),
  );
  const change = fc.record({ name: fc.constantFrom(...names), id: fc.option(fc.constantFrom("a", "b").map(digestOf)) });
  const property = fc.property(
    fc.array(change, { maxLength: 25 }),
    fc.boolean(),
    fc.boolean(),
    (changes, force, isUsed) => {
      const index = new RecordIndex();
      const imageIds = new Map<string, string>();
      for (const { name, id } of changes) {
        if (id === null) index.delete(name);
        else index.set(recordOf(name, id));
        if (id === null) imageIds.delete(name);
        else imageIds.set(name, id);

        for (const [term, imageId] of imageIds) {
          const all = names.filter((one) => imageIds.get(one) === imageId).sort();
          const containers = isUsed
            ? [{ id: "c".repeat(64), imageId, state: { kind: "exited" } } as ContainerRecord]
            : [];
          const planWith = (references: readonly string[]) =>
            outcomeOf({ imageId, references, term, force, containers });
          assert.deepEqual(planWith(index.namesAround(term)), planWith(all));
        }
      }
    },
  );
  await fc.assert(property, { seed: 1 });
});

test("few names are around one of a thousand tags", () => {
  const index = new RecordIndex();
  for (let number = 0; number < 1000; number++) index.set(recordOf(`example.com/app:${number}`, digestOf("a")));
  assert.equal(index.namesAround("example.com/app:500").length, 3);
});
