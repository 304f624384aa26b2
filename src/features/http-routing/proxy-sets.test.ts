import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { NetworkSchema, type Service, ServiceSchema, TaskSchema } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { viewOf } from "../../swarm/shared/mod.ts";
import { defaultSettings } from "./haproxy/settings.ts";
import type { RoutedService } from "./model.ts";
import { decodeService } from "./node-messages.ts";
import { networksOf } from "./peers.ts";
import { proxyService } from "./proxy-service.ts";
import { withRules } from "./proxy-sets.ts";
import { RoutePublisher, touchedBy } from "./route-publisher.ts";
import type { TraefikSettings } from "./traefik-settings/model.ts";

const provider = { name: "swarm", isExposedByDefault: true, constraints: "", network: "", defaultRule: "" } as const;
const secure = { port: 443, isDefault: true, middlewares: [], tlsOptions: "default" };

/** A manager and what it has sent to a node with a proxy. */
function setUp() {
  const services = new Map<string, Service>();
  const sent = new Map<string, RoutedService>();
  const networkOf = (id: string) => create(NetworkSchema, { id, spec: { annotations: { name: id } } });
  const swarm = () =>
    viewOf([
      ...[...services.values()].flatMap(networksOf).map((id) => ({ kind: "network", object: networkOf(id) }) as const),
      ...services.values().map((object) => ({ kind: "service", object }) as const),
    ]);
  const spec = proxyService({ ...defaultSettings, readsTraefik: true, followsTraefik: true });
  const tasks = [create(TaskSchema, spec.task && { spec: spec.task })];
  const publisher = new RoutePublisher();
  const set = (id: string, after: Service | undefined) => {
    const touched = touchedBy({ kind: "service", id, before: services.get(id), after });
    if (after === undefined) services.delete(id);
    else services.set(id, after);
    for (const change of publisher.changes(swarm(), tasks, touched === undefined ? [] : [touched])) {
      if (change.data === undefined) sent.delete(change.id);
      else sent.set(change.id, decodeService(change.data));
    }
  };
  const follow = (more: Partial<TraefikSettings>) =>
    set(
      "proxies",
      create(ServiceSchema, { spec: withRules(spec, { traefik: { provider, definitions: {}, ...more } }) }),
    );
  const put = (id: string, networks: readonly string[], labels: object) => {
    const task = { networks: networks.map((target) => ({ target })) };
    set(
      id,
      create(ServiceSchema, {
        id,
        spec: { annotations: { name: id, labels: { "weft.port.http": "80", ...labels } }, task },
      }),
    );
  };
  follow({});
  return { set, follow, put, entriesOf: (id: string) => sent.get(id)?.entries ?? [] };
}

const docker = { "com.docker.lb.hosts": "a.example" };
const traefik = { "traefik.http.routers.a.rule": "Host(`a.example`)" };

test("a service on several networks is reached on the one with the most routed services, else on the first by name", () => {
  const { set, put, entriesOf } = setUp();
  put("shop", ["front", "back"], docker);
  put("database", ["front"], {});
  assert.equal(entriesOf("shop")[0]?.network, "back");
  put("blog", ["front"], traefik);
  assert.equal(entriesOf("shop")[0]?.network, "front");
  set("blog", undefined);
  assert.equal(entriesOf("shop")[0]?.network, "back");
  put("shop", ["front", "back"], { ...docker, "com.docker.lb.network": "other" });
  assert.deepEqual(entriesOf("shop"), []);
});

test("for Traefik's labels the label comes first, then its default network, then its other networks", () => {
  const { follow, put, entriesOf } = setUp();
  const service = { name: "traefik", networks: ["b", "c", "d"], middlewares: {} };
  follow({ provider: { ...provider, network: "d" }, service });
  const chosen = (networks: string, label?: string) => {
    put("shop", [...networks], { ...traefik, ...(label && { "traefik.docker.network": label }) });
    return entriesOf("shop")[0]?.network;
  };
  const results = [
    chosen("abcd", "c"),
    chosen("abcd"),
    chosen("abc"),
    chosen("abc", "x"),
    chosen("abc", "a"),
    chosen("a"),
  ];
  assert.deepEqual(results, ["c", "d", "b", "b", undefined, undefined]);
});

test("routes follow a change of the settings, and close when the proxies' service is removed before its tasks", () => {
  const { set, follow, put, entriesOf } = setUp();
  put("shop", ["front"], traefik);
  follow({ provider: { ...provider, constraints: "Label(`zone`, `public`)" } });
  assert.deepEqual(entriesOf("shop"), []);
  follow({ entryPoints: { secure } });
  assert.equal(entriesOf("shop")[0]?.needsTls, true);
  follow({ entryPoints: { secure }, tlsDemands: { default: "certificate" } });
  assert.deepEqual(entriesOf("shop"), []);
  follow({});
  assert.equal(entriesOf("shop").length, 1);
  set("proxies", undefined);
  assert.deepEqual(entriesOf("shop"), []);
});

test("an entry point's middleware closes routes while no service that Traefik reads defines it", () => {
  const { follow, put, entriesOf } = setUp();
  const middleware = { "traefik.http.middlewares.up.redirectscheme.scheme": "https" };
  const settings = {
    provider: { ...provider, constraints: "!Label(`zone`, `inner`)" },
    entryPoints: { secure: { ...secure, middlewares: ["up"] } },
  };
  follow(settings);
  put("shop", ["front"], traefik);
  assert.equal(entriesOf("shop").length, 0);
  put("other", [], middleware);
  assert.equal(entriesOf("shop").length, 1);
  put("other", [], { ...middleware, zone: "inner" });
  assert.equal(entriesOf("shop").length, 0);
  follow({ ...settings, service: { name: "traefik", networks: [], middlewares: middleware } });
  assert.equal(entriesOf("shop").length, 1);
});

test("a router that two services define differently is closed for both, as in Traefik", () => {
  const { set, put, entriesOf } = setUp();
  const counts = () => [entriesOf("shop").length, entriesOf("copy").length];
  put("shop", ["front"], traefik);
  put("copy", ["front"], traefik);
  assert.deepEqual(counts(), [1, 1]);
  put("copy", ["front"], { "traefik.http.routers.a.rule": "Host(`b.example`)" });
  assert.deepEqual(counts(), [0, 0]);
  set("copy", undefined);
  assert.deepEqual(counts(), [1, 0]);
});

test("no label can define a middleware of Traefik's files", () => {
  const { put, entriesOf } = setUp();
  const forged = { "traefik.http.middlewares.auth@file.redirectscheme.scheme": "https" };
  put("shop", ["front"], { ...traefik, ...forged, "traefik.http.routers.a.middlewares": "auth@file" });
  assert.deepEqual(entriesOf("shop"), []);
});
