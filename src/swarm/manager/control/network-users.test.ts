import assert from "node:assert/strict";
import { test } from "node:test";
import { Swarm } from "../scheduler/testing.ts";
import { refuseUsed } from "./network-users.ts";
import { removeService } from "./service-writes.ts";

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

test("a network can be removed right after its service, before its tasks are shut down", async () => {
  using swarm = await openSwarm();
  await swarm.service("web", { task: { networks: [{ target: "net" }] } });
  await swarm.tasks("web", [1]);
  await swarm.settle();
  await assert.rejects(checkRemoval(swarm), /is in use by service web/);
  await swarm.objects.write((draft) => removeService(draft, "web", []));
  assert.equal(swarm.objects.tasksOf("network", "net").length, 1);
  await assert.doesNotReject(checkRemoval(swarm));
});
