import assert from "node:assert/strict";
import { test } from "node:test";
import type { StackNetwork } from "../stack/model.ts";
import { stackOf, swarmOf } from "../testing.ts";
import { checkNetworks, compareNetwork } from "./network-differences.ts";

const [a, b, c] = ["10.1.0.0/24", "10.2.0.0/24", "10.3.0.0/24"];
const mtu = "com.docker.network.driver.mtu";

function network(subnets: readonly string[], more: Partial<StackNetwork> = {}) {
  const Config = subnets.map((Subnet) => ({ Subnet, IPRange: undefined }));
  return { Name: "back", Driver: "overlay", Labels: {}, IPAM: { Config }, ...more };
}
const inSwarm = (one: StackNetwork) => ({ ...one, Id: one.Name, Scope: "swarm" });
const release = (one: StackNetwork, isDeployed = true) => ({ isDeployed, content: { stack: { networks: [one] } } });

const subnetCases = [
  { what: "a network that has grown", earlier: [], present: [a, b], file: [], added: [], leaving: [] },
  { what: "a subnet that an operator has added", earlier: [a], present: [a, b], file: [a], added: [], leaving: [] },
  { what: "a file that names the chosen subnet", earlier: [], present: [a, b], file: [a], added: [], leaving: [] },
  { what: "a file that names another subnet", earlier: [], present: [a, b], file: [c], added: [c], leaving: [a, b] },
  { what: "a changed subnet", earlier: [a], present: [a, b], file: [c], added: [c], leaving: [a] },
  { what: "a second subnet", earlier: [a], present: [a], file: [a, b], added: [b], leaving: [] },
  { what: "a dropped subnet", earlier: [a, b], present: [a, b], file: [b], added: [], leaving: [a] },
  { what: "a file that no longer names any", earlier: [a], present: [a], file: [], added: [], leaving: [] },
];

for (const { what, earlier, present, file, added, leaving } of subnetCases) {
  test(`subnets: ${what}`, () => {
    const found = compareNetwork(network(file), inSwarm(network(present)), [release(network(earlier))]);
    assert.deepEqual([found.undo.removeSubnets ?? [], found.leavingSubnets], [added, leaving]);
    assert.equal(found.fields.length > 0, added.length + leaving.length > 0);
  });
}

test("an interrupted move is finished by the same file, and taken back by the earlier one", () => {
  const present = inSwarm(network([a, b]));
  const interrupted = { ...release(network([b]), false), leavingSubnets: [a] };
  assert.deepEqual(compareNetwork(network([b]), present, [release(network([])), interrupted]).leavingSubnets, [a]);
  assert.deepEqual(compareNetwork(network([a]), present, [release(network([a])), interrupted]).leavingSubnets, [b]);
});

test("a failed release that names the chosen subnet does not make the next one remove the others", () => {
  const releases = [release(network([])), { ...release(network([a]), false), leavingSubnets: [] }];
  assert.deepEqual(compareNetwork(network([a]), inSwarm(network([a, b])), releases).fields, []);
});

test("a subnet that a deployed release has removed stays if an operator adds it again", () => {
  const releases = [{ ...release(network([b])), leavingSubnets: [a] }];
  assert.deepEqual(compareNetwork(network([b]), inSwarm(network([a, b])), releases).fields, []);
});

test("a file takes back what an earlier one has set, except rules, and leaves what an operator has set", () => {
  const settings = { Attachable: true, Options: { [mtu]: "1400" }, Labels: { team: "a", "weft.allow.from": "none" } };
  const present = inSwarm(network([a], settings));
  assert.deepEqual(compareNetwork(network([]), present, [release(network([]))]).fields, []);

  const found = compareNetwork(network([], { Labels: { tier: "1" } }), present, [release(network([], settings))]);
  assert.deepEqual(found.inPlace, { mtu: 1500, attachable: false, addLabels: { tier: "1" }, removeLabels: ["team"] });
  assert.deepEqual(found.undo, { mtu: 1400, attachable: true, addLabels: { team: "a" }, removeLabels: ["tier"] });
});

test("an overlap names both networks, whether they exist or not", () => {
  const refusals = (wanted: readonly StackNetwork[], existing: readonly StackNetwork[]) => {
    const stack = { ...stackOf({ services: {} }), networks: wanted };
    const findings = checkNetworks(stack, { ...swarmOf(), networks: existing.map(inSwarm) });
    return findings.map(({ owner, text }) => `${owner}: ${text}`).join("\n");
  };
  const other = network(["10.1.0.0/16"], { Name: "other" });
  const overlap = /^network back: 10.1.0.0\/24 overlaps 10.1.0.0\/16 of network other: .*$/;
  assert.match(refusals([network([a])], [other]), overlap);
  assert.match(refusals([other, network([a])], []), overlap);
  assert.match(refusals([network([a])], [other, network([b])]), overlap);
  assert.match(refusals([network(["10.1.0.0/23"])], [network([a])]), /overlaps its present subnet/);
  assert.equal(refusals([network([a])], [network([a])]), "");
});
