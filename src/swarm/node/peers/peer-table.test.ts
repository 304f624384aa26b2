import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { fromBinary } from "@bufbuild/protobuf";
import type { Gossip, TableEvent, Verification } from "../../../core/gossip/mod.ts";
import type { OverlayPeer, RemoteName } from "../../../core/network/mod.ts";
import { systemClock } from "../../../lib/base/clock.ts";
import { parseCidr, parseIp, parseMac } from "../../../lib/base/ip.ts";
import { silentLog } from "../../../lib/base/log.ts";
import { EndpointRecordSchema } from "../../../lib/wire/gen/agent_pb.ts";
import { decodeName, encodeName, encodePeer } from "./codec.ts";
import { openPeerTable } from "./peer-table.ts";

const peer: OverlayPeer = {
  endpointId: "e1",
  address: parseCidr("10.0.1.5/24"),
  mac: parseMac("02:42:0a:00:01:05"),
  vtep: parseIp("192.168.1.10"),
};
const name: RemoteName = {
  endpointId: "e1",
  name: "c1",
  serviceName: "",
  serviceId: "",
  virtualIp: undefined,
  address: parseIp("10.0.1.5"),
  serviceAliases: [],
  taskAliases: ["a", "b"],
  phase: "active",
  ingressPorts: [],
  isWeft: true,
  sourceAffinity: false,
  masquerade: false,
  owner: undefined,
};

describe("records", () => {
  it("of peers are the reference's bytes", () => {
    const hex = "0a0b31302e302e312e352f3234121130323a34323a30613a30303a30313a30351a0c3139322e3136382e312e3130";
    assert.equal(Buffer.from(encodePeer(peer)).toString("hex"), hex);
  });
  it("of names round-trip, with <nil> for no VIP", () => {
    const record = fromBinary(EndpointRecordSchema, encodeName(name));
    assert.equal(record.virtualIp, "<nil>");
    assert.deepEqual(decodeName("e1", record), name);
    const ports = [{ name: "http", protocol: "udp", targetPort: 80, publishedPort: 0 }] as const;
    const near = [parseCidr("10.0.5.0/24"), parseCidr("fd00:5::/64")];
    const withPorts = fromBinary(EndpointRecordSchema, encodeName({ ...name, ports, near }));
    assert.deepEqual(withPorts.weftNear, ["10.0.5.0/24"], "earlier releases expect IPv4 there");
    assert.deepEqual(decodeName("e1", withPorts), { ...name, ports, near });
  });
});

