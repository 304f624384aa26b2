import assert from "node:assert/strict";
import { test } from "node:test";
import { doctorFeature } from "../../features/doctor/feature.ts";
import { pathOf } from "./contract/mod.ts";
import { openFixture } from "./fixture.ts";
import { jsonRoute } from "./routes/contract-route.ts";

const features = [doctorFeature];

test("errors below /weft have a code, and Docker's have none", async () => {
  await using api = await openFixture({ features });
  for (const path of ["/weft/doctor/path", "/v1.41/weft/doctor/path"]) {
    assert.deepEqual((await api.request("GET", path)).json(), {
      message: "from and to must name two containers",
      code: "invalid",
    });
  }
  assert.deepEqual((await api.request("GET", "/weft/nothing")).json(), { message: "page not found" });
  assert.deepEqual(Object.keys((await api.request("GET", "/containers/weft/json")).json<object>()), ["message"]);
});

test("pathOf() quotes values, repeats lists and leaves out what is not set", () => {
  assert.equal(pathOf("GET /weft/backup/{id}", { id: "a/$&" }), "/weft/backup/a%2F%24%26");
  assert.equal(pathOf("GET /weft/doctor", { query: { check: ["a&", "b"] } }), "/weft/doctor?check=a%26&check=b");
  assert.equal(
    pathOf("GET /weft/flows", { query: { name: undefined, refused: false, follow: true } }),
    "/weft/flows?refused=0&follow=1",
  );
});

// The type check tests the rest of this file.
const node = { node: "host1", state: "enforcing", reason: "" } as const;
jsonRoute("GET /weft/policy/status", async (_call) => ({ nodes: [node] }));
// @ts-expect-error A field is missing.
jsonRoute("GET /weft/policy/status", async (_call) => ({ nodes: [{ node: "host1" }] }));
// @ts-expect-error A field is not in the contract.
jsonRoute("GET /weft/policy/status", async (_call) => ({ nodes: [{ ...node, key: "" }] }));
