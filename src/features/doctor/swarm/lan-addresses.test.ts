import assert from "node:assert/strict";
import { test } from "node:test";
import { findDuplicateAddresses } from "./lan-addresses.ts";

const local = { address: "192.168.7.64", subnet: "192.168.7.0/24", network: "lan", isOfSwarm: false, container: "dns" };
const ofSwarm = { ...local, isOfSwarm: true };
const [onLan, elsewhere] = [
  ["192.168.7.2", "192.168.7.3"],
  ["203.0.113.1", "203.0.113.1"],
];

type Reported = Parameters<typeof findDuplicateAddresses>[0][number]["response"]["addresses"];

function evidenceOf(nodeAddresses: readonly string[], ...ofNodes: readonly Reported[]): readonly string[] {
  const nodes = nodeAddresses.map((address, at) => ({
    node: `host${at + 1}`,
    address,
    response: { addresses: ofNodes[at] ?? [] },
  }));
  return findDuplicateAddresses(nodes).causes.flatMap(({ evidence }) => evidence);
}

test("an address is doubled within a network of the swarm, wherever the nodes are", () => {
  for (const nodes of [onLan, elsewhere]) {
    assert.deepEqual(evidenceOf(nodes, [ofSwarm], [ofSwarm]), ["192.168.7.64: dns on host1, dns on host2"]);
    assert.deepEqual(evidenceOf(nodes, [ofSwarm], [{ ...ofSwarm, address: "192.168.7.96" }]), []);
  }
});

test("local networks are compared only if the nodes reach each other in that subnet", () => {
  assert.equal(evidenceOf(onLan, [local], [{ ...local, network: "other" }]).length, 1);
  assert.deepEqual(evidenceOf(elsewhere, [local], [local]), []);
});

test("nodes' own addresses count, and those of weft.connect-host", () => {
  assert.deepEqual(evidenceOf(onLan, [{ ...local, address: "192.168.7.3" }]), [
    "192.168.7.3: dns on host1, node host2",
  ]);

  const ofHost = { ...ofSwarm, container: undefined };
  assert.deepEqual(evidenceOf(onLan, [ofHost], [ofHost]), [
    "192.168.7.64: weft.connect-host on host1, weft.connect-host on host2",
  ]);
  assert.deepEqual(evidenceOf(onLan, [ofHost, { ...ofHost, network: "other" }]), []);
  assert.deepEqual(evidenceOf(onLan, [{ ...ofHost, address: "192.168.7.2" }]), []);
});
