import assert from "node:assert/strict";
import { mkdtemp, mkdtempDisposable, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { EngineError } from "../../../lib/base/errors.ts";
import { formatCidr, parseCidr, parseIp } from "../../../lib/base/ip.ts";
import { eventually } from "../../../lib/base/testing-eventually.ts";
import { type Change, MemoryStore } from "../../../lib/store/mod.ts";
import { openFakeKernel } from "../../kernel/mod.ts";
import type { Network, SwarmNetwork } from "../model/model.ts";
import type { OverlayPeer, PeerTable, RemoteName, SwarmNetworks } from "../model/swarm.ts";
import { noSwarm, openFakeNetworks } from "../testing/fake.ts";
import { requests, withNetworks } from "../testing/module.ts";
import { testNetwork, testRequest, testSpec } from "../testing/records.ts";
import type { NetworkModule } from "../wiring/open.ts";

const signal = new AbortController().signal;

function fakeSwarm(module: () => NetworkModule) {
  const overlay: Network = {
    ...testNetwork("ov", { driver: "overlay", scope: "swarm", attachable: true }, "10.0.1.0/24"),
    id: "ovovovovovovovovovovovovo",
    scope: "swarm",
    vnis: [4097],
  };
  const detached: string[] = [];
  const published: string[] = [];
  let next = 4;
  const installed: SwarmNetwork = { network: overlay, nodeAddress: parseCidr("10.0.1.3/24") };
  const swarm: SwarmNetworks = {
    ...noSwarm,
    role: "manager",
    dataPath: { address: parseIp("192.0.2.1"), portHostOrder: 4789 },
    list: () => [overlay],
    async attach({ target }) {
      if (target === "plain") {
        const text =
          "Could not attach to network plain: rpc error: code = PermissionDenied desc = network plain not manually attachable";
        throw new EngineError("internal", text);
      }
      await module().node.installSwarmNetwork(installed, signal);
      return { attachmentId: "att1", networkId: overlay.id, addresses: [parseCidr(`10.0.1.${next++}/24`)] };
    },
    detach: async (id) => void detached.push(id),
  };
  const peers: PeerTable = {
    join: async () => {},
    leave: () => {},
    publishPeer: (_, peer: OverlayPeer) => void published.push(`peer ${formatCidr(peer.address)}`),
    withdrawPeer: () => void published.push("no peer"),
    publishName: (_, name: RemoteName) => void published.push(`name ${name.name} ${name.address}`),
    withdrawName: () => void published.push("no name"),
    watchPeers: () => ({ [Symbol.dispose]: () => {} }),
    watchNames: () => ({ [Symbol.dispose]: () => {} }),
    whenSynced: () => ({ [Symbol.dispose]: () => {} }),
    peers: () => [],
  };
  return { overlay, installed, swarm, peers, detached, published };
}

test("a container on an attachable overlay: attachment, second interface on docker_gwbridge, names published", async () => {
  const holder: { module?: NetworkModule } = {};
  const fake = fakeSwarm(() => holder.module as NetworkModule);
  const options = { swarm: () => fake.swarm, peerTable: fake.peers };
  await withNetworks(async ({ module, request }) => {
    holder.module = module;
    await assert.rejects(
      module.containers.openSandbox(request("no", "plain"), signal),
      /plain not manually attachable/,
    );
    const sandbox = await module.containers.openSandbox(request("web", "ov"), signal);
    const shown = sandbox.endpoints.map(
      (e) => `${e.interfaceName} ${e.networkName} ${e.ipv4?.address} ${e.mac?.slice(0, 5)}`,
    );
    assert.equal(shown[0], "eth0 ov 10.0.1.4 02:42");
    assert.match(shown[1] ?? "", /^eth1 docker_gwbridge 172\.18\.0\.2/);
    const members = module.networks
      .endpoints(fake.overlay.id)
      .map(({ key, ipv4 }) => `${key.slice(0, 5)} ${ipv4?.address}`);
    assert.deepEqual(members.sort(), ["77656 10.0.1.4", "lb-ov 10.0.1.3"]);
    const way = await module.networks.find("docker_gwbridge");
    assert.equal(module.networks.endpoints(way.id)[0]?.name, `gateway_${sandbox.id.slice(0, 12)}`);
    assert.equal(way.spec.options["com.docker.network.bridge.enable_icc"], "false");
    assert.ok(fake.published.includes("name web 10.0.1.4"));
    await module.containers.closeSandbox(sandbox.id, signal);
    assert.deepEqual(fake.detached, ["att1"]);
    await module.node.removeSwarmNetwork(fake.overlay.id, signal);
    assert.deepEqual(module.networks.endpoints(fake.overlay.id), []);
  }, options);
});

test("a sandbox gets all of several networks, or none and keeps no attachment", async () => {
  const holder: { module?: NetworkModule } = {};
  const fake = fakeSwarm(() => holder.module as NetworkModule);
  const options = { swarm: () => fake.swarm, peerTable: fake.peers };
  await withNetworks(async ({ module, request }) => {
    holder.module = module;
    await module.networks.create(testSpec("local"), signal);
    const { id } = await module.containers.openSandbox(request("web", "bridge"), signal);
    const connect = (...names: readonly string[]) =>
      module.containers.connectAll(
        id,
        names.map((name) => testRequest(name)),
        signal,
      );
    const links = () => module.containers.sandbox(id)?.endpoints.map((e) => `${e.interfaceName} ${e.networkName}`);
    await assert.rejects(connect("ov", "plain", "local"), /plain not manually attachable/);
    assert.deepEqual([links(), fake.detached], [["eth0 bridge"], ["att1"]]);
    await connect("ov", "local");
    assert.deepEqual(links(), ["eth0 bridge", "eth1 ov", "eth2 local"]);
  }, options);
});

test("a network that the manager has taken back goes after its last container, unless it is requested again", async () => {
  const holder: { module?: NetworkModule } = {};
  const fake = fakeSwarm(() => holder.module as NetworkModule);
  await withNetworks(
    async ({ module, request }) => {
      holder.module = module;
      const isHere = () => module.networks.endpoints(fake.overlay.id).length > 0;
      const first = await module.containers.openSandbox(request("one", "ov"), signal);
      await module.node.removeSwarmNetwork(fake.overlay.id, signal);
      assert.ok(isHere(), "a container uses it");
      await module.containers.closeSandbox(first.id, signal);
      // A container requests the network again while it is being removed.
      const second = await module.containers.openSandbox(request("two", "ov"), signal);
      assert.ok(second.endpoints.some(({ networkName }) => networkName === "ov"));
      await module.node.removeSwarmNetwork(fake.overlay.id, signal);
      await module.containers.closeSandbox(second.id, signal);
      for (let turn = 0; turn < 100 && isHere(); turn++) await new Promise(setImmediate);
      assert.equal(isHere(), false);
    },
    { swarm: () => fake.swarm, peerTable: fake.peers },
  );
});

test("a network that the manager has taken back goes when its last sandbox is rebuilt without it", async () => {
  const holder: { module?: NetworkModule } = {};
  const fake = fakeSwarm(() => holder.module as NetworkModule);
  await withNetworks(
    async ({ module, request }) => {
      holder.module = module;
      await module.containers.openSandbox(request("peer", "ov"), signal);
      await module.node.removeSwarmNetwork(fake.overlay.id, signal);

      await module.containers.openSandbox(request("peer", "bridge"), signal);
      await eventually("the network is gone", () => module.networks.endpoints(fake.overlay.id).length === 0);
    },
    { swarm: () => fake.swarm, peerTable: fake.peers },
  );
});

test("the node's own endpoint comes and goes with its address, and a container's stays untouched", async (t) => {
  const holder: { module?: NetworkModule } = {};
  const fake = fakeSwarm(() => holder.module as NetworkModule);
  await withNetworks(
    async ({ module, kernel, request }) => {
      holder.module = module;
      const install = (nodeAddress: SwarmNetwork["nodeAddress"]) =>
        module.node.installSwarmNetwork({ network: fake.overlay, nodeAddress }, signal);
      const names = () => module.networks.endpoints(fake.overlay.id).map(({ name }) => name);
      const hasBalancer = () => kernel.namespaces().some((path) => path.includes("/lb_"));
      const { endpoints } = await module.containers.openSandbox(request("proxy", "ov"), signal);
      const { mock } = t.mock.method(kernel, "reconcile");

      await install(undefined);
      assert.deepEqual([names(), hasBalancer(), fake.published.includes("no peer")], [["proxy"], false, true]);
      const units = mock.calls.map(({ arguments: [unit] }) => unit);
      assert.ok(!units.includes(`network/${fake.overlay.id}`) && !units.includes(`endpoint/${endpoints[0]?.id}`));

      await install(parseCidr("10.0.1.9/24"));
      assert.deepEqual([names(), hasBalancer()], [["proxy", "ov-endpoint"], true]);
    },
    { swarm: () => fake.swarm, peerTable: fake.peers },
  );
});

test("a network that is taken back while the disk is full goes when there is space", async (t) => {
  const store = new MemoryStore();
  const fake = fakeSwarm(() => assert.fail("nobody attaches"));
  const key = `network/${fake.overlay.id}`;
  await withNetworks(
    async ({ module }) => {
      await module.node.installSwarmNetwork({ network: fake.overlay, nodeAddress: parseCidr("10.0.1.3/24") }, signal);
      const commit = store.commit.bind(store);
      const disk = t.mock.method(store, "commit", async (_: readonly Change[]): Promise<number> => {
        throw new Error("the disk is full");
      });
      await assert.rejects(module.node.removeSwarmNetwork(fake.overlay.id, signal), /the disk is full/);
      assert.ok(await store.get(key));
      const deleted = Promise.withResolvers<void>();
      disk.mock.mockImplementation(async (changes) => {
        const revision = await commit(changes);
        if (changes.some((change) => change.kind === "delete" && change.key === key)) deleted.resolve();
        return revision;
      });
      await deleted.promise;
      assert.deepEqual(await store.list("endpoint/"), []);
    },
    { store, swarm: () => fake.swarm, peerTable: fake.peers },
  );
});

test("a container that starts while weftd stops leaves the overlay to the others", async (t) => {
  await using directory = await mkdtempDisposable(join(tmpdir(), "wn-networks-"));
  const request = requests(directory.path);
  const kernel = openFakeKernel();
  const fake = fakeSwarm(() => module);
  const module: NetworkModule = await openFakeNetworks(
    { kernel, swarm: () => fake.swarm, peerTable: fake.peers },
    signal,
  );
  await module.containers.openSandbox(request("web", "ov"), signal);
  const reconcile = t.mock.method(kernel, "reconcile");
  t.mock.method(fake.swarm, "attach", async () => {
    await module[Symbol.asyncDispose]();
    return { attachmentId: "late", networkId: fake.overlay.id, addresses: [parseCidr("10.0.1.9/24")] };
  });
  const late = request("late", "ov");
  await Promise.allSettled([module.containers.openSandbox(late, signal)]);
  await module.containers.closeSandbox(late.sandboxId, signal);
  const removed = reconcile.mock.calls.flatMap(({ arguments: [unit, objects] }) => (objects.length === 0 ? unit : []));
  assert.ok(removed.includes(`sandbox/${late.sandboxId}`));
  assert.ok(!removed.includes(`network/${fake.overlay.id}`));
  await assert.rejects(module.containers.openSandbox(request("later", "ov"), signal), /weftd is stopping/);
});

test("a failed recovery removes nothing, is reported, and is retried, also on a full disk", async (t) => {
  await using directory = await mkdtempDisposable(join(tmpdir(), "wn-networks-"));
  const request = requests(directory.path)("web", "ov");
  const fake = fakeSwarm(() => first);
  const options = { store: new MemoryStore(), swarm: () => fake.swarm, peerTable: fake.peers };
  const first: NetworkModule = await openFakeNetworks(options, signal);
  await first.containers.openSandbox(request, signal);
  await first[Symbol.asyncDispose]();

  const kernel = openFakeKernel();
  await using second = await openFakeNetworks({ ...options, kernel }, signal);
  t.mock.method(options.store, "commit", () => Promise.reject(new Error("the disk is full")));
  const reconcile = kernel.reconcile.bind(kernel);
  const refusing = t.mock.method(kernel, "reconcile", (...call: Parameters<typeof reconcile>) =>
    call[0].startsWith("endpoint/") ? Promise.reject(new Error("the device is busy")) : reconcile(...call),
  );
  await second.containers.recoverSandbox(request);
  assert.deepEqual(second.examiner.unrecovered(), [{ container: "web", reason: "the device is busy" }]);
  await new Promise(setImmediate);
  assert.deepEqual(
    refusing.mock.calls.filter(({ arguments: [, objects] }) => objects.length === 0),
    [],
  );
  refusing.mock.restore();
  const named = Promise.withResolvers<RemoteName>();
  t.mock.method(fake.peers, "publishName", (_: string, name: RemoteName) => named.resolve(name));
  await second.containers.recovered(new Set([request.sandboxId]), signal);
  assert.equal((await named.promise).address, "10.0.1.4");
  await new Promise(setImmediate);
  assert.deepEqual([second.examiner.unrecovered(), fake.detached], [[], []]);
});

test("after a restart, a network keeps its later rules while the manager has sent only the network", async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), "wn-networks-"));
  const request = requests(directory.path)("web", "ov");
  const fake = fakeSwarm(() => first);
  const options = { store: new MemoryStore(), swarm: () => fake.swarm, peerTable: fake.peers };
  const labelsOn = async ({ networks }: NetworkModule) => (await networks.find("ov")).spec.labels;
  const sendRules = async ({ node, policy }: NetworkModule, labels: Record<string, string>) => {
    const networkRules = { [fake.overlay.id]: labels };
    node.updateServiceSettings({ isComplete: true, changed: [], removed: [], networkRules });
    await policy.settleNetworks(networkRules, signal);
  };

  const first: NetworkModule = await openFakeNetworks(options, signal);
  await first.containers.openSandbox(request, signal);
  await sendRules(first, { "weft.allow.from": "api:80" });
  await first[Symbol.asyncDispose]();

  await using second = await openFakeNetworks(options, signal);
  await second.containers.recoverSandbox(request);
  await second.node.installSwarmNetwork(fake.installed, signal);
  assert.deepEqual(await labelsOn(second), { "weft.allow.from": "api:80" });

  await sendRules(second, {});
  assert.deepEqual(await labelsOn(second), {});
});

