import assert from "node:assert/strict";
import { test } from "node:test";
import { aesSeal, MemoryStore } from "../../../../lib/store/mod.ts";
import type { Endpoint } from "../../model/model.ts";
import { Catalogue } from "./catalogue.ts";

const endpoint = (id: string) => ({ id, networkId: "net", sandboxId: id }) as Endpoint;

test("an endpoint ends while the disk is full, and its record goes with the next change", async (t) => {
  const store = new MemoryStore();
  const catalogue = await Catalogue.load(store, aesSeal(new Uint8Array(32)));
  await catalogue.saveEndpoints([endpoint("ended")]);

  const full = t.mock.method(store, "commit", () => Promise.reject(new Error("the disk is full")));
  await catalogue.deleteEndpoints([endpoint("ended")]);
  await assert.rejects(catalogue.saveEndpoints([endpoint("refused")]), /the disk is full/);
  await catalogue.deleteEndpoints([endpoint("refused")]);
  assert.deepEqual(catalogue.endpointsOn("net"), []);

  full.mock.restore();
  await catalogue.saveEndpoints([endpoint("next")]);
  assert.deepEqual(
    (await store.list("endpoint/")).map(({ key }) => key),
    ["endpoint/next"],
  );
});
