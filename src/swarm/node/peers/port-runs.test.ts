import assert from "node:assert/strict";
import { test } from "node:test";
import { fromBinary } from "@bufbuild/protobuf";
import * as fc from "fast-check";
import type { Gossip, TableEvent } from "../../../core/gossip/mod.ts";
import type { RemoteName, ServicePort } from "../../../core/network/mod.ts";
import { systemClock } from "../../../lib/base/clock.ts";
import { parseCidr, parseIp } from "../../../lib/base/ip.ts";
import { silentLog } from "../../../lib/base/log.ts";
import { EndpointRecordSchema } from "../../../lib/wire/gen/agent_pb.ts";
import { decodeName, encodeName } from "./codec.ts";
import { openPeerTable } from "./peer-table.ts";

function taskWith(ingressPorts: readonly ServicePort[]): RemoteName {
  return {
    endpointId: "e1",
    name: "web.1",
    serviceName: "web",
    serviceId: "s",
    virtualIp: undefined,
    address: parseIp("10.0.1.5"),
    serviceAliases: [],
    taskAliases: [],
    phase: "active",
    ingressPorts,
    isWeft: true,
    sourceAffinity: false,
    masquerade: false,
    owner: undefined,
  };
}

function udpPorts(count: number, numbersOf: (index: number) => readonly [number, number]): readonly ServicePort[] {
  return Array.from({ length: count }, (_, index) => {
    const [publishedPort, targetPort] = numbersOf(index);
    return { name: "", protocol: "udp", targetPort, publishedPort };
  });
}

const range = udpPorts(10_000, (index) => [10_000 + index, 20_000 + index]);
const shortForm = (name: RemoteName) => encodeName(name, { hasRuns: true });
const decode = (bytes: Uint8Array) => decodeName("e1", fromBinary(EndpointRecordSchema, bytes));

test("any list of ports survives its runs", async () => {
  const number = fc.oneof(fc.integer({ min: 0, max: 30 }), fc.integer({ min: 0, max: 65_535 }));
  const port = fc.record(
    {
      name: fc.constantFrom("", "", "", "sip"),
      protocol: fc.constantFrom("tcp", "udp", "sctp"),
      targetPort: number,
      publishedPort: number,
      hostRanges: fc.constantFrom([], [parseCidr("10.0.0.0/8")], [parseCidr("::1/128")]),
    },
    { requiredKeys: ["name", "protocol", "targetPort", "publishedPort"] },
  );
  const texts = (ports: readonly ServicePort[] = []) =>
    ports.map((one) => JSON.stringify([one.name, one.protocol, one.targetPort, one.publishedPort, one.hostRanges]));

  const property = fc.property(fc.array(port, { minLength: 50, maxLength: 120 }), (ingressPorts) => {
    const ports = ingressPorts.map(({ hostRanges: _, ...unlimited }) => unlimited);
    const decoded = decode(shortForm({ ...taskWith(ingressPorts), ports }));
    assert.deepEqual(texts(decoded.ingressPorts).sort(), texts(ingressPorts).sort());
    assert.deepEqual(texts(decoded.ports).sort(), texts(ports).sort());
  });
  await fc.assert(property, { seed: 1, numRuns: 50 });
});

test("evenly spaced ports take a few bytes in any order, and their tasks share one list", () => {
  const others = [udpPorts(10_000, (index) => [10_000 + 2 * index, 7]), range.toReversed()];
  for (const ports of [range, ...others]) assert.ok(shortForm(taskWith(ports)).length < 100);

  const [one, other] = [decode(shortForm(taskWith(range))), decode(shortForm({ ...taskWith(range), name: "web.2" }))];
  assert.ok(one.ingressPorts === other.ingressPorts);
});

test("runs that are incomplete, out of range or endless are refused", () => {
  const record = fromBinary(EndpointRecordSchema, shortForm(taskWith(range)));
  const [runs = assert.fail()] = record.weftIngressPortRuns;
  for (const numbers of [
    [1, 1],
    [1, 1, 70_000],
    [-1, 1, 1],
    [0, 0, 2 ** 30],
  ]) {
    assert.throws(() => decodeName("e1", { ...record, weftIngressPortRuns: [{ ...runs, numbers }] }), SyntaxError);
  }
});

test("a record has runs only while all nodes on its network are known to read them", async () => {
  const writes: string[] = [];
  const write = (verb: string) => (_table: string, _network: string, _key: string, value: Uint8Array) =>
    writes.push(`${verb} ${fromBinary(EndpointRecordSchema, value).ingressPorts.length}`);
  const sync = Promise.withResolvers<void>();
  let report: (event: TableEvent) => void = () => {};
  const gossip = {
    joinNetwork: () => sync.promise,
    put: write("put"),
    amend: write("amend"),
    remove() {},
    members: () => [],
    watch: (_table: string, _network: string, listener: typeof report) => {
      report = listener;
      return new DisposableStack();
    },
  } as unknown as Gossip;
  // These records have only the field 1001, the version.
  const peer = (kind: TableEvent["kind"], key: string, version: number) => {
    const value = version === 0 ? Uint8Array.of() : Uint8Array.of(0xc8, 0x3e, version);
    report({ kind, table: "overlay_peer_table", networkId: "n", key, owner: key, value });
  };

  using table = openPeerTable({ gossip: () => gossip, clock: systemClock, log: silentLog });
  const joining = table.join("n");
  table.publishName("n", taskWith(range));
  peer("put", "current", 2);
  assert.deepEqual(writes.splice(0), ["put 10000"]);

  sync.resolve();
  await joining;
  assert.deepEqual(writes.splice(0), ["amend 0"]);

  for (const version of [0, 1]) {
    peer("put", "earlier", version);
    assert.deepEqual(writes.splice(0), ["put 10000"]);
    peer("delete", "earlier", version);
    assert.deepEqual(writes.splice(0), ["amend 0"]);
  }

  table.withdrawName("n", "e1");
  peer("put", "earlier", 1);
  assert.deepEqual(writes, []);
});