test("after a start others learn that a draining task gets nothing new once no table of before is kept", async () => {
  const store = new MemoryStore();
  const directory = await mkdtemp(join(tmpdir(), "wn-networks-"));
  const holder: { module?: NetworkModule } = {};
  const fake = fakeSwarm(() => holder.module as NetworkModule);
  const request = requests(directory)("web", "ov");
  const first = await openFakeNetworks({ store, swarm: () => fake.swarm, peerTable: fake.peers }, signal);
  holder.module = first;
  await first.containers.openSandbox(request, signal);
  await first[Symbol.asyncDispose]();

  const record: RemoteName = {
    endpointId: "e".repeat(64),
    name: "shop.1",
    serviceName: "shop",
    serviceId: "svc",
    virtualIp: parseIp("10.0.1.2"),
    address: parseIp("10.0.1.50"),
    serviceAliases: [],
    taskAliases: [],
    phase: "draining",
    ingressPorts: [],
    isWeft: true,
    sourceAffinity: false,
    masquerade: false,
    owner: undefined,
  };
  const synced = new Set<() => void>();
  const received: (readonly string[])[] = [];
  const output = Promise.withResolvers<void>();
  const peers: PeerTable = {
    ...fake.peers,
    watchNames(_, listener) {
      setImmediate(() => listener(record.endpointId, record));
      return { [Symbol.dispose]: () => {} };
    },
    whenSynced(_, listener) {
      synced.add(listener);
      return { [Symbol.dispose]: () => void synced.delete(listener) };
    },
    publishDrainAcks(_, endpoints) {
      received.push(endpoints);
      output.resolve();
    },
    watchDrainAcks: () => ({ [Symbol.dispose]: () => {} }),
  };
  const second = await openFakeNetworks({ store, swarm: () => fake.swarm, peerTable: peers }, signal);
  holder.module = second;
  const { id } = await second.containers.openSandbox(request, signal);
  const turns = async () => {
    for (let turn = 0; turn < 20; turn++) await new Promise(setImmediate);
  };
  await turns();
  assert.deepEqual(received, [], "containers are still being taken over");
  await second.containers.recovered(new Set([id]), signal);
  await turns();
  assert.deepEqual(received, [], "the container's table is that of before");
  for (const listener of [...synced]) listener();
  await output.promise;
  assert.deepEqual(received, [[record.endpointId.slice(0, 16)]]);
  await second[Symbol.asyncDispose]();
  await rm(directory, { recursive: true });
});

