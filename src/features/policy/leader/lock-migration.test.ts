import assert from "node:assert/strict";
import { beforeEach, test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { systemClock } from "../../../lib/base/clock.ts";
import { migrateLabels } from "../../../lib/base/labels/migration.ts";
import { silentLog } from "../../../lib/base/log.ts";
import { ServiceSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { AnnotationsSchema } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { objects } from "../../../swarm/manager/control/testing-services.ts";
import { writeResource } from "../../../swarm/shared/mod.ts";
import { routingIn } from "../../http-routing/mod.ts";
import { readAllAccess } from "../../http-routing/protection/testing.ts";
import { removeSpentLocks } from "./lock-migration.ts";
import { admin, change, features, openSwarm, password, site, siteAndAdmin, stored, visit } from "./testing-routes.ts";

beforeEach(openSwarm);

const migrate = () => objects.migrate(features.flatMap(({ migrations = [] }) => migrations));

/** As 0.8.0 has stored it after the removal of two services. */
const lock = {
  removed: [
    { name: "prod_db", closed: ["from"] },
    { name: "prod_admin", closed: [], routers: [{ router: "", guards: ["password"] }] },
  ],
  history: [
    {
      entry: { hosts: ["a.example"], path: "/admin", network: "prod", port: 80, options: {} },
      isServed: true,
      isProtected: true,
      guards: ["password"],
      service: "prod_admin",
      cluster: "",
      signIns: [],
    },
  ],
};

const writeLocks = () =>
  objects.write((draft) => {
    writeResource(draft, { kind: "policy-lock", name: "prod", json: JSON.stringify(lock) });
    writeResource(draft, { kind: "policy-lock", name: "test", json: "{}" });
  });

test("what a lock has kept closed stays closed", async () => {
  await change("prod_web", site);
  await writeLocks();
  await migrate();
  assert.deepEqual(siteAndAdmin(), ["prod_web", ""]);
  await assert.rejects(change("prod_db", {}), /weft.allow.from=any/);
  await assert.rejects(change("prod_admin", admin), /weft.http.users=off/);
  await change("prod_admin", { ...admin, ...password });
  assert.deepEqual(siteAndAdmin(), ["prod_web", "prod_admin"]);
});

test("the locks go when they are migrated", async () => {
  const kinds = () => objects.list("resource").map(({ spec }) => spec?.kind);
  await writeLocks();
  await migrate();
  const nodes = { to: () => assert.fail() };
  const { signal } = new AbortController();
  const term = { objects, features, nodes, signal, failures: new Map(), clock: systemClock, log: silentLog };
  assert.ok(kinds().includes("policy-lock"));

  const { promise, resolve } = Promise.withResolvers<void>();
  using _changes = objects.changes.listen((changes) => {
    if (changes.some(({ kind }) => kind === "resource")) resolve();
  });
  using _loop = removeSpentLocks(term);
  await promise;
  assert.deepEqual(kinds(), ["former-labels", "former-routes"]);
});

test("two stacks that shared a host name go on sharing it, and can be updated", async () => {
  await change("prod_web", site);
  await change("test_web", {});
  const { spec = assert.fail(), ...copy } = stored("test_web") ?? assert.fail();
  const annotations = create(AnnotationsSchema, { name: "test_web", labels: { ...spec.annotations?.labels, ...site } });
  await objects.write((draft) =>
    draft.put("service", create(ServiceSchema, { ...copy, spec: { ...spec, annotations } })),
  );
  await migrate();
  for (const name of ["prod_web", "test_web"]) await change(name, { ...site, "weft.http.hold": "9s" });
  assert.deepEqual(
    visit()[0]?.reached.toSorted((a, b) => a.localeCompare(b)),
    ["prod_web", "test_web"],
  );
});

test("only a password from before the upgrade is asked for in plain HTTP", async () => {
  await change("prod_web", { ...site, ...password });
  await migrate();
  await change("prod_web", { ...site, ...password, version: "2" });
  await change("prod_admin", { ...admin, ...password });
  const all = readAllAccess(objects.list("service"), routingIn(objects).networkOf);
  const hides = (name: string) => all.get(name)?.routes[0]?.entry.options.hidesPassword;
  assert.deepEqual([hides("prod_web"), hides("prod_admin")], [undefined, true]);
});

test("a stored weft.http.users=off had closed its route, and does not open it", async () => {
  await change("prod_web", migrateLabels({ ...site, "weft.http.users": "off" }, "service"));
  assert.deepEqual(visit()[0]?.reached, []);
});
