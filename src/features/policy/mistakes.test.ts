import assert from "node:assert/strict";
import { test } from "node:test";
import { containerWorkload, serviceWorkload } from "../../core/network/mod.ts";
import { namesAmong } from "./known-names.ts";
import { mistakeFinder } from "./mistakes.ts";

const service = (stack: string, name: string) =>
  serviceWorkload(name, `${stack}_${name}`, { "com.docker.stack.namespace": stack, tier: "back" });
const find = mistakeFinder(
  [
    namesAmong([
      service("shop", "api"),
      { ...service("shop", "db"), aliases: ["db", "postgres", "db.internal"] },
      { ...service("blog", "feed"), aliases: ["feed"] },
      containerWorkload("", "peer.alice", {}),
    ]),
  ],
  (key) => key === "container remote",
);
const mistakesIn = (list: string) => find({ name: "shop_web", stack: "shop" }, { "weft.allow.to": list });

test("an entry that names nothing gets the nearest name", () => {
  const meant = {
    "apii:5432": "api:5432",
    "peer:alcie": "peer:alice",
    alice: "peer:alice",
    "Internet:443": "internet:443",
    ANY: "any",
    "postgres:5432": "db:5432",
    "db.internal": "db",
    "tasks.db:5432": "db:5432",
    feed: "blog_feed",
    "container:api": "api",
    "stack:blgo": "stack:blog",
    shop_apii: "api",
    "shop_web:80": undefined,
    "peer:bob": undefined,
    "label:tier=front": undefined,
  };
  for (const [typed, expected] of Object.entries(meant)) {
    assert.deepEqual(
      mistakesIn(typed).map(({ text }) => /did you mean (.*)\?/.exec(text)?.[1]),
      [expected],
      typed,
    );
  }
});

test("entries that name something get no warning", () => {
  const list = "api, db:5432, shop_api, blog_feed, stack:blog, label:tier=back, peer:alice, remote, example.com, host";
  assert.deepEqual(mistakesIn(list), []);
});