test("a service's task: addresses as given, on ingress as well, reported when it serves and when it drains", async (t) => {
  const fake = fakeSwarm(() => assert.fail("nobody attaches"));
  const reported = new Map<string, RemoteName>();
  const peers: PeerTable = {
    ...fake.peers,
    publishName: (networkId, name) => void reported.set(networkId, name),
    withdrawName: (networkId) => void reported.delete(networkId),
  };
  const store = new MemoryStore();
  const options = { store, swarm: () => fake.swarm, peerTable: peers };
  await withNetworks(async ({ module, request }) => {
    const ingress: Network = {
      ...fake.overlay,
      id: "ingressingressingressingr",
      spec: { ...fake.overlay.spec, name: "ingress", ingress: true, attachable: false },
      pools: [{ subnet: parseCidr("10.0.2.0/24"), gateway: parseIp("10.0.2.1"), auxiliary: {} }],
      vnis: [4096],
    };
    const task = {
      serviceId: "svc",
      serviceName: "shop",
      virtualIp: parseIp("10.0.1.2"),
      aliases: ["www"],
      ingressPorts: [],
      sourceAffinity: false,
      masquerade: false,
    };
    const requested = request("shop.1.abc", "ov", {
      endpoints: [
        { ...testRequest(ingress.id), task: { ...task, addresses: [parseCidr("10.0.2.7/24")] } },
        { ...testRequest(fake.overlay.id), task: { ...task, addresses: [parseCidr("10.0.1.9/24")] } },
      ],
    });
    await assert.rejects(module.containers.openSandbox(requested, signal), /not found/);
    await module.node.installSwarmNetwork({ network: fake.overlay, nodeAddress: parseCidr("10.0.1.3/24") }, signal);
    await module.node.setIngress({ network: ingress, nodeAddress: parseCidr("10.0.2.2/24") }, signal);
    const sandbox = await module.containers.openSandbox(requested, signal);
    assert.deepEqual(sandbox.endpoints.map(({ networkName, ipv4 }) => `${networkName} ${ipv4?.address}`).slice(0, 2), [
      "ingress 10.0.2.7",
      "ov 10.0.1.9",
    ]);
    assert.equal(reported.size, 0);
    await module.node.introduce(sandbox.id);
    assert.deepEqual([reported.get(fake.overlay.id)?.phase, reported.has(ingress.id)], ["starting", false]);
    await module.node.drain(sandbox.id, 60_000, signal);
    assert.equal(reported.size, 0, "it never served: nobody has to hear that it goes");
    await module.node.activate(sandbox.id);
    await module.node.activate(sandbox.id);
    const onOverlay = reported.get(fake.overlay.id);
    assert.deepEqual([onOverlay?.name, onOverlay?.virtualIp, onOverlay?.phase], ["shop.1.abc", "10.0.1.2", "active"]);
    assert.deepEqual([onOverlay?.serviceAliases, reported.get(ingress.id)?.address], [["www"], "10.0.2.7"]);
    await module.containers.openSandbox(requested, signal);
    assert.equal(reported.get(ingress.id)?.phase, "active", "taken over, it still serves");
    // A task also drains and stops while the disk is full.
    t.mock.method(store, "commit", () => Promise.reject(new EngineError("exhausted", "no space left on device")));
    await module.node.drain(sandbox.id, 60_000, signal);
    assert.deepEqual([reported.get(ingress.id)?.phase, reported.get(fake.overlay.id)?.phase], ["draining", "draining"]);
    await module.containers.closeSandbox(sandbox.id, signal);
    assert.equal(reported.size, 0);
    await module.node.drain(sandbox.id, 60_000, signal);
    await module.node.activate(sandbox.id);
    assert.deepEqual(fake.detached, []);
  }, options);
});

