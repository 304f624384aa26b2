import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Liveness, type Watch } from "./liveness.ts";

const host: Watch = {
  kind: "host",
  policy: { probeMs: 900, unreachableMs: 1500, graceMs: 15_000, slowGraceMs: 60_000, cutOffGraceMs: 120_000 },
};
const grace: Watch = { kind: "grace", graceMs: 15_000 };
const tickMs = 100;

/** Ticks on time; the given nodes send a heartbeat every half second. */
function setUp(watches: Readonly<Record<string, Watch>>) {
  let now = 0;
  const liveness = new Liveness(now);
  for (const [nodeId, watch] of Object.entries(watches)) liveness.watch(nodeId, `ip-${nodeId}`, watch);
  const events: string[] = [];
  const check = (nodes: readonly string[]) => {
    const { lost, isChanged } = liveness.tick(now);
    liveness.planTick();
    for (const id of lost) events.push(`${now} lost ${id}`);
    if (isChanged) events.push(`${now} unreachable: ${nodes.filter((id) => liveness.isUnreachable(id)).join(" ")}`);
  };
  const run = (
    ms: number,
    options: {
      readonly heartbeat?: readonly string[];
      readonly answering?: readonly string[];
      readonly refusing?: readonly string[];
    } = {},
  ) => {
    for (const end = now + ms; now < end;) {
      now += tickMs;
      if (now % 500 === 0) for (const id of options.heartbeat ?? []) liveness.heartbeat(id, watches[id] as Watch);
      for (const id of options.answering ?? []) liveness.probed(id, "listening");
      for (const id of options.refusing ?? []) liveness.probed(id, "refused");
      check(Object.keys(watches));
    }
  };
  /** Lets time pass while nothing runs, not even our own ticks. */
  const block = (ms: number) => {
    now += ms;
    check(Object.keys(watches));
  };
  return { liveness, run, block, events };
}

