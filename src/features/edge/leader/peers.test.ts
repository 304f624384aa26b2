import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { systemClock } from "../../../lib/base/clock.ts";
import { parseCidr } from "../../../lib/base/ip.ts";
import { systemRandom } from "../../../lib/base/random.ts";
import { AttachNetworkRequestSchema } from "../../../lib/wire/gen/swarm_resource_pb.ts";
import { AddressPointers } from "../../../swarm/manager/allocator/addresses.ts";
import { Attachments } from "../../../swarm/manager/control/attachments.ts";
import { swarmMigrations } from "../../../swarm/manager/control/migrations.ts";
import { refuseUsed } from "../../../swarm/manager/control/network-users.ts";
import { putResource, removeResource } from "../../../swarm/manager/control/resources.ts";
import { Swarm } from "../../../swarm/manager/scheduler/testing.ts";
import { peerId, peerKind } from "../resources/peer.ts";
import { edgeSwarmHooks } from "../swarm-hooks.ts";

const features = [edgeSwarmHooks];
const publicKey = `${"A".repeat(43)}=`;
const peer = { kind: peerKind.name, name: "laptop" };

async function openSwarm(): Promise<Swarm> {
  const swarm = await Swarm.open();
  await swarm.network("net", { attachable: true });
  await swarm.node("n1");
  return swarm;
}

function checkRemoval({ objects }: Swarm): Promise<void> {
  const network = objects.get("network", "net");
  assert.ok(network !== undefined);
  return objects.write((draft) => refuseUsed(draft, network));
}

function attach({ objects }: Swarm, containerId: string): Promise<string> {
  const options = { objects, features, pointers: new AddressPointers(), clock: systemClock, random: systemRandom };
  const request = create(AttachNetworkRequestSchema, { config: { target: "net" }, containerId });
  return new Attachments({ ...options, reallocate: () => {} }).attach("n1", request);
}

async function addPeer(swarm: Swarm): Promise<void> {
  const json = JSON.stringify({
    publicKey,
    port: 0,
    range: parseCidr("198.18.0.0/16"),
    networks: [{ id: "net", name: "net", subnets: [parseCidr("10.0.0.0/24")], isInternal: false }],
    gateways: [{ nodeId: "n1", host: "192.0.2.1", publicKey }],
  });
  await swarm.objects.write((draft) => putResource(draft, { ...peer, json }, features));
}

test("a network can be removed right after its peer, but not while a container is attached", async () => {
  using swarm = await openSwarm();
  await addPeer(swarm);
  await attach(swarm, peerId({ publicKey }));
  await swarm.objects.write((draft) => removeResource(draft, peer, features));
  await assert.doesNotReject(checkRemoval(swarm));
  const taskId = await attach(swarm, "c1");
  await assert.rejects(checkRemoval(swarm), new RegExp(`is in use by task ${taskId}`));
});

test("a peer's attachment of 0.2.0 is marked by a migration, and that of a container is not", async () => {
  using swarm = await openSwarm();
  // An attachment that is older than its peer has no annotations either.
  await attach(swarm, peerId({ publicKey }));
  await addPeer(swarm);
  await assert.rejects(checkRemoval(swarm), /is in use by task/);
  const taskId = await attach(swarm, "c1");

  await swarm.objects.migrate(swarmMigrations(features));

  await assert.rejects(checkRemoval(swarm), new RegExp(`is in use by task ${taskId}`));
  await swarm.objects.write((draft) => draft.delete("task", taskId));
  await assert.doesNotReject(checkRemoval(swarm));
});