test("a swarm network that this node cannot join leaves nothing, and does not keep the next start from succeeding", async () => {
  const store = new MemoryStore();
  const fake = fakeSwarm(() => assert.fail("nobody attaches"));
  const options = { store, swarm: () => fake.swarm, peerTable: fake.peers };
  const nodeAddress = parseCidr("10.0.1.3/24");
  const encrypted = { ...fake.overlay, spec: { ...fake.overlay.spec, options: { encrypted: "" } } };
  const records = async () => (await store.list("")).filter(({ key }) => key.includes(fake.overlay.id));
  await withNetworks(async ({ module, kernel }) => {
    kernel.setSecurityProblem("the kernel has no ESP");
    await assert.rejects(module.node.installSwarmNetwork({ network: encrypted, nodeAddress }, signal), /no ESP/);
    assert.deepEqual(await records(), []);
    await module.node.installSwarmNetwork({ network: fake.overlay, nodeAddress }, signal);
  }, options);
  const record = (await records()).find(({ value }) => Buffer.from(value).includes('"options":{}'));
  assert.ok(record);
  // The record looks as if another version had written it, or a kernel that could do more.
  const value = Buffer.from(
    Buffer.from(record.value).toString().replaceAll('"options":{}', '"options":{"encrypted":""}'),
  );
  await store.commit([{ kind: "put", key: record.key, value }]);
  await withNetworks(async ({ module }) => {
    assert.ok((await module.networks.list()).some(({ spec }) => spec.name === "bridge"));
  }, options);
});

