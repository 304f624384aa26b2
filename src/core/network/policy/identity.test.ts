import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { closedLabels } from "../labels/policy.ts";
import { parseRule } from "../labels/policy-rules.ts";
import type { Identity, Workload } from "../model/owner.ts";
import { serviceWorkloadSchema } from "../model/owner.ts";
import {
  announcedOwner,
  confirmedByName,
  containerWorkload,
  identityKeys,
  labelDigests,
  networkPolicyLabels,
  peerFor,
  peerKeys,
  serviceWorkload,
} from "./identity.ts";
import { audit, db, from } from "./testing.ts";

const inShop = { "com.docker.stack.namespace": "shop" };
const project = { "com.docker.compose.project": "shop" };
const service = { "com.docker.compose.service": "web" };
const compose = { ...project, ...service };

describe("an identity", () => {
  const keysOf = ({ identity }: Workload) => identityKeys({ ...identity, labels: [] });

  it("is a stack's own service only if its name or compose says so", () => {
    const own = ["service shop_web", "stack shop", "local shop web"];
    assert.deepEqual(keysOf(serviceWorkload("1", "shop_web", inShop)), own);
    assert.deepEqual(keysOf(containerWorkload("1", "c", compose)), ["container c", ...own]);
    assert.deepEqual(keysOf(serviceWorkload("1", "blog_web", inShop)), ["service blog_web", "stack shop"]);
    assert.deepEqual(keysOf(containerWorkload("1", "c", project)), ["container c", "stack shop"]);
    assert.deepEqual(keysOf(containerWorkload("1", "c", service)), ["container c"]);
  });

  it("is stored whole, without undefined fields", () => {
    const meshPorts = [{ name: "", protocol: "udp", targetPort: 53, publishedPort: 5353 }];
    for (const workload of [db(from("api")), containerWorkload("1", "c", {})]) {
      const stored = { ...workload, networks: db({}, audit).networks, meshPorts };
      assert.deepEqual(serviceWorkloadSchema.parse(stored), stored);
    }
  });

  it("does not depend on the order of labels", () => {
    assert.deepEqual(labelDigests({ a: "1", b: "2" }), labelDigests({ b: "2", a: "1" }));
  });

  it("has compose's labels of unknown origin only if the container's name agrees", () => {
    for (const name of ["shop-web-1", "shop_web_12"])
      assert.deepEqual(confirmedByName(name, { ...compose, tier: "db" }), compose);
    for (const name of ["shop-db-1", "shop-web_1", "1shop-web-"]) assert.deepEqual(confirmedByName(name, compose), {});
    assert.deepEqual(confirmedByName("shop--1", project), {});
    assert.deepEqual(confirmedByName("-web-1", service), {});
  });
});

describe("a peer of a rule", () => {
  it("is no container if it says service, and nobody if it is an address", () => {
    const keysOf = (text: string) => peerKeys(parseRule(text).peer, undefined, () => true);
    assert.deepEqual(["web", "service:web", "10.0.0.1"].map(keysOf), [
      ["service web", "container web"],
      ["service web"],
      [],
    ]);
  });

  it("needs a prefix for a service whose name is a keyword", () => {
    assert.deepEqual(peerFor({}, serviceWorkload("1", "any", {}).identity), { kind: "service", name: "any" });
  });
});

describe("announcedOwner()", () => {
  const plain = containerWorkload("1", "c", {});

  it("tells other nodes whether rules are in force", () => {
    const task = { kind: "service", id: "1", hasRules: false } as const;
    assert.deepEqual(announcedOwner(task, {}, from("api")), { ...task, hasRules: true });
    const container = { kind: "container", ...plain } as const;
    assert.deepEqual(announcedOwner(container, from("api"), {}), { ...container, labels: closedLabels });
    assert.deepEqual(announcedOwner(container, from("api"), audit), container);
  });

  it("limits the record, and leaves a long stack or service out instead of cutting it to another's name", () => {
    const ownerWith = (fields: Partial<Identity>) =>
      ({ kind: "container", labels: {}, identity: { ...plain.identity, ...fields } }) as const;
    const check = (given: Partial<Identity>, sent: Partial<Identity>) =>
      assert.deepEqual(announcedOwner(ownerWith(given), {}, {}), ownerWith(sent));
    const [fitting, long] = ["s".repeat(128), "s".repeat(129)];
    check({ stack: fitting, service: fitting }, { stack: fitting, service: fitting });
    check({ stack: fitting, service: long }, { stack: fitting });
    check({ stack: long, service: fitting }, {});
    check({ name: "n".repeat(300) }, { name: "n".repeat(256) });
    check({ labels: Array(2000).fill("x") }, { labels: Array(1024).fill("x") });
  });
});

it("networkPolicyLabels() keeps the stack only beside rules", () => {
  assert.deepEqual(networkPolicyLabels({ ...project, ...from("api"), team: "a" }), { ...inShop, ...from("api") });
  assert.deepEqual(networkPolicyLabels(from("api")), from("api"));
  assert.deepEqual(networkPolicyLabels(project), {});
});
