import assert from "node:assert/strict";
import { test } from "node:test";
import type { DoctorReport, ExaminedNode } from "../../server/api/mod.ts";
import { formatReport } from "./doctor-report.ts";

const report: DoctorReport = { node: "host1", time: "", tookMs: 5, findings: [], checks: [] };
const examined = (name: string): ExaminedNode => ({ name, state: "examined", detail: "" });

test("a swarm is called healthy only if all its nodes were examined", () => {
  const all = [examined("host1"), examined("host2")];
  assert.equal(formatReport({ ...report, nodes: all }, false), "The swarm is healthy: 2 nodes checked in 5 ms.\n");

  const silent = { name: "host3", state: "silent", detail: "no answer within 20 s" } as const;
  assert.equal(
    formatReport({ ...report, nodes: [...all, silent] }, false),
    "Nothing found, but only 2 of 3 nodes could be checked.\n\nnot tested  host3: no answer within 20 s\n",
  );
});

test("a finding begins with the hosts that it calls this host", () => {
  const texts = { what: "this host is full", evidence: [], remedy: "empty it" };
  const finding = { ...texts, code: "WEFT314", severity: "error" as const, node: "host2", foundOn: ["host2", "host3"] };
  assert.match(formatReport({ ...report, findings: [finding] }, false), /^ERROR: on host2, host3: this host is full /);
});
