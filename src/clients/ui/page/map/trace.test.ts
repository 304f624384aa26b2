import assert from "node:assert/strict";
import { test } from "node:test";
import { emptyState, indexOf } from "../state.ts";
import { traceOfReport, withOtherTasks } from "./trace.ts";

function tonesOf(passed: readonly string[], { code = "", what = "", untried = "", detail = "" } = {}): string {
  const { hops } = traceOfReport(
    {
      from: { container: "web", node: "a" },
      to: { container: "old-web", node: "b" },
      tookMs: 0,
      findings: code === "" ? [] : [{ code, what, severity: "error", evidence: [], remedy: "", node: "a" }],
      checks: passed.map((name) => ({ name, outcome: "ok", detail })),
      untried: untried || null,
    },
    { index: indexOf(emptyState), rows: [], links: [] },
  );
  return hops.map(({ tone }) => tone).join(" ");
}

test("a path ends at its first error, and what the doctor has not tested is never good", () => {
  const [network, packets] = ["common network", "packets"];
  const all = [network, packets, "application"];
  assert.equal(tonesOf(all, { detail: "answers on 80" }), "good good good good good");
  assert.equal(tonesOf(all, { detail: "it listens on no TCP port" }), "good good good good off");
  assert.equal(tonesOf([network, packets]), "good good good good off");
  assert.equal(tonesOf([network], { untried: "no answer" }), "off off off off off");
  assert.equal(tonesOf([], { code: "WEFT603", what: "web (a) is not running" }), "trouble off off off off");
  assert.equal(tonesOf([], { code: "WEFT603", what: "old-web (b) is not running" }), "good off off off trouble");
  assert.equal(tonesOf([], { code: "WEFT604" }), "good trouble off off off");
  assert.equal(tonesOf([network], { code: "WEFT216" }), "good good trouble off off");
  assert.equal(tonesOf([network], { code: "WEFT304" }), "good good good trouble off");
  assert.equal(tonesOf([network, packets], { code: "WEFT601" }), "good good good good trouble");
});

test("the destination's other tasks are good only if the doctor has reached all of them", () => {
  const toneOf = (...outcomes: readonly ("ok" | "problem" | "untested")[]) => {
    const report = {
      from: { container: "app", node: "a" },
      to: { container: "web", node: "b" },
      tookMs: 0,
      findings: [{ code: "WEFT204", what: "", severity: "error" as const, evidence: [], remedy: "", node: "a" }],
      checks: outcomes.map((outcome) => ({ name: "other tasks", outcome, detail: "" })),
      untried: null,
    };
    const trace = { hops: [], note: "", links: [], ends: [] };
    const data = { index: indexOf(emptyState), rows: [], links: [] };
    return withOtherTasks(trace, { report, choice: { from: "app", to: "web" } }, data).hops[0]?.tone;
  };
  assert.equal(toneOf(), undefined);
  assert.equal(toneOf("ok"), "good");
  assert.equal(toneOf("ok", "untested"), "off");
  assert.equal(toneOf("problem", "untested"), "trouble");
});
