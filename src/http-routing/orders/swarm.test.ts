import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { EngineError } from "../../base/errors.ts";
import { Secret as SecretValue } from "../../base/secret.ts";
import { type Secret, SecretSchema } from "../../wire/gen/swarm_objects_pb.ts";
import { type AuthorityChoice, accountSecret, authorities } from "./account.ts";
import { type OrdersControl, ordersSwarm } from "./swarm.ts";

/** A swarm with an account and no services. */
function swarmWith(choice: AuthorityChoice) {
  const secrets: Secret[] = [create(SecretSchema, { id: "account", spec: accountSecret(choice, "key") })];
  const find = (term: string) => {
    const found = secrets.find(({ id, spec }) => id === term || spec?.annotations?.name === term);
    if (found === undefined) throw new EngineError("not-found", term);
    return found;
  };
  const control: OrdersControl = {
    services: async () => [],
    secrets: async () => secrets,
    findSecret: async (term) => find(term),
    secretData: async (id) => new SecretValue(find(id).spec?.data ?? new Uint8Array()),
    createSecret: async (spec) => {
      const secret = create(SecretSchema, { id: `s${secrets.length}`, spec });
      secrets.push(secret);
      return secret;
    },
    updateSecret: async (id, _version, { annotations }) => {
      const { spec } = find(id);
      if (spec !== undefined && annotations !== undefined) spec.annotations = annotations;
    },
    removeSecret: async (id) => {
      secrets.splice(secrets.indexOf(find(id)), 1);
    },
  };
  return ordersSwarm({
    control: () => control,
    nodes: async () => [],
    networkOf: async () => () => undefined,
    onChange: () => ({ [Symbol.dispose]: () => {} }),
    nowMs: () => 0,
  });
}

test("certificates and failures are kept in the swarm's secrets until they are forgotten", async () => {
  for (const name of ["production", "staging"] as const) {
    const swarm = swarmWith({ directoryUrl: authorities[name], email: "" });
    assert.equal((await swarm.account())?.isTrial, name === "staging");
    await swarm.store(["a.example", "b.example"], "PEM", []);
    const [certificate, ...others] = await swarm.certificates();
    assert.deepEqual([certificate?.isOrdered, certificate?.isTrial, others], [true, name === "staging", []]);
    await swarm.recordFailure("a.example", { count: 1, atMs: 0, reason: "" });
    assert.equal((await swarm.failures()).size, 1);
    await swarm.forget("a.example", [certificate?.id ?? ""]);
    assert.deepEqual([await swarm.certificates(), (await swarm.failures()).size], [[], 0]);
  }
});
