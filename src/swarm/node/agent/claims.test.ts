import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { create } from "@bufbuild/protobuf";
import { systemClock } from "../../../lib/base/clock.ts";
import { silentLog } from "../../../lib/base/log.ts";
import { TaskSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { Claims } from "./claims.ts";

const wanted = { containerId: "web", target: "cloth", addresses: [] };

const attachment = (id: string) =>
  create(TaskSchema, {
    id,
    spec: { runtime: { case: "attachment", value: { containerId: "web" } } },
    networks: [{ network: { id: "n1", spec: { annotations: { name: "cloth" } } }, addresses: ["10.0.1.7/24"] }],
  });

function open({ signal }: TestContext) {
  const detached: string[] = [];
  const claims = new Claims({ detach: async (id) => void detached.push(id), clock: systemClock, log: silentLog });
  // It ends with the test.
  claims.run(signal).catch(() => {});
  return { claims, detached, signal };
}

test("a container takes its attachment from before a restart, and keeps it", async (t) => {
  const { claims, detached, signal } = open(t);
  claims.setListed([attachment("old"), attachment("surplus")]);
  assert.equal(await claims.claim(wanted, signal), "old");
  assert.deepEqual([claims.isUnused("old"), claims.isUnused("surplus")], [false, true]);
  await claims.keepOnly(new Set(), signal);
  await nextTurn();
  assert.deepEqual(detached, ["surplus"]);
});

test("attachments in use that the manager has freed are reported once, also those from before a restart", async () => {
  const lost: string[] = [];
  const options = { detach: async () => {}, clock: systemClock, log: silentLog };
  const claims = new Claims(options, { onLost: (ids) => lost.push(...ids) });
  claims.setListed([attachment("kept"), attachment("unused")]);
  await claims.keepOnly(new Set(["kept", "freed while down"]), new AbortController().signal);
  assert.deepEqual(lost, ["freed while down"]);

  claims.setListed([attachment("kept"), attachment("new"), attachment("closed")]);
  claims.use("new");
  claims.use("closed");
  claims.release("closed");
  claims.setListed([attachment("kept")]);
  claims.setListed([attachment("kept")]);
  assert.deepEqual(lost, ["freed while down", "new"]);
});

test("an attachment that is being given back is not taken again, although the manager still lists it", async (t) => {
  const { claims, signal } = open(t);
  await claims.releaseNow("closed", signal);
  claims.setListed([attachment("closed"), attachment("unclaimed")]);
  await claims.keepOnly(new Set(), signal);
  assert.equal(await claims.claim(wanted, signal), undefined);
});

test("a request for a fixed address waits until that is given back", async (t) => {
  const { claims, signal } = open(t);
  claims.release("old");
  claims.setListed([attachment("old")]);
  const claimed = claims.claim({ ...wanted, addresses: ["10.0.1.7"] }, signal);
  assert.equal(await Promise.race([claimed, nextTurn("waits")]), "waits");
  claims.setListed([]);
  assert.equal(await claimed, undefined);
});

test("after a reboot, a container waits until the attachment with its own address is given back", async (t) => {
  const claims = new Claims({ detach: async () => {}, clock: systemClock, log: silentLog });
  const claimWith = (network: string) =>
    claims.claim({ ...wanted, formerAddresses: [{ network, address: "10.0.1.7" }] }, t.signal);
  claims.setListed([attachment("old")]);
  await claims.keepOnly(new Set(), t.signal);

  const claimed = claimWith("n1");
  assert.equal(await Promise.race([claimed, nextTurn("waits")]), "waits");
  assert.equal(await claimWith("another network"), undefined);
  claims.setListed([]);
  assert.equal(await claimed, undefined);
});

test("a container that restarts does not wait for an attachment that the manager has deleted", async (t) => {
  const { claims, signal } = open(t);
  claims.setListed([attachment("old")]);
  await claims.releaseNow("old", signal);
  const claimed = claims.claim({ ...wanted, formerAddresses: [{ network: "n1", address: "10.0.1.7" }] }, signal);
  assert.equal(await Promise.race([claimed, nextTurn("waits")]), undefined);
});

test("an attachment whose grant did not arrive is given back when the container has stopped asking", async (t) => {
  const { claims, detached } = open(t);
  claims.setListed([]);
  {
    using _ = claims.begin(wanted);
    claims.setListed([attachment("unheard"), attachment("heard")]);
    await nextTurn();
    assert.deepEqual(detached, []);
    claims.use("heard");
  }
  await nextTurn();
  assert.deepEqual(detached, ["unheard"]);
});
