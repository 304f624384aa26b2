import assert from "node:assert/strict";
import { test } from "node:test";
import { parseTables, totalEntries } from "./kernel-entries.ts";
import { memoryGrowth, type Usage, usageGrowth } from "./usage.ts";

/** The samples of one process, five seconds apart. */
const lifeOf = (pid: number, minutes: number, usedMiBAt: (minute: number) => number) =>
  Array.from({ length: 12 * minutes }, (_, at) => ({ hostname: "host1", pid, usedMiB: usedMiBAt(at / 12) }));

const results = (...lives: readonly ReturnType<typeof lifeOf>[]) =>
  memoryGrowth(lives.flat()).map(({ isFlat }) => isFlat);

test("a weftd that needs more than its young predecessors has not grown", () => {
  const young = [1, 2, 3, 4, 5].map((pid) => lifeOf(pid, 2, () => 140));
  assert.deepEqual(
    results(
      ...young,
      lifeOf(6, 10, () => 175),
    ),
    [true],
  );
});

test("a weftd that grows is found, although a restart follows", () => {
  const growing = lifeOf(1, 10, (minute) => 140 + 6 * minute);
  assert.deepEqual(
    results(
      growing,
      lifeOf(2, 10, () => 140),
    ),
    [false, true],
  );
});

test("a run without a weftd of five minutes says that it has not checked", () => {
  assert.match(memoryGrowth(lifeOf(1, 4, () => 140))[0]?.text ?? "", /not checked/);
});

interface Host {
  readonly tasks: number;
  readonly leaked?: Partial<Record<"descriptors" | "links" | "fdb" | "containerRules" | "diskMiB", number>>;
}

const table = (name: string, lines: number) => `table ${name}\n${"\tentry\n".repeat(lines)}`;

/** The network has a table for its policy only on hosts with a task. */
function usageOf({ tasks, leaked = {} }: Host, index: number): Usage {
  const { descriptors = 0, links = 0, fdb = 0, containerRules = 0, diskMiB = 0 } = leaked;
  const containers = Array.from({ length: tasks }, (_, at) =>
    parseTables(`${index}${at}`.padStart(12, "a"), table("ip weft {", 240 + (at === 0 ? containerRules : 0))),
  );
  const network = table("fdb", 70 + fdb) + (tasks > 0 ? table("inet weft-policy {", 1000) : "");
  const tables = [...parseTables("1-2s8rbx83sb", network), ...containers.flat()];
  return {
    hostname: `host${index + 1}`,
    tables,
    "weftd memory (MiB)": 140,
    "weftd compiled code (MiB)": 20,
    "weftd objects (MiB)": 50,
    "weftd descriptors": 100 + 10 * tasks + descriptors,
    "containerd, etcd and HAProxy memory (MiB)": 80,
    "namespaces, mounts and links": 20 + 5 * tasks + links,
    "nftables lines, neighbours and forwarding entries": totalEntries(tables),
    "data root (MiB)": 200 + diskMiB,
  };
}

/** Lists the growth in twelve rounds, in the first half of which host1 had all twenty tasks. */
function grownTo(...hosts: readonly Host[]): readonly string[] {
  const rounds = Array.from({ length: 12 }, (_, at) => (at < 6 ? [{ tasks: 20 }, { tasks: 0 }] : hosts).map(usageOf));
  return usageGrowth(rounds).flatMap(({ text, isFlat }) => (isFlat ? [] : text));
}

test("tasks that move to another host, or spread over more hosts, are no growth", () => {
  assert.deepEqual(grownTo({ tasks: 0 }, { tasks: 20 }), []);
  assert.deepEqual(grownTo({ tasks: 10 }, { tasks: 10 }), []);
});

for (const leaked of [{ descriptors: 51 }, { links: 41 }, { fdb: 601 }, { containerRules: 601 }, { diskMiB: 61 }]) {
  test(`a leak of ${JSON.stringify(leaked)} is found on a host whose tasks move away`, () => {
    assert.equal(grownTo({ tasks: 1, leaked }, { tasks: 19 }).length, 1);
  });
}
