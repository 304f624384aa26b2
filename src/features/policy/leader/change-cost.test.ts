// A change reads as many objects among many services as among few.
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { IndexedTable } from "../../../lib/store/mod.ts";
import { TaskSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { SecretSpecSchema } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import { objects, services, versionOf } from "../../../swarm/manager/control/testing-services.ts";
import { byName } from "../../../swarm/shared/mod.ts";
import { swarmChangeOf } from "../../../swarm/shared/swarm-changes.ts";
import { defaultSettings, proxyService } from "../../http-routing/mod.ts";
import { RoutePublisher, touchedBy } from "../../http-routing/route-publisher.ts";
import { serviceNamesIn } from "../known-names.ts";
import { mistakeFinder } from "../mistakes.ts";
import { features, type Labels, openSwarm, password, router, specWith, users } from "./testing-routes.ts";

const kinds: Readonly<Record<string, (name: string, host: string) => Labels>> = {
  "Docker's labels": (_name, host) => ({ "com.docker.lb.hosts": host }),
  "a password": (_name, host) => ({ "com.docker.lb.hosts": host, ...password }),
  "a sign-in": (_name, host) => ({ "com.docker.lb.hosts": host, "weft.http.auth": "http://prod_auth/" }),
  "a named certificate": (name, host) => ({ "com.docker.lb.hosts": host, "com.docker.lb.ssl_cert": name }),
  "Traefik's labels": (name, host) => ({
    ...router(`Host(\`${host}\`)`, name, name),
    [`traefik.http.middlewares.${name}.basicauth.users`]: users,
  }),
  "a policy": () => ({ "weft.allow.from": "auth:80" }),
};

/** Counts the values that any table hands out until the result is called. All objects and readings are in tables. */
function countReads(t: TestContext): () => number {
  const table = IndexedTable.prototype;
  const single = t.mock.method(table, "get");
  const several = [t.mock.method(table, "find"), t.mock.method(objects, "list")];
  const whole = [t.mock.method(table, "values"), t.mock.method(table, "entries")];
  return () => {
    const sizes = [
      ...several.flatMap(({ mock }) => mock.calls.map(({ result }) => result?.length ?? 0)),
      ...whole.flatMap(({ mock }) => mock.calls.map((call) => (call.this as IndexedTable<unknown>).size)),
    ];
    const count = sizes.reduce((sum, size) => sum + size, single.mock.callCount());
    t.mock.reset();
    return count;
  };
}

/** The reads for the life of one service and secret, with their events and the messages to a proxy. */
async function readsAmong(count: number, labelsOf: (name: string, host: string) => Labels, t: TestContext) {
  await openSwarm();
  const specOf = (name: string, host = name) => specWith(`prod_${name}`, labelsOf(name, `${host}.example`));
  await services.createService(specWith("prod_auth", {}));
  for (let number = 0; number < count; number++) await services.createService(specOf(`site${number}`));

  const publisher = new RoutePublisher();
  const { task } = proxyService({ ...defaultSettings, readsTraefik: true });
  const proxies = [create(TaskSchema, { spec: task ?? assert.fail() })];
  publisher.changes(objects, proxies, []);
  using _following = objects.changes.listen((batch) => {
    for (const change of batch) swarmChangeOf(change, { view: objects, batch }, features);
    publisher.changes(
      objects,
      proxies,
      batch.flatMap((change) => touchedBy(change) ?? []),
    );
  });

  const stop = countReads(t);
  const created = await services.createService(specOf("subject"));
  const options = { rollback: "", registryAuthFrom: "spec" } as const;
  await services.updateService("prod_subject", versionOf(created), specOf("subject", "renamed"), options);
  await services.createSecret(create(SecretSpecSchema, { annotations: { name: "subject" }, data: Buffer.from("x") }));
  await services.removeService("prod_subject");
  await services.removeSecret("subject");
  assert.deepEqual(objects.find(byName.service, "prod_subject"), []);
  return stop();
}

for (const [kind, labelsOf] of Object.entries(kinds)) {
  test(`a change of a service with ${kind} reads as much among 100 as among 10`, async (t) => {
    assert.equal(await readsAmong(100, labelsOf, t), await readsAmong(10, labelsOf, t));
  });
}

test("a mistyped name among many services is compared with few, and gets the right suggestion", async (t) => {
  await openSwarm();
  for (let number = 0; number < 200; number++) await services.createService(specWith(`prod_site${number}`, {}));
  await services.createService(specWith("prod_database", {}));

  const names = serviceNamesIn(objects);
  const resembling = t.mock.method(names, "resembling");
  const find = mistakeFinder([names], () => false);
  const mistakesOf = (list: string) => find({ name: "prod_web", stack: "prod" }, { "weft.allow.to": list });
  assert.deepEqual(mistakesOf("site7,prod_database,stack:prod"), []);
  assert.match(mistakesOf("datbase")[0]?.text ?? "", /did you mean database\?/);
  assert.match(mistakesOf("stie177")[0]?.text ?? "", /did you mean site177\?/);
  assert.ok(resembling.mock.calls.every(({ result = [] }) => result.length <= 30));
});
