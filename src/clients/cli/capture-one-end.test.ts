import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { OneEndFilter, type SeenSegment } from "./capture-one-end.ts";
import { decodePacket } from "./capture-packet.ts";

const ends = ["10.0.0.1 5000", "10.0.0.2 80"] as const;

function seenAt(task: 0 | 1, name: string, fields: Partial<SeenSegment>): SeenSegment {
  const [local, remote] = task === 0 ? ends : [ends[1], ends[0]];
  const usual = { isOutgoing: true, sequence: 0, length: 0, isSyn: false, acknowledged: undefined, timeSeconds: 0 };
  return { task, local, remote, bytes: Buffer.from(name), ...usual, ...fields };
}

function written(segments: readonly SeenSegment[]): readonly string[] {
  const filter = new OneEndFilter();
  return [...segments.flatMap((segment) => filter.add(segment)), ...filter.finish()].map(String);
}

test("in any order of the two ends, each transmission of a request is written once", async () => {
  const fates = fc.array(fc.constantFrom("arrives", "is lost once", "loses its ack"), { minLength: 1, maxLength: 8 });
  const start = fc.constantFrom(0, 2 ** 31 - 150, 2 ** 32 - 150);

  const property = fc.property(
    fates,
    start,
    fc.iterator(fc.boolean(), { minLength: Infinity }),
    (all, first, turns) => {
      const atClient: SeenSegment[] = [];
      const atServer: SeenSegment[] = [];
      const expected: string[] = [];
      for (const [index, fate] of all.entries()) {
        const name = `request ${index}`;
        const data = { sequence: (first + 100 * index) >>> 0, length: 100 };
        const acknowledged = (data.sequence + 100) >>> 0;
        const sent = seenAt(0, name, data);
        const arrived = seenAt(1, name, { ...data, isOutgoing: false });
        const ack = seenAt(1, "ack", { acknowledged });

        atClient.push(
          ...(fate === "arrives" ? [sent] : [sent, sent]),
          seenAt(0, "ack", { isOutgoing: false, acknowledged }),
        );
        atServer.push(arrived, ack, ...(fate === "loses its ack" ? [arrived, ack] : []));
        expected.push(...(fate === "arrives" ? [name] : [name, name]));
      }

      const mixed: SeenSegment[] = [];
      while (atClient.length + atServer.length > 0)
        mixed.push(...(turns.next().value ? atClient : atServer).splice(0, 1));

      const names = written(mixed).filter((name) => name !== "ack");
      const byName = (a: string, b: string) => a.localeCompare(b);
      assert.deepEqual(names.toSorted(byName), expected.toSorted(byName));
      // A retransmission that overtook earlier data would make that look repeated too.
      assert.deepEqual([...new Set(names)], [...new Set(expected)]);
    },
  );
  await fc.assert(property, { numRuns: 500 });
});

test("tasks with the same address on different hosts keep their packets", () => {
  const other = { ...seenAt(0, "second", { length: 1 }), task: 1 };
  assert.deepEqual(written([seenAt(0, "first", { length: 1 }), other]), ["first", "second"]);
});

test("retransmissions that never arrive are written while the capture runs", () => {
  const filter = new OneEndFilter();
  filter.add(seenAt(1, "ack", { acknowledged: 0 }));
  const tries = [0, 1, 3, 7].flatMap((timeSeconds) =>
    filter.add(seenAt(0, `${timeSeconds}`, { length: 9, timeSeconds })),
  );
  assert.deepEqual([tries.map(String), filter.finish().map(String)], [["1", "3"], ["7"]]);
});

test("no bytes make the decoder throw", async () => {
  const header = fc.constantFrom("0800", "86dd").map((protocol) => Buffer.from(protocol.padEnd(40, "0"), "hex"));
  const body = fc.array(fc.constantFrom(0, 6, 0x45, 0x4f, 0xff), { maxLength: 90, size: "max" });
  await fc.assert(
    fc.property(header, body, (link, bytes) => {
      const packet = decodePacket(Buffer.concat([link, Buffer.from(bytes)]), 276);
      assert.ok((packet?.segment?.length ?? 0) <= bytes.length);
    }),
    { numRuns: 2000 },
  );
});
