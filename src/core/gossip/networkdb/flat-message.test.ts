import assert from "node:assert/strict";
import { test } from "node:test";
import { create, toBinary } from "@bufbuild/protobuf";
import * as fc from "fast-check";
import { GossipMessageSchema, MessageType, TableEventSchema } from "../../../lib/wire/gen/networkdb_pb.ts";
import { encodeFlat } from "./flat-message.ts";

const type = MessageType.TABLE_EVENT;
const text = fc.string({ unit: "grapheme", maxLength: 200, size: "max" });
const events = fc.record({
  type: fc.constantFrom(1, 2, 3),
  lTime: fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }),
  nodeName: text,
  networkId: text,
  tableName: fc.constantFrom("", "endpoint_table"),
  key: text,
  value: fc.uint8Array({ maxLength: 20_000, size: "max" }),
  residualReapTime: fc.oneof(fc.constant(0), fc.integer()),
});

test("encodeFlat() gives the bytes of toBinary(), also after a message that it had to refuse", async () => {
  const property = fc.property(events, (event) => {
    assert.throws(() => encodeFlat(type, TableEventSchema, { ...event, residualReapTime: 2 ** 40 }));
    const data = toBinary(TableEventSchema, create(TableEventSchema, event));
    const wanted = toBinary(GossipMessageSchema, create(GossipMessageSchema, { type, data }));
    assert.deepEqual(encodeFlat(type, TableEventSchema, event), wanted);
  });
  await fc.assert(property, { seed: 1 });
});
