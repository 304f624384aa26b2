import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock } from "../../../../lib/base/clock.ts";
import { parseIp } from "../../../../lib/base/ip.ts";
import { silentLog } from "../../../../lib/base/log.ts";
import type { PacketLogListener } from "../../../kernel/mod.ts";
import type { FlowDirectory, FlowEvent, FlowWorkload } from "./model.ts";
import { FlowReporter } from "./reporter.ts";

const db: FlowWorkload = { kind: "service", name: "db", lookups: new Map(), hasAllLookups: true, limitsCalls: false };
const web = { ...db, name: "web", lookups: new Map([[parseIp("203.0.113.1"), ["api.example.com"]]]) };
const directory: FlowDirectory = {
  workloadAt: (address) => ({ "10.0.0.1": web, "10.0.0.2": db })[address as string],
  formerWorkloadAt: () => undefined,
  isReused: () => false,
  allows: () => false,
  publisherOf: (_protocol, _address, hostPort) => (hostPort === 8080 ? { identity: web, targetPort: 80 } : undefined),
  classOf: (address) => (address.startsWith("10.") ? undefined : address === "192.168.0.1" ? "host" : "internet"),
};

/**
 * The event for a TCP packet from `ADDRESS:PORT` to `ADDRESS:PORT`, as text.
 * @param later the directory after the packet has come.
 */
function reported(prefix: string, from: string, to: string, later = directory): string {
  const events: FlowEvent[] = [];
  const [source = "", sourcePort] = from.split(":");
  const [destination = "", destinationPort] = to.split(":");
  const packet = {
    prefix,
    protocol: 6,
    hopLimit: 64,
    source: parseIp(source),
    destination: parseIp(destination),
    sourcePort: Number(sourcePort),
    destinationPort: Number(destinationPort),
  };
  const watchPacketLog = (_ns: unknown, _group: number, listener: PacketLogListener) => {
    listener({ packets: [packet], hasLostPackets: false });
    return new DisposableStack();
  };
  const onFlows = (batch: readonly FlowEvent[]) => events.push(...batch);
  const reporter = new FlowReporter({ kernel: { watchPacketLog }, onFlows, clock: systemClock, log: silentLog });
  let current = directory;
  reporter.watch({ path: "overlay" }, () => current);
  current = later;
  reporter[Symbol.dispose]();
  return events
    .map((event) =>
      event.kind === "dropped"
        ? `dropped ${event.from?.name}`
        : `${event.from.kind} ${event.from.name} > ${event.to.kind} ${event.to.name}:${event.port} x${event.connections}`,
    )
    .join();
}

test("a packet of the server is reported as its client's connection", () => {
  const expected = "service web > service db:5432 x0";
  assert.equal(reported("connection refused from 0 original", "10.0.0.1:40000", "10.0.0.2:5432"), expected);
  assert.equal(reported("connection refused from 0 reply", "10.0.0.2:5432", "10.0.0.1:40000"), expected);
});

test("a server's answer to a client's port is no call, but a new connection to such a port is", () => {
  const ends = ["10.0.0.2:5432", "10.0.0.1:46014"] as const;
  assert.equal(reported("connection allowed to 0 original", ...ends), "");
  assert.equal(reported("connection allowed to 1 original", ...ends), "service db > service web:46014 x1");
});

test("an outside address has the name by which the caller itself has found it", () => {
  const prefix = "connection allowed to 1 original";
  assert.equal(reported(prefix, "10.0.0.1:1", "203.0.113.1:443"), "service web > domain api.example.com:443 x1");
  assert.equal(reported(prefix, "10.0.0.2:1", "203.0.113.1:443"), "service db > address 203.0.113.1:443 x1");
  assert.equal(reported(prefix, "10.0.0.2:1", "192.168.0.1:22"), "service db > host 192.168.0.1:22 x1");
});

test("a client of a published port calls the container's port", () => {
  const event = reported("connection allowed clients 1 original", "198.51.100.7:1", "192.168.0.1:8080");
  assert.equal(event, "client 198.51.100.7 > service web:80 x1");
});

test("a container's port is not taken for the host's port of the same number", () => {
  const [client, server] = ["198.51.100.7:40000", "10.0.0.2:8080"];
  assert.equal(
    reported("connection allowed clients 1 original", client, server),
    "client 198.51.100.7 > service db:8080 x1",
  );
  assert.equal(
    reported("connection allowed clients 0 reply", server, client),
    "client 198.51.100.7 > service db:8080 x0",
  );
});

test("a sender over its limit is named, and the packets of other rules are ignored", () => {
  assert.equal(reported("overflow allowed to original", "10.0.0.1:1", "10.0.0.2:9"), "dropped web");
  assert.equal(reported("somebody's rule", "10.0.0.1:1", "10.0.0.2:9"), "");
});

test("a caller whose record comes after its packet is named, and one without a record has its address", () => {
  const packet = ["connection allowed from 1 original", "10.0.0.9:1", "10.0.0.2:5432"] as const;
  const later: FlowDirectory = {
    ...directory,
    workloadAt: (...at) => directory.workloadAt(...at) ?? { ...db, name: "job" },
  };
  assert.equal(reported(...packet, later), "service job > service db:5432 x1");
  assert.equal(reported(...packet), "client 10.0.0.9 > service db:5432 x1");
});
