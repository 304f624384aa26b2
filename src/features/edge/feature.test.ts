import assert from "node:assert/strict";
import { beforeEach, test } from "node:test";
import {
  invalid,
  openServices,
  records,
  refused,
  services,
  specOf,
} from "../../swarm/manager/control/testing-services.ts";
import { edgeSwarmHooks } from "./swarm-hooks.ts";

beforeEach(() => openServices([edgeSwarmHooks]));

function createLabelled(labels: Record<string, string>) {
  return services.createService(specOf("web", { spec: { annotations: { name: "web", labels } } }));
}

test("a service that names an unknown floating address is refused", async () => {
  const reason = "there is no such floating address; add it with: weft address add 192.0.2.50";
  const refusal = invalid(`label weft.address="192.0.2.50": ${reason}`);
  await refused(...refusal, createLabelled({ "weft.address": "192.0.2.50" }));
});

test("a service whose affinity names no node label is refused", async () => {
  const refusal = invalid('label weft.affinity="label:": expected the key of a node label, as in label:zone');
  await refused(...refusal, createLabelled({ "weft.affinity": "label:" }));
});

test("a service with a confining label on its container alone is refused", async () => {
  const spec = specOf("web", { container: { labels: { "weft.egress": "192.0.2.50" } } });

  const remedy = "set it on a swarm service, with --label or under deploy.labels";
  const refusal = invalid(`invalid label weft.egress: it has no effect on a container or network; ${remedy}`);
  await refused(...refusal, services.createService(spec));
});

test("a plan may give a gateway to a service on a network that it creates", async () => {
  const annotations = { name: "web", labels: { "weft.egress": "service:vpn" } };
  const spec = specOf("web", { spec: { annotations }, task: { networks: [{ target: "new" }] } });
  const plan = { removed: [], networks: [{ name: "new", labels: {} }], services: [spec] };
  assert.deepEqual(await records.checkPlan(plan), new Map());
});
