import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { stackLabel } from "../../../lib/base/labels/stack.ts";
import { ServiceSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { serviceMeant } from "./service-names.ts";

function service(stack: string, name: string, network: string) {
  const annotations = { name: `${stack}_${name}`, labels: { [stackLabel]: stack } };
  return create(ServiceSchema, { spec: { annotations, task: { networks: [{ target: network, aliases: [name] }] } } });
}

test("a name means the service of the caller's stack, or one on its networks", () => {
  const services = [
    service("blog", "db", "shared"),
    service("blog", "cache", "private"),
    service("shop", "db", "back"),
    service("shop", "web", "shared"),
  ];
  const cases = [
    ["shop_web", "db", "shop_db"],
    ["shop_web", "DB", "shop_db"],
    ["shop_web", "blog_cache", "blog_cache"],
    ["shop_web", "cache", undefined],
    ["shop_web", "reddis", undefined],
    [undefined, "db", "blog_db"],
  ] as const;
  for (const [caller, name, expected] of cases) {
    assert.equal(serviceMeant(name, { service: caller, networkIds: ["shared"] }, services), expected, name);
  }
});
