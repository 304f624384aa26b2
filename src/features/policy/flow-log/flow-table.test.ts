import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { FlowTable, fitFlows } from "./flow-table.ts";
import type { Flow } from "./model.ts";
import { flow } from "./testing.ts";

const total = (flows: readonly Flow[]) => flows.reduce((sum, { connections }) => sum + connections, 0);

test("flows of one pair and port add up", () => {
  const rows = new FlowTable(100)
    .add([flow("a", "b"), flow("a", "b", { connections: 2, firstSeenMs: 5, lastSeenMs: 5 })])
    .rows();
  assert.deepEqual(rows, [flow("a", "b", { connections: 3, firstSeenMs: 5 })]);
});

test("a port scan costs other senders no row, and the scanner keeps its busy ones", () => {
  const scan = Array.from({ length: 65_535 }, (_, index) =>
    flow("scanner", "db", { port: index + 1, protocol: "udp" }),
  );
  const [before, busy, after] = [flow("web", "db"), flow("scanner", "api", { connections: 9 }), flow("cron", "db")];
  const rows = new FlowTable(2000).add([before]).add(scan).add([busy, after]).rows();
  for (const kept of [before, busy, after]) assert.ok(rows.includes(kept));
  assert.equal(rows.length, 502);
  assert.equal(rows.find(({ to }) => to.kind === "many")?.from.name, "scanner");
});

test("a crawler keeps its quiet calls to services, and the port and class of its other destinations", () => {
  const sites = Array.from({ length: 5000 }, (_, index) =>
    flow("crawler", "", { to: { kind: "domain", name: `${index}.example`, addressClass: "internet" }, connections: 2 }),
  );
  const quiet = flow("crawler", "db");
  const rows = new FlowTable(2000).add([quiet, ...sites]).rows();
  assert.ok(rows.includes(quiet));
  const joined = rows.filter(({ to }) => to.kind === "many");
  assert.deepEqual([joined.map(({ to, port }) => [to.addressClass, port]), total(rows)], [[["internet", 80]], 10_001]);
});

test("hours of the doctor's probes do not displace a single later call", () => {
  const probes = Array.from({ length: 600 }, (_, at) => flow("web", "db", { port: 40_000 + at, needsNoRule: true }));
  const nightly = flow("web", "backup");
  const rows = new FlowTable(2000).add([...probes, nightly]).rows();
  assert.deepEqual(
    rows.filter(({ needsNoRule }) => !needsNoRule),
    [nightly],
  );
});

test("a row needs a rule as soon as one of its connections does", () => {
  const [probe, call] = [flow("a", "b", { needsNoRule: true }), flow("a", "b")];
  const sums = [
    [probe, probe],
    [probe, call],
    [call, probe],
  ].map((flows) => new FlowTable(9).add(flows).rows()[0]?.needsNoRule);
  assert.deepEqual(sums, [true, undefined, undefined]);
});

test("clients from many addresses become one row for the port that they call", () => {
  const clients = Array.from({ length: 5000 }, (_, index) =>
    flow({ kind: "client", name: `2001:db8::${index}` }, "web"),
  );
  const others = new FlowTable(100)
    .add(clients)
    .rows()
    .filter(({ from }) => from.kind === "many");
  assert.deepEqual(
    others.map(({ to, port }) => [to.name, port]),
    [["web", 80]],
  );
});

test("any flows fit the limits, and no connection is lost from the sum", async () => {
  const anyFlow = fc
    .record({
      from: fc.nat(200),
      port: fc.nat(50),
      verdict: fc.constantFrom("allowed", "audited", "refused"),
      side: fc.constantFrom("to", "from", "clients"),
    })
    .map(({ from, ...rest }) => flow(`s${from}`, "db", rest));
  await fc.assert(
    fc.property(
      fc.array(anyFlow, { maxLength: 500, size: "max" }),
      fc.integer({ min: 20, max: 300 }),
      (flows, maxRows) => {
        const rows = new FlowTable(maxRows).add(flows).rows();
        const fitted = fitFlows(rows, 8000);
        assert.ok(rows.length <= maxRows && JSON.stringify(fitted).length <= 8000);
        assert.equal(total(fitted), flows.length);
      },
    ),
    { numRuns: 40 },
  );
});
