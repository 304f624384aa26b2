import assert from "node:assert/strict";
import { test } from "node:test";
import { parseIp } from "../../../lib/base/ip.ts";
import { diagnosePorts } from "./diagnose-ports.ts";
import type { PortResult } from "./ports.ts";

/** Each host answers itself, and opens so many of another host's twelve connections. */
function diagnose(opened: readonly number[], isExplained = false) {
  const results = opened.map((count, at): PortResult => {
    const host = { id: `n${at + 1}`, name: `host${at + 1}`, address: parseIp(`192.0.2.${at + 1}`), ports: [8080] };
    const fromItself = { caller: host.name, tried: 1, opened: 1 };
    return { host, port: 8080, fromItself, fromOther: { caller: "other", tried: 12, opened: count } };
  });
  const { findings, checks } = diagnosePorts(results, () => isExplained);
  return [...findings.map(({ code, node }) => `${code} ${node}`), ...checks.map(({ outcome }) => outcome)];
}

test("one failed connection is no finding", () => {
  assert.deepEqual(diagnose([12, 11]), ["ok"]);
});

test("a host that fails its visitors is named, with an unknown cause unless another finding has it", () => {
  assert.deepEqual(diagnose([12, 0]), ["WEFT299 host2", "problem"]);
  assert.deepEqual(diagnose([12, 0], true), ["problem"]);
});

test("a port that no host opens to the others is one finding", () => {
  assert.deepEqual(diagnose([0, 0]), ["WEFT299 host1", "problem"]);
});
