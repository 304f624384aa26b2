import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import type { DoctorReport, Finding } from "../../server/api/mod.ts";
import { printEarly } from "./doctor-early.ts";
import { formatReport } from "./doctor-report.ts";

const common = { severity: "error", node: "one", evidence: [], remedy: "mend it" } satisfies Partial<Finding>;
const ofHost: Finding = { ...common, code: "WEFT302", what: "no forwarding" };
const calls = { callers: ["web"], callee: "db", port: 5432, replica: null, nodes: [], share: 1 };
const ofCalls = (what: string): Finding => ({ ...common, code: "WEFT670", what, calls });

function reportOf(findings: readonly Finding[], checkNames: readonly string[]): DoctorReport {
  const checks = checkNames.map((name) => ({ name, outcome: "ok", detail: "" }) as const);
  return { node: "one", time: "", tookMs: 5, findings: [...findings], notes: [], checks };
}

function begin(known: DoctorReport) {
  const measured = Promise.withResolvers<DoctorReport>();
  let written = "";
  const write = (text: string) => {
    written += text;
  };
  const done = printEarly({
    examineKnown: async () => known,
    examineCalls: () => measured.promise,
    terminal: { columns: 80, write },
    isAll: true,
  });
  const screen = () => written.replaceAll(new RegExp(`[^\\n]*\\r${"\x1b"}\\[K`, "g"), "");
  return { measured, done, screen };
}

test("known findings are shown while calls are measured, and the screen ends as the whole report", async () => {
  const { measured, done, screen } = begin(reportOf([ofHost, ofCalls("watched")], ["forwarding", "calls"]));
  await setImmediate();
  assert.match(screen(), /no forwarding.*Measuring calls\.\.\.$/s);

  measured.resolve(reportOf([ofCalls("measured")], ["calls"]));
  const whole = reportOf([ofHost, ofCalls("measured")], ["forwarding", "calls"]);
  assert.deepEqual(await done, whole);
  assert.equal(screen(), formatReport(whole, true));
});

test("a measurement that fails leaves no verdict", async () => {
  const { measured, done, screen } = begin(reportOf([], ["forwarding"]));
  measured.reject(new Error("gone"));
  await assert.rejects(done, /gone/);
  assert.equal(screen(), "");
});
