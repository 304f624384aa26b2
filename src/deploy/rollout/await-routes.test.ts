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
  ["", "not-ready", Infinity, /^rolls back after 60\d s/],
  ["", "unreachable", 10, /^succeeds after 1\d s/],
  ["unreachable", "unreachable", Infinity, /^fails after 3\d s/],
  ["", "some-proxies", Infinity, /^succeeds after 3\d s/],
  ["", "no-certificate", Infinity, /^succeeds after 0 s/],
  ["", "unreachable", Infinity, /^rolls back after 3\d s/],
  ["", "invalid-labels", Infinity, /^rolls back after 0 s/],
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
    const { faults, regressed } = await awaitRoutes(options, new AbortController().signal);
    const result = faults === "" ? "succeeds" : regressed.length === 0 ? "fails" : "rolls back";
    assert.match(`${result} after ${Math.floor(nowMs / 1000)} s: ${code}`, outcome);
  }
});

test("a deployment ends at the moment at which the manager reports its route as served", async () => {
  const servedAtMs = 12_345;
  let [nowMs, requests] = [0, 0];
  const httpStatus = async (awaited: readonly string[]) => {
    requests++;
    if (awaited.includes("web")) nowMs = Math.min(nowMs + 5000, servedAtMs);
    return statusWith(nowMs < servedAtMs ? "not-ready" : "");
  };
  const sleep = async (ms: number) => {
    nowMs += ms;
  };
  const options = { services: ["web"], before: statusWith(""), timeoutMs: 600_000, report: () => {} };
  await awaitRoutes({ ...options, httpStatus, clock: { now: () => nowMs, sleep } }, new AbortController().signal);
  assert.deepEqual({ nowMs, requests }, { nowMs: servedAtMs, requests: 4 });
});
