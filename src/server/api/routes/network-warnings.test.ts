import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import type { NetworkSpec } from "../../../core/network/mod.ts";
import { EngineError } from "../../../lib/base/errors.ts";
import { ServiceSpecSchema } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import { FakeNetworks } from "../fake-networks.ts";
import { parseNetwork } from "../parse/network.ts";
import { planNetworkProblems } from "./network-warnings.ts";

class WarningNetworks extends FakeNetworks {
  override preview({ name }: NetworkSpec) {
    if (name === "wrong") throw new EngineError("invalid", "a wrong value");
    return this.ignoredSettings();
  }

  override ignoredSettings() {
    return [
      { kind: "mistake", text: "a typo" },
      { kind: "leftover", text: "a leftover" },
    ] as const;
  }
}

const overlay = (Name: string) => parseNetwork({ Name, Driver: "overlay", Scope: "swarm" }, 48);

async function problemsOf(target: string, { isNew = true, driverAttachmentOpts = {} } = {}) {
  const networks = new WarningNetworks();
  await networks.create(overlay("old"));
  const spec = create(ServiceSpecSchema, { task: { networks: [{ target, driverAttachmentOpts }] } });
  const service = { spec, isNew };
  const plan = { created: target === "old" ? [] : [overlay(target)], services: [service, service] };

  const problems = await planNetworkProblems(plan, networks);
  return problems.map(({ network, text, isRefusal }) => `${isRefusal ? "refused " : ""}${network}: ${text}`);
}

test("a plan names a network's problem once, however many services use the network", async () => {
  assert.deepEqual(await problemsOf("new"), ["new: a typo", "new: a leftover"]);
  assert.deepEqual(await problemsOf("old"), ["old: a typo", "old: a leftover"]);
  assert.deepEqual(await problemsOf("wrong"), ["refused wrong: a wrong value"]);
});

test("a plan that only updates services repeats only the mistakes", async () => {
  assert.deepEqual(await problemsOf("old", { isNew: false }), ["old: a typo"]);
});

test("a plan names a misspelt option of a service's endpoint, also on a network that does not exist yet", async () => {
  const problems = await problemsOf("new", { driverAttachmentOpts: { "com.docker.network.endpoint.ifnam": "lan0" } });
  assert.equal(problems.length, 3);
  assert.match(String(problems[2]), /did you mean com\.docker\.network\.endpoint\.ifname\?/);
});