describe("Liveness", () => {
  it("takes a silent host out of traffic after 1.5 s and for lost after Docker's time", () => {
    const { run, events } = setUp({ a: host, b: host, c: host });
    run(20_000, { heartbeat: ["b", "c"] });
    assert.deepEqual(events, ["1500 unreachable: a", "15000 lost a", "15000 unreachable: "]);
  });

  it("gives a host whose process ended Docker's own time, and never calls it unreachable", () => {
    const { liveness, run, events } = setUp({ a: host, b: host });
    run(500, { heartbeat: ["b"] });
    liveness.closed("a");
    run(20_000, { heartbeat: ["b"], refusing: ["a"] });
    assert.deepEqual(events, ["15000 lost a", "15000 unreachable: "]);
  });

  it("does not take the end of a connection after a silence for a sign of life", () => {
    const { liveness, run, events } = setUp({ a: host, b: host });
    run(2000, { heartbeat: ["b"] });
    liveness.closed("a");
    run(14_000, { heartbeat: ["b"] });
    assert.deepEqual(events, ["1500 unreachable: a", "15000 lost a", "15000 unreachable: "]);
  });

  it("waits for an announced restart although a last heartbeat follows the announcement", () => {
    const { liveness, run, events } = setUp({ a: host, b: host });
    liveness.returns("a", 60_000);
    liveness.heartbeat("a", host);
    liveness.closed("a");
    run(61_000, { heartbeat: ["b"], refusing: ["a"] });
    assert.deepEqual(events, ["60000 lost a", "60000 unreachable: "]);
  });

  it("waits for a process that is stuck while its kernel answers", () => {
    const { run, events } = setUp({ a: host, b: host });
    run(59_000, { heartbeat: ["b"], answering: ["a"] });
    assert.deepEqual(events, []);
    run(2000, { heartbeat: ["b"], answering: ["a"] });
    assert.deepEqual(events, ["60000 lost a", "60000 unreachable: "]);
  });

  it("waits as long for a slow process that has closed its session", () => {
    const { liveness, run, events } = setUp({ a: host, b: host });
    liveness.closed("a");
    run(61_000, { heartbeat: ["b"], answering: ["a"] });
    assert.deepEqual(events, ["60000 lost a", "60000 unreachable: "]);
  });

  it("gives a slow host Docker's time from the moment when it is gone", () => {
    const { run, events } = setUp({ a: host, b: host });
    run(20_000, { heartbeat: ["b"], answering: ["a"] });
    run(20_000, { heartbeat: ["b"] });
    assert.deepEqual(events, ["21400 unreachable: a", "34900 lost a", "34900 unreachable: "]);
  });

  it("bears a host that is silent for as long as a switch needs to restart", () => {
    const { run, events } = setUp({ a: host, b: host });
    run(14_000, { heartbeat: ["b"] });
    run(20_000, { heartbeat: ["a", "b"] });
    assert.deepEqual(events, ["1500 unreachable: a"]);
  });

  it("has a node back at its first heartbeat, and bears a node that comes and goes", () => {
    const { run, events } = setUp({ a: host, b: host });
    for (let i = 0; i < 3; i++) {
      run(2400, { heartbeat: ["b"] });
      run(100, { heartbeat: ["a", "b"] });
    }
    assert.deepEqual(
      events.filter((event) => event.includes("lost")),
      [],
    );
    assert.equal(events.filter((event) => event.endsWith("unreachable: a")).length, 3);
  });

  it("bears an agent that is stuck for a second between two heartbeats", () => {
    const { run, events } = setUp({ a: host, b: host });
    for (let i = 0; i < 5; i++) {
      run(500, { heartbeat: ["a", "b"] });
      run(1400, { heartbeat: ["b"], answering: ["a"] });
      run(100, { heartbeat: ["a", "b"] });
    }
    assert.deepEqual(events, []);
  });

  it("counts no silence while it did not listen itself", () => {
    const { run, block, events } = setUp({ a: host, b: host, c: grace });
    for (let i = 0; i < 10; i++) {
      run(400);
      block(5000);
      run(600, { heartbeat: ["a", "b", "c"] });
    }
    block(3_600_000);
    run(500, { heartbeat: ["a", "b", "c"] });
    assert.deepEqual(events, []);
  });

  it("does not call most of its nodes dead at once: then it is rather cut off itself", () => {
    const { run, events } = setUp({ a: host, b: host, c: host, d: host });
    run(14_000, { heartbeat: ["d"] });
    assert.deepEqual(events, []);
    run(110_000, { heartbeat: ["d"] });
    const lost = ["120000 lost a", "120000 lost b", "120000 lost c"];
    assert.deepEqual(events, ["15000 unreachable: a b c", ...lost, "120000 unreachable: "]);
  });

  it("gives the others Docker's time from when the first are back", () => {
    const { run, events } = setUp({ a: host, b: host, c: host, d: host });
    run(80_000);
    run(10_000, { heartbeat: ["a"], answering: ["a", "b"] });
    run(30_000, { heartbeat: ["a", "b", "c"] });
    assert.deepEqual(
      events.filter((event) => event.includes("lost")),
      ["95000 lost d"],
    );
  });

  it("does not wait longer for hosts that were shut down together", () => {
    const { liveness, run, events } = setUp({ a: host, b: host });
    for (const id of ["a", "b"]) liveness.closed(id);
    run(16_000);
    assert.deepEqual(events, ["15000 lost a", "15000 lost b", "15000 unreachable: "]);
  });

  it("notices half of them, and the only one", () => {
    const half = setUp({ a: host, b: host, c: host, d: host });
    half.run(4000, { heartbeat: ["c", "d"] });
    assert.deepEqual(half.events.slice(0, 1), ["1500 unreachable: a b"]);
    const one = setUp({ a: host });
    one.run(16_000);
    assert.deepEqual(one.events, ["1500 unreachable: a", "15000 lost a", "15000 unreachable: "]);
  });

  it("asks silent hosts' kernels, and no others", () => {
    const liveness = new Liveness(0);
    for (const [id, watch] of [
      ["a", host],
      ["b", host],
      ["c", grace],
      ["d", host],
    ] as const)
      liveness.watch(id, `ip-${id}`, watch);
    liveness.closed("d");
    const requested = [];
    for (let now = 100; now <= 1000; now += 100) {
      if (now === 500) liveness.heartbeat("b", host);
      liveness.planTick();
      requested.push(...liveness.tick(now).probe.map(({ address }) => `${now} ${address}`));
    }
    assert.deepEqual(requested, ["900 ip-a", "900 ip-d", "1000 ip-a", "1000 ip-d"]);
    liveness.probed("a", "listening");
    liveness.probed("d", "refused");
    assert.deepEqual(liveness.tick(1100).probe, [], "a host that has answered is left alone for a while");
  });
});
