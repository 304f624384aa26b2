import assert from "node:assert/strict";
import { test } from "node:test";
import type { HttpStatus } from "../../api/contract/mod.ts";
import type { Clock } from "../../base/clock.ts";
import { awaitRoutes } from "./await-routes.ts";

function statusWith(faultCode: string): HttpStatus {
  const route = { route: "a.example/", service: "web", running: 1, wanted: 1, certificate: "-", leadsTo: "" };
  const other = { ...route, service: "other", fault: "dead", faultCode: "unreachable" };
  return { isEnabled: true, nodes: [], pending: [], routes: [other, { ...route, fault: faultCode, faultCode }] };
}

const cases: readonly (readonly [before: string, code: string, lastsSeconds: number, outcome: RegExp])[] = [
  ["", "", 0, /^succeeds after 0 s/],
  ["", "not-ready", 120, /^succeeds after 12\d s/],
  ["", "not-ready", Infinity, /^fails after 60\d s/],
  ["", "unreachable", 10, /^succeeds after 1\d s/],
  ["unreachable", "unreachable", Infinity, /^fails after 3\d s/],
  ["", "some-proxies", Infinity, /^succeeds after 3\d s/],
  ["", "no-certificate", Infinity, /^succeeds after 0 s/],
  ["", "invalid-labels", Infinity, /^fails after 0 s/],
  ["invalid-labels", "invalid-labels", Infinity, /^succeeds after 0 s/],
];

test("a deployment waits for a slow start, and fails for a route of its own that stays dead", async () => {
  for (const [before, code, lastsSeconds, outcome] of cases) {
    let nowMs = 0;
    const sleep = async (ms: number) => {
      nowMs += ms;
    };
    const options = {
      services: ["web"],
      before: statusWith(before),
      httpStatus: async () => statusWith(nowMs < lastsSeconds * 1000 ? code : ""),
      timeoutMs: 600_000,
      clock: { now: () => nowMs as ReturnType<Clock["now"]>, sleep },
      report: () => {},
    };
    const result = await awaitRoutes(options, new AbortController().signal).then(
      () => "succeeds",
      () => "fails",
    );
    assert.match(`${result} after ${Math.floor(nowMs / 1000)} s: ${code}`, outcome);
  }
});