test("setIngress() brings ingress-sbox and its egress route; leaveSwarm() takes every swarm network", async () => {
  const fake = fakeSwarm(() => assert.fail("nobody attaches"));
  await withNetworks(
    async ({ module }) => {
      const spec = { ...fake.overlay.spec, name: "ingress", ingress: true, attachable: false };
      const ingress: Network = { ...fake.overlay, id: "ingressingressingressingr", spec, vnis: [4096] };
      const installed = { network: ingress, nodeAddress: parseCidr("10.0.1.2/24") };
      await module.node.setIngress(installed, signal);
      await module.node.setIngress(installed, signal);
      assert.deepEqual(
        module.networks.endpoints(ingress.id).map(({ key, name }) => `${key} ${name}`),
        ["ingress-sbox ingress-endpoint"],
      );
      const way = await module.networks.find("docker_gwbridge");
      assert.deepEqual(
        module.networks.endpoints(way.id).map(({ key, name }) => `${key} ${name}`),
        ["ingress-sbox gateway_ingress-sbox"],
      );
      await module.node.leaveSwarm(signal);
      assert.equal(
        (await module.networks.list()).some(({ id }) => id === ingress.id),
        false,
      );
      assert.deepEqual(module.networks.endpoints(way.id), []);
    },
    { swarm: () => fake.swarm, peerTable: fake.peers },
  );
});

