import assert from "node:assert/strict";
import { test } from "node:test";
import type { Network } from "../../model/model.ts";
import type { SwarmNetworks } from "../../model/swarm.ts";
import { noSwarm } from "../../testing/fake.ts";
import { testNetwork } from "../../testing/records.ts";
import type { Catalogue } from "./catalogue.ts";
import { KnownNetworks } from "./known-networks.ts";

const worker: SwarmNetworks = { ...noSwarm, role: "worker" };

function knownWith(local: readonly Network[], swarm: SwarmNetworks): KnownNetworks {
  const catalogue = {
    networks: () => local,
    named: (name: string) => local.filter(({ spec }) => spec.name === name),
    network: (id: string) => local.find((network) => network.id === id),
  } as unknown as Catalogue;
  return new KnownNetworks(catalogue, () => swarm);
}

test("findInSwarm() takes the ids of the host's own `host` and `bridge` for what each node has by that name", () => {
  const local = [testNetwork("host"), testNetwork("own")];
  const ofSwarm = (id: string, name: string): Network => ({ ...testNetwork(name), id, scope: "swarm" });
  const [host, cloth] = [ofSwarm("zhost", "host"), ofSwarm("zcloth", "cloth")];
  const named = (name: string) => local.filter(({ spec }) => spec.name === name);
  const catalogue = { networks: () => local, named, network: () => undefined } as unknown as Catalogue;
  const swarm = { role: "manager", list: () => [cloth], predefined: () => [host] } as unknown as SwarmNetworks;
  const known = new KnownNetworks(catalogue, () => swarm);
  const [ownHost, own] = local as [Network, Network];
  for (const term of ["host", "zhost", ownHost.id, ownHost.id.slice(0, 12)]) {
    assert.deepEqual(known.findInSwarm(term), { ...host, id: ownHost.id }, term);
  }
  assert.deepEqual(known.findInSwarm("zcl"), cloth);
  assert.throws(() => known.findInSwarm(own.id), { message: `network ${own.id} not found` });
});

test("a container stays on its host's network when the swarm gets one of the same name", () => {
  const own = testNetwork("proxy");
  const later: Network = { ...testNetwork("proxy"), id: "zproxy", scope: "swarm" };
  const both = [later, own];
  const catalogue = {
    networks: () => both,
    named: (name: string) => both.filter(({ spec }) => spec.name === name),
    network: (id: string) => both.find((network) => network.id === id),
  } as unknown as Catalogue;
  const swarm = { role: "worker", list: () => [] } as unknown as SwarmNetworks;
  const known = new KnownNetworks(catalogue, () => swarm);
  assert.equal(known.tryFindFor("proxy"), own);
  assert.equal(known.tryFindFor("zproxy"), later);
  assert.equal(known.tryFindFor("none"), undefined);
  assert.throws(() => known.find("proxy"), { message: "network proxy is ambiguous (2 matches found on name)" });
});

test("on a worker, an overlay's name does not mean the networks whose ids begin with it", () => {
  const overlay: Network = { ...testNetwork("db"), id: "zdb", scope: "swarm" };
  const swarm = { ...worker, hasName: (name: string) => name === "db", attachable: () => [overlay] };
  for (const ids of [["db01"], ["db01", "db02"]]) {
    const local = ids.map((id) => ({ ...testNetwork(`own-${id}`), id }));
    const catalogue = { networks: () => local, named: () => [], network: () => undefined } as unknown as Catalogue;
    const known = new KnownNetworks(catalogue, () => swarm);
    assert.equal(known.find("db"), overlay);
    assert.equal(known.tryFindFor("db"), undefined, "the manager attaches the container");
    assert.equal(known.find("db01"), local[0]);
  }
});

test("a swarm's network is found by its id without a list of all", () => {
  const overlay: Network = { ...testNetwork("cloth"), id: "zcloth", scope: "swarm" };
  const catalogue = { network: () => undefined } as unknown as Catalogue;
  const find = (id: string) => (id === overlay.id ? overlay : undefined);
  const swarm = { role: "manager", find, list: () => assert.fail("listed") } as unknown as SwarmNetworks;
  const known = new KnownNetworks(catalogue, () => swarm);
  assert.equal(known.find("zcloth"), overlay);
  assert.equal(known.findInSwarm("zcloth"), overlay);
});

const beginningWithDb = { ...testNetwork("own"), id: "db".padEnd(64, "0") };

test("on a worker, the name of a network that is not attachable finds nothing", () => {
  const overlay: Network = { ...testNetwork("front"), id: "dbzz", scope: "swarm" };
  const hasName = (name: string) => name === "db";
  for (const known of [
    knownWith([beginningWithDb], { ...worker, hasName }),
    knownWith([overlay], { ...worker, hasName }),
    knownWith([], { ...worker, hasName, attachable: () => [overlay] }),
  ]) {
    assert.throws(() => known.find("db"), { code: "not-found" });
    assert.throws(() => known.findInSwarm("db"), { code: "not-found" });
    assert.equal(known.tryFindFor("db"), undefined);
    assert.match(known.find("d").id, /^db/);
  }
});

test("a node that may not know all names refuses a short prefix, but starts the containers that have one", () => {
  const known = knownWith([beginningWithDb], { ...worker, mayHaveOtherNames: true });
  assert.throws(() => known.find("db"), { code: "unavailable", message: /Use own or db0000000000 for the first/ });
  for (const term of ["own", "db0000000000", beginningWithDb.id]) assert.equal(known.find(term), beginningWithDb);
  assert.throws(() => known.find("new"), { code: "not-found" }, "Compose creates its network after this error");
  assert.equal(known.tryFindFor("db"), beginningWithDb);
});

test("on a manager, a local network's name is not the beginning of an overlay's id", () => {
  const overlay: Network = { ...testNetwork("front"), id: "dbzz", scope: "swarm" };
  const known = knownWith([testNetwork("db")], { ...noSwarm, role: "manager", list: () => [overlay] });
  assert.throws(() => known.findInSwarm("db"), { code: "not-found" });
  assert.equal(known.findInSwarm("dbz").id, overlay.id);
});
