import assert from "node:assert/strict";
import { beforeEach, test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { stackLabel } from "../../../lib/base/labels/stack.ts";
import { NetworkSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { Mount_Type } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { objects, services, specOf, versionOf } from "../../../swarm/manager/control/testing-services.ts";
import { protectNetwork } from "./network-protection.ts";
import { protectingCases } from "./testing-protections.ts";
import { type Labels, openSwarm, stored } from "./testing-routes.ts";

beforeEach(openSwarm);

interface Shape {
  readonly name?: string;
  readonly image?: string;
  readonly volume?: string;
  readonly published?: number;
}

function file(labels: Labels, { name = "prod_web", image = "web:1", volume = "data", published = 8080 }: Shape = {}) {
  return specOf(name, {
    container: { image, mounts: [{ type: Mount_Type.VOLUME, source: volume, target: "/data" }] },
    task: { networks: [{ target: "prod" }] },
    spec: {
      annotations: { name, labels: { [stackLabel]: name.split("_")[0] ?? "", ...labels } },
      endpoint: { ports: [{ targetPort: 80, publishedPort: published }] },
    },
  });
}

function update(spec: ReturnType<typeof file>, rollback: "" | "previous" = "") {
  const version = versionOf(stored("prod_web") ?? assert.fail());
  return services.updateService("prod_web", version, spec, { rollback, registryAuthFrom: "spec" });
}

const labelsNow = () => stored("prod_web")?.spec?.annotations?.labels;
const labelsOf = (labels: Labels) => file(labels).annotations?.labels;

for (const { what, open, closed, lifting } of protectingCases) {
  const [name = "", value = ""] = lifting.split("=");
  const lifted = { ...open, [name]: value };
  const refusal = (error: Error) => {
    assert.ok(error.message.includes(`or set ${lifting} `), error.message);
    return true;
  };

  test(`${what}: an update that lacks it is refused, and ${lifting} lifts it`, async () => {
    await services.createService(file(open));
    await update(file(closed));
    await assert.rejects(update(file(open)), refusal);
    assert.deepEqual(labelsNow(), labelsOf(closed));
    await update(file(lifted));
    assert.deepEqual(labelsNow(), labelsOf(lifted));
    await update(file(open));
  });

  test(`${what}: a rollback keeps it`, async () => {
    await services.createService(file(open));
    await update(file(closed, { image: "web:2" }));
    const { spec } = await update(file({}), "previous");
    assert.partialDeepStrictEqual(spec?.task?.runtime.value, { image: "web:1" });
    await assert.rejects(update(file(open)), refusal);
  });

  for (const next of ["prod_web", "prod_renamed"]) {
    test(`${what}: after a removal, ${next} lacks it only with ${lifting}`, async () => {
      await services.createService(file(closed));
      await services.removeService("prod_web");
      await assert.rejects(services.createService(file(open, { name: next })), refusal);
      await services.createService(file(closed, { name: next }));
      await services.removeService(next);
      await services.createService(file(lifted, { name: next }));
      await services.removeService(next);
      await services.createService(file(open, { name: next }));
    });
  }
}

test("each port of weft.publish-on keeps its limit, also under another number", async () => {
  await services.createService(file({ "weft.publish-on": "127.0.0.1:8080" }));
  await assert.rejects(update(file({}, { published: 8081 })), /open port 8081 at every address/);
  await update(file({ "weft.publish-on": "127.0.0.1,any:8080" }));
  await update(file({}));
});

test("a stack whose open service shares a protected one's volume returns in any order", async () => {
  const specs = [file({ "weft.allow.from": "none" }), file({}, { name: "prod_backup", published: 8081 })];
  for (const order of [specs, specs.toReversed(), specs, specs]) {
    for (const spec of order) await services.createService(spec);
    for (const spec of order) await services.removeService(spec.annotations?.name ?? "");
  }
  await services.createService(file({}, { name: "prod_new", volume: "other", published: 9000 }));
  await services.createService(file({}, { name: "test_web" }));
});

test("nothing is stored about stacks without protection, and little about removed ones", async () => {
  await services.createService(file({}));
  await services.removeService("prod_web");
  assert.deepEqual(objects.list("resource"), []);

  const closed = protectingCases.find(({ what }) => what === "a password")?.closed;
  for (let number = 0; number < 110; number++) {
    const labels = { ...closed, "com.docker.lb.hosts": `${number}.example`, "weft.allow.to": "none" };
    await services.createService(file(labels, { name: `preview${number}_web` }));
    await services.removeService(`preview${number}_web`);
  }
  assert.equal(objects.list("resource").length, 200);
  await assert.rejects(services.createService(file({}, { name: "preview109_web" })), /weft.allow.to=any/);
});

test("a stack's network returns only with a label that says who may connect", async () => {
  const network = (labels: Labels) =>
    create(NetworkSchema, { spec: { annotations: { name: "prod_net", labels: { [stackLabel]: "prod", ...labels } } } });
  const creation = (labels: Labels) =>
    objects.write((draft) => protectNetwork(draft, { before: undefined, after: network(labels) }));
  await objects.write((draft) =>
    protectNetwork(draft, { before: network({ "weft.allow.from": "none" }), after: undefined }),
  );
  await assert.rejects(creation({}), /network prod_net was protected .* or set weft.allow.from=any /);
  await creation({ "weft.allow.from": "any" });
  await creation({});
});
