// Three hosts tidy up after a dead one at the same time, in a real store.
import assert from "node:assert/strict";
import { test } from "node:test";
import { openKv } from "../../../../src/core/cluster-store/kv/mod.ts";
import { markRemoval } from "../../../../src/core/cluster-store/records/network.ts";
import { parseClusterStore } from "../../../../src/core/cluster-store/settings.ts";
import { attachRequest, openAudit, openTestHost, overlaySpec } from "../../../../src/core/cluster-store/testing.ts";
import type { Network } from "../../../../src/core/network/mod.ts";
import { systemClock } from "../../../../src/lib/base/clock.ts";
import { missingStore, openRealStore } from "../../../support/cluster-store.ts";

const signal = new AbortController().signal;

for (const kind of ["consul", "etcd-v2", "etcd-v3"] as const) {
  test(`${kind}: what a dead host held is freed once`, { skip: missingStore(kind), timeout: 600_000 }, async (t) => {
    await using real = await openRealStore(kind, { address: "127.0.0.1", port: 28_750 });
    const settings = parseClusterStore({ store: real.url, advertise: "", options: {} }) ?? assert.fail();
    await using stack = new AsyncDisposableStack();
    const open = async () => stack.use(await openKv({ settings, clock: systemClock, environment: {} }));

    const dead = stack.use(await openTestHost(await open(), 9));
    const networks: Network[] = [];
    for (let i = 0; i < 10; i++) networks.push(await dead.store.networks.create(overlaySpec(`net${i}`), signal));
    const held = await Promise.all(
      networks.flatMap(({ id }) =>
        ["a", "b", "c"].map((name) => dead.store.networks.attach(attachRequest(id, name), signal)),
      ),
    );
    const heldVnis = [...dead.installed.values()].flatMap(({ network }) => network.vnis);
    assert.equal(new Set(heldVnis).size, networks.length);
    await dead[Symbol.asyncDispose]();

    const kvs = [await open(), await open(), await open()];
    const hosts = kvs.map((kv) => openAudit(kv, { lost: [dead.address], forgetAfterMs: 1 }));
    const checkAll = () => Promise.all(hosts.map(({ audit }) => audit.check(signal)));

    await t.test("its containers' addresses", async (t) => {
      const spies = hosts.map(({ addresses }) => t.mock.method(addresses, "free"));
      await checkAll();
      const freed = spies.flatMap(({ mock }) => mock.calls.flatMap((call) => call.arguments[1]));
      assert.deepEqual(new Set(freed), new Set(held.map(({ addresses }) => addresses[0]?.address)));
      assert.equal(freed.length, held.length);
    });

    await t.test("the VXLAN IDs and subnets of networks that it was removing", async (t) => {
      const [{ swaps, keys, directory } = assert.fail()] = hosts;
      for (const { id } of networks) {
        await swaps.swap(keys.network(id), (value) => markRemoval(value ?? assert.fail(), true), signal);
      }
      const spies = hosts.map(({ vnis }) => t.mock.method(vnis, "free"));
      await checkAll();
      for (const { time } of hosts) time.now += 70_000;
      await checkAll();
      const freed = spies.flatMap(({ mock }) => mock.calls.flatMap((call) => call.arguments[0]));
      assert.deepEqual(freed.sort(), heldVnis.sort());

      // A slow host finishes the removal when the subnet already belongs to the next network.
      const [removed = assert.fail()] = networks;
      const next = await directory.create(overlaySpec("next"), signal);
      assert.deepEqual(next.pools, removed.pools);
      await directory.finishRemoval(removed, signal);
      assert.notDeepEqual((await directory.create(overlaySpec("last"), signal)).pools, next.pools);
    });
  });
}
