import assert from "node:assert/strict";
import { test } from "node:test";
import type { Network } from "../model.ts";
import type { SwarmNetworks } from "../swarm.ts";
import { testNetwork } from "../testing.ts";
import type { Catalogue } from "./catalogue.ts";
import { KnownNetworks } from "./known-networks.ts";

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
  const swarm = { role: "worker", list: () => [], attachable: () => [overlay] } as unknown as SwarmNetworks;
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
