import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { Secret } from "../../base/secret.ts";
import { ServiceSpecSchema } from "../../wire/gen/swarm_specs_pb.ts";
import { decodeValue, encodeValue } from "./value-codec.ts";

test("decodeValue() gives back what managers say to each other", () => {
  const spec = create(ServiceSpecSchema, { annotations: { name: "web", labels: { "@": "x" } } });
  const output = [
    "text",
    12.5,
    null,
    undefined,
    7n,
    Uint8Array.of(0, 255),
    new Date(5),
    [["nested"], []],
    { spec, order: ["a"], missing: undefined, "": true },
  ];
  assert.deepEqual(decodeValue(encodeValue(output)), output);
  const secret = decodeValue(encodeValue(new Secret("planted"))) as Secret<string>;
  assert.equal(secret.reveal(), "planted");
});

test("decodeValue() names what it does not know", () => {
  assert.throws(() => decodeValue('["m","weft.Unheard",""]'), /unknown message "weft.Unheard"/);
  assert.throws(() => decodeValue('["x"]'), /unknown kind "x"/);
});