describe("PeerTable", () => {
  const unasked = { markComplete() {}, verify() {}, watchVerifications: () => ({ [Symbol.dispose]() {} }) };

  function fakeGossip() {
    const calls: string[] = [];
    const watchers: { table: string; listener: (event: TableEvent) => void }[] = [];
    const gossip = {
      ...unasked,
      markComplete: () => void calls.push("complete"),
      joinNetwork: async (id: string) => void calls.push(`join ${id}`),
      leaveNetwork: (id: string) => void calls.push(`leave ${id}`),
      put: (table: string, id: string, key: string) => void calls.push(`put ${table} ${id} ${key}`),
      remove: (table: string, id: string, key: string) => void calls.push(`remove ${table} ${id} ${key}`),
      watch: (table: string, _id: string, listener: (event: TableEvent) => void) => {
        watchers.push({ table, listener });
        return { [Symbol.dispose]: () => {} };
      },
      networkPeers: () => [],
      members: () => [{ name: "x", address: "192.168.1.10", state: "alive" }],
    } as unknown as Gossip;
    return { gossip, calls, watchers };
  }

  it("passes on, ignores records that do not parse, and reports deletions", () => {
    const { gossip, watchers } = fakeGossip();
    const table = openPeerTable({ gossip: () => gossip, clock: systemClock, log: silentLog });
    const seen: unknown[] = [];
    using _watch = table.watchPeers("n", (id, found) => seen.push([id, found]));
    const event = (kind: "put" | "delete", value: Uint8Array): TableEvent => ({
      kind,
      table: "overlay_peer_table",
      networkId: "n",
      key: "e1",
      value,
      owner: "x",
    });
    watchers[0]?.listener(event("put", encodePeer(peer)));
    watchers[0]?.listener(event("put", Uint8Array.of(255, 255)));
    watchers[0]?.listener(event("put", new Uint8Array()));
    watchers[0]?.listener(event("delete", new Uint8Array()));
    assert.deepEqual(seen, [
      ["e1", { ...peer, isWeft: false }],
      ["e1", undefined],
    ]);
  });

  it("says whose node a name is of", () => {
    const { gossip, watchers } = fakeGossip();
    const table = openPeerTable({ gossip: () => gossip, clock: systemClock, log: silentLog });
    const seen: (string | undefined)[] = [];
    using _watch = table.watchNames("n", (_, found) => seen.push(found?.owner));
    const event = { kind: "put", table: "endpoint_table", networkId: "n", key: "e1", value: encodeName(name) } as const;
    watchers[0]?.listener({ ...event, owner: "x" });
    watchers[0]?.listener({ ...event, owner: "nobody" });
    assert.deepEqual(seen, ["192.168.1.10", undefined]);
  });

  it("reports a starting task in a table of our own, and of its end as soon as it serves", async () => {
    const { gossip, watchers, calls } = fakeGossip();
    const table = openPeerTable({ gossip: () => gossip, clock: systemClock, log: silentLog });
    await table.join("n");
    table.publishName("n", { ...name, phase: "starting" });
    table.publishName("n", name);
    table.withdrawName("n", "e1");
    assert.deepEqual(calls, [
      "join n",
      "put weft_starting_table n e1",
      "put endpoint_table n e1",
      "remove weft_starting_table n e1",
      "remove endpoint_table n e1",
      "remove weft_starting_table n e1",
    ]);
    const seen: string[] = [];
    using _watch = table.watchNames("n", (id, found) => {
      seen.push(`${id} ${found === undefined ? "gone" : found.phase === "starting" ? "starts" : "serves"}`);
    });
    const report = (kind: "put" | "delete", of: string) => {
      const event: TableEvent = { kind, table: of, networkId: "n", key: "e1", value: encodeName(name), owner: "x" };
      for (const watcher of watchers) if (watcher.table === of) watcher.listener(event);
    };
    report("put", "weft_starting_table");
    report("put", "endpoint_table");
    report("put", "weft_starting_table");
    report("delete", "weft_starting_table");
    report("delete", "endpoint_table");
    report("put", "weft_starting_table");
    report("delete", "weft_starting_table");
    assert.deepEqual(seen, ["e1 starts", "e1 serves", "e1 gone", "e1 starts", "e1 gone"]);
  });

  it("gives a gossip that opens later everything that is in force", async () => {
    let current: Gossip | undefined;
    const table = openPeerTable({ gossip: () => current, clock: systemClock, log: silentLog });
    await table.join("n");
    await table.join("gone");
    table.publishPeer("n", peer);
    table.publishName("n", name);
    table.publishPeer("gone", peer);
    table.withdrawName("n", "e1");
    table.leave("gone");
    using _watch = table.watchNames("n", () => {});
    const { gossip, calls, watchers } = fakeGossip();
    current = gossip;
    table.reopened();
    assert.deepEqual(calls, ["join n", "put overlay_peer_table n e1", "complete"]);
    assert.deepEqual(
      watchers.map(({ table }) => table),
      ["endpoint_table", "weft_starting_table"],
    );
  });

  it("says what was published before its network was joined with the join", async () => {
    const { gossip, calls } = fakeGossip();
    const table = openPeerTable({ gossip: () => gossip, clock: systemClock, log: silentLog });
    table.publishPeer("n", peer);
    table.reopened();
    assert.deepEqual(calls, ["complete"]);
    await table.join("n");
    assert.deepEqual(calls, ["complete", "join n", "put overlay_peer_table n e1"]);
  });

  it("notifies whoever joins, and nobody else, that the gossip is closing", async () => {
    const closed = () => {
      throw new Error("closed");
    };
    const gossip = { joinNetwork: async () => closed(), put: closed } as unknown as Gossip;
    const table = openPeerTable({ gossip: () => gossip, clock: systemClock, log: silentLog });
    table.publishPeer("n", peer);
    await assert.rejects(table.join("n"), /closed/);
    // An unhandled rejection would fail this test.
    await new Promise(setImmediate);
  });

  it("joins a network once in each gossip, however often it is asked", async () => {
    const first = fakeGossip();
    let current = first.gossip;
    const table = openPeerTable({ gossip: () => current, clock: systemClock, log: silentLog });
    await table.join("n");
    await table.join("n");
    table.reopened();
    assert.deepEqual(first.calls, ["join n", "complete"]);
    table.leave("n");
    await table.join("n");
    assert.deepEqual(first.calls, ["join n", "complete", "leave n", "join n"]);
    const second = fakeGossip();
    current = second.gossip;
    table.reopened();
    await table.join("n");
    assert.deepEqual(second.calls, ["join n", "complete"]);
  });

  it("says once when the first exchange about a network is over, in whichever gossip that is", async () => {
    const reported: string[] = [];
    const joins: (() => void)[] = [];
    const open = () =>
      ({
        ...unasked,
        joinNetwork: () => new Promise<void>((resolve) => joins.push(resolve)),
        leaveNetwork: () => {},
      }) as unknown as Gossip;
    let current: Gossip | undefined;
    const table = openPeerTable({ gossip: () => current, clock: systemClock, log: silentLog });
    table.whenSynced("n", () => reported.push("n"));
    table.whenSynced("other", () => reported.push("other"));
    using dropped = table.whenSynced("n", () => reported.push("dropped"));
    await table.join("n");
    current = open();
    table.reopened();
    dropped[Symbol.dispose]();
    const first = current;
    current = undefined;
    joins[0]?.(); // as a gossip does that is closed
    await new Promise(setImmediate);
    assert.deepEqual(reported, []);
    current = open();
    assert.notEqual(current, first);
    table.reopened();
    joins[1]?.();
    await new Promise(setImmediate);
    assert.deepEqual(reported, ["n"]);
    table.reopened();
    await new Promise(setImmediate);
    assert.deepEqual(reported, ["n"]);
  });

  it("keeps what an earlier gossip delivered until its host tells the next one that it has ended", async () => {
    const open = (keys: readonly string[]) => {
      const joined = Promise.withResolvers<void>();
      let report: (verification: Verification) => void = () => {};
      const verifying: Pick<Gossip, "verify" | "watchVerifications"> = {
        verify: (address, entries) => report({ kind: "ended", address, entries }),
        watchVerifications(listener) {
          report = listener;
          return { [Symbol.dispose]() {} };
        },
      };
      const gossip = {
        ...unasked,
        ...verifying,
        joinNetwork: () => joined.promise,
        watch: (table: string, networkId: string, listener: (event: TableEvent) => void) => {
          for (const key of keys)
            listener({
              kind: "put",
              table,
              networkId,
              key,
              value: encodeName({ ...name, address: parseIp(`10.0.1.${key.length}`) }),
              owner: "b",
            });
          return { [Symbol.dispose]() {} };
        },
        members: () => [{ name: "b", address: "192.168.1.10", state: "alive" }],
      } as unknown as Gossip;
      return { gossip, sync: joined.resolve };
    };
    const first = open(["stays", "gone"]);
    let current = first.gossip;
    const table = openPeerTable({ gossip: () => current, clock: systemClock, log: silentLog });
    void table.join("n");
    const seen = new Set<string>();
    using _watch = table.watchNames("n", (id, found) => (found === undefined ? seen.delete(id) : seen.add(id)));
    const next = open(["stays"]);
    current = next.gossip;
    table.reopened();
    assert.deepEqual([...seen], ["stays", "gone"]);
    next.sync();
    await new Promise(setImmediate);
    assert.deepEqual([...seen], ["stays"]);
  });
});
