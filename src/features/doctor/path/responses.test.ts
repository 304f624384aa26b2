import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { parseIp } from "../../../lib/base/ip.ts";
import { FrameCountsSchema } from "../../../lib/wire/gen/node_doctor_pb.ts";
import { framesMessageOf, receivedSchema } from "./responses.ts";

test("unexpected source addresses survive the protocol's message", () => {
  const frames = { out: 12, in: 0, unexpectedSources: [parseIp("192.0.2.9")] };
  const message = create(FrameCountsSchema, framesMessageOf(frames));
  const refused = { damaged: 0, undecrypted: 0, overflowed: 0 };
  assert.deepEqual(receivedSchema.parse({ sizes: [], frames: message, refused, stalledMs: 0 }).frames, frames);
});