test("a network that is created while docker_gwbridge is being stored gets another subnet", async (t) => {
  const fake = fakeSwarm(() => assert.fail("nobody attaches"));
  const store = new MemoryStore();
  const isBridge = (change: Change) => change.kind === "put" && Buffer.from(change.value).includes("docker_gwbridge");

  await withNetworks(
    async ({ module }) => {
      const commit = store.commit.bind(store);
      let creating: Promise<unknown> | undefined;
      t.mock.method(store, "commit", async (changes: readonly Change[]) => {
        if (creating === undefined && changes.some(isBridge)) {
          creating = module.networks.create(testSpec("own"), signal);
          await new Promise(setImmediate);
        }
        return await commit(changes);
      });

      const spec = { ...fake.overlay.spec, name: "ingress", ingress: true, attachable: false };
      const ingress: Network = { ...fake.overlay, id: "ingressingressingressingr", spec, vnis: [4096] };
      await module.node.setIngress({ network: ingress, nodeAddress: parseCidr("10.0.1.2/24") }, signal);
      await creating;

      const subnetsOf = async (name: string) =>
        (await module.networks.find(name)).pools.map(({ subnet }) => formatCidr(subnet));
      assert.deepEqual(await subnetsOf("docker_gwbridge"), ["172.18.0.0/16"]);
      assert.deepEqual(await subnetsOf("own"), ["172.19.0.0/16"]);
    },
    { store, swarm: () => fake.swarm, peerTable: fake.peers },
  );
});

