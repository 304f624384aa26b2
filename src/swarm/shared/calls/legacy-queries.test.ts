import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { fromBinary, toBinary } from "@bufbuild/protobuf";
import { EngineError } from "../../../lib/base/errors.ts";
import { DoctorCalls } from "../../../lib/wire/gen/node_doctor_pb.ts";
import { EdgeCalls } from "../../../lib/wire/gen/node_edge_pb.ts";
import { TrafficCalls } from "../../../lib/wire/gen/node_traffic_pb.ts";
import { type Channel, channelTo, nodeClient } from "./channel.ts";
import { queryChannel, respondToQuery } from "./legacy-queries.ts";

const { signal } = new AbortController();

/** Pairs of lines: a query of release 0.2.0, and a response to it. */
const lines = readFileSync(new URL("testdata/legacy-queries.txt", import.meta.url), "utf8")
  .trimEnd()
  .split("\n");

/** Today's form adds these to what 0.2.0 sends, which ignores them. */
const added = new Set(["isTcpOnly", "withCurrent", "networkRules", "current", "hasCurrent", "isPaused"]);
const read = (text: string): unknown => JSON.parse(text, (key, value) => (added.has(key) ? undefined : value));

test("queries and responses of release 0.2.0 pass today's messages unchanged", async () => {
  for (let index = 0; index < lines.length; index += 2) {
    const [query = "", response = ""] = lines.slice(index);
    const oldNode = queryChannel(async (text) => {
      assert.deepEqual(read(text), JSON.parse(query));
      return response;
    });
    const overTheWire: Channel = async function* (call, until) {
      const { output } = call.method;
      for await (const message of oldNode(call, until)) yield fromBinary(output, toBinary(output, message));
    };
    assert.deepEqual(read(await respondToQuery(query, overTheWire, signal)), JSON.parse(response));
  }
});

test("a refusal of the edge keeps its code, and a response that is none is an error", async () => {
  const refusing = queryChannel(async () => '{"error":{"code":"conflict","message":"not running"}}');
  const find = nodeClient(EdgeCalls, refusing).findContainer({}, signal);
  await assert.rejects(find, new EngineError("conflict", "not running"));
  for (const text of ["", "7", '{"node":7}']) {
    const describe = nodeClient(
      DoctorCalls,
      queryChannel(async () => text),
    ).describe({}, signal);
    await assert.rejects(describe, { code: "internal", message: /^its response cannot be read/ });
  }
});

test("calls and queries that have no counterpart are unsupported", async () => {
  const watch = nodeClient(
    TrafficCalls,
    queryChannel(async () => "{}"),
  ).watchTraffic({}, signal);
  await assert.rejects(Array.fromAsync(watch), { code: "unsupported" });
  await assert.rejects(respondToQuery('{"kind":"constructor"}', channelTo([]), signal), { code: "unsupported" });
});