test("docker_gwbridge avoids the subnet of ingress, and cannot be created with an overlay's addresses", async () => {
  const fake = fakeSwarm(() => assert.fail("nobody attaches"));
  await withNetworks(
    async ({ module }) => {
      const createBridge = (subnet: string) => {
        const ipam = { driver: "default", options: {}, pools: [{ subnet: parseCidr(subnet), auxiliary: {} }] };
        return module.networks.create({ ...testSpec("docker_gwbridge"), ipam }, signal);
      };
      await module.node.installSwarmNetwork({ network: fake.overlay, nodeAddress: parseCidr("10.0.1.2/24") }, signal);
      await assert.rejects(createBridge("10.0.1.0/25"), /network "ov" \(10\.0\.1\.0\/24\) and docker_gwbridge/);
      await createBridge("10.0.0.0/16");
      await module.networks.remove("docker_gwbridge", signal);

      const spec = { ...fake.overlay.spec, name: "ingress", ingress: true, attachable: false };
      const pools = [{ subnet: parseCidr("172.18.0.0/24"), auxiliary: {} }];
      const ingress: Network = { ...fake.overlay, id: "ingressingressingressingr", spec, pools, vnis: [4096] };
      await module.node.setIngress({ network: ingress, nodeAddress: parseCidr("172.18.0.2/24") }, signal);
      const [pool] = (await module.networks.find("docker_gwbridge")).pools;
      assert.deepEqual(pool?.subnet, parseCidr("172.19.0.0/16"));
    },
    { swarm: () => fake.swarm, peerTable: fake.peers },
  );
});

test("after a restart the manager's word may come before the containers are taken over: what it set up is left alone then", async () => {
  const fake = fakeSwarm(() => assert.fail("nobody attaches"));
  await withNetworks(
    async ({ module, kernel }) => {
      const spec = { ...fake.overlay.spec, name: "ingress", ingress: true, attachable: false };
      const ingress: Network = { ...fake.overlay, id: "ingressingressingressingr", spec, vnis: [4096] };
      await module.node.setIngress({ network: ingress, nodeAddress: parseCidr("10.0.1.2/24") }, signal);
      const before = module.networks.endpoints(ingress.id);
      assert.equal(before.length, 1);
      const reconcile = kernel.reconcile.bind(kernel);
      // This is a passing problem, as on a host that is too busy.
      kernel.reconcile = (unit, desired, until) =>
        unit.includes("ingress-sbox") ? Promise.reject(new Error("refused")) : reconcile(unit, desired, until);
      await module.containers.recovered(new Set(), signal);
      assert.deepEqual(module.networks.endpoints(ingress.id), before);
    },
    { swarm: () => fake.swarm, peerTable: fake.peers },
  );
});

test("after a reboot, a network that nothing uses is forgotten without being built", async (t) => {
  const { overlay, swarm, peers } = fakeSwarm(() => assert.fail("nobody attaches"));
  const options = { store: new MemoryStore(), swarm: () => swarm, peerTable: peers };
  const installed = { network: overlay, nodeAddress: parseCidr("10.0.1.3/24") };
  await withNetworks(({ module }) => module.node.installSwarmNetwork(installed, signal), options);
  await withNetworks(async ({ module, kernel }) => {
    assert.equal(module.networks.endpoints(overlay.id).length, 1);
    const { mock } = t.mock.method(kernel, "reconcile");
    await module.containers.recovered(new Set(), signal);
    assert.deepEqual(module.networks.endpoints(overlay.id), []);
    assert.ok(mock.calls.every(({ arguments: [unit] }) => unit !== `network/${overlay.id}`));
  }, options);
});

test("a swarm's network of a one-host driver: each node's own configuration gives subnet, parent and addresses", async () => {
  const store = new MemoryStore();
  const holder: { module?: NetworkModule } = {};
  const made: Network[] = [];
  const swarm: SwarmNetworks = {
    ...noSwarm,
    role: "manager",
    list: () => made,
    async create(spec) {
      const ipam = { driver: "", options: {}, pools: [] };
      const network: Network = {
        ...testNetwork(spec.name),
        id: "mvmvmvmvmvmvmvmvmvmvmvmvm",
        pools: [],
        scope: "swarm",
        spec: { ...spec, ipam },
      };
      made.push(network);
      return network;
    },
    async remove() {
      made.pop();
    },
    async attach() {
      await holder.module?.node.installSwarmNetwork({ network: made[0] as Network, nodeAddress: undefined }, signal);
      return { attachmentId: "att1", networkId: made[0]?.id ?? "", addresses: [] };
    },
  };
  const options = { store, swarm: () => swarm };
  const task = {
    addresses: [],
    serviceId: "s",
    serviceName: "web",
    virtualIp: undefined,
    aliases: [],
    ingressPorts: [],
  };
  await withNetworks(async ({ module, request }) => {
    holder.module = module;
    const requested = testSpec("mv", { driver: "macvlan", scope: "swarm", configFrom: "conf", attachable: true });
    await assert.rejects(module.networks.create(requested, signal), {
      message: 'configuration network "conf" does not exist',
    });
    const pools = [{ subnet: parseCidr("192.168.77.0/24"), ipRange: parseCidr("192.168.77.128/25"), auxiliary: {} }];
    const ipam = { driver: "default", options: {}, pools };
    await module.networks.create(testSpec("conf", { configOnly: true, ipam }), signal);
    const { network } = await module.networks.create(requested, signal);
    assert.equal(network.scope, "swarm");
    const endpoint = { ...testRequest(network.id), task: { ...task, sourceAffinity: false, masquerade: false } };
    await module.node.installSwarmNetwork({ network, nodeAddress: undefined }, signal);
    const ofTask = await module.containers.openSandbox(request("web", "mv", { endpoints: [endpoint] }), signal);
    const plain = await module.containers.openSandbox(request("plain", "mv"), signal);
    assert.deepEqual(
      [ofTask, plain].map(({ endpoints }) => endpoints.map((e) => e.ipv4 && formatCidr(e.ipv4))),
      [["192.168.77.128/24"], ["192.168.77.129/24"]],
    );
    const shown = (await module.networks.list()).filter(({ spec }) => spec.name === "mv");
    assert.deepEqual(
      shown.map(({ id, scope, spec }) => [id, scope, spec.configFrom]),
      [[network.id, "swarm", "conf"]],
    );
    assert.equal((await module.networks.findInSwarm("mv")).id, network.id);
    await assert.rejects(module.networks.remove("conf", signal), { message: 'configuration network "conf" is in use' });
    await assert.rejects(module.node.removeSwarmNetwork(network.id, signal), /active endpoints/);
    await module.containers.closeSandbox(ofTask.id, signal);
    await module.containers.closeSandbox(plain.id, signal);
    await module.node.removeSwarmNetwork(network.id, signal);
    await module.networks.remove("mv", signal);
    await module.networks.remove("conf", signal);
    assert.ok(!(await module.networks.list()).some(({ spec }) => ["mv", "conf"].includes(spec.name)));
    await assert.rejects(
      module.networks.create({ ...requested, driver: "null", configFrom: undefined }, signal),
      /expected overlay/,
    );
  }, options);
});
