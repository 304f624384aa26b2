import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import {
  NetworkSchema,
  type Secret,
  SecretSchema,
  type Service,
  ServiceSchema,
  TaskSchema,
} from "../../lib/wire/gen/swarm_objects_pb.ts";
import { viewOf } from "../../swarm/shared/mod.ts";
import { defaultSettings } from "./haproxy/settings.ts";
import { proxyService } from "./proxy-service.ts";
import { withRules } from "./proxy-sets.ts";
import { type RouteChange, RoutePublisher, type Touched, touchedBy } from "./route-publisher.ts";
import { defaultTraefik } from "./traefik-settings/model.ts";

const prefix = "com.docker.lb.";

function setUp() {
  const services = new Map<string, Service>();
  const secrets = new Map<string, Secret>();
  const network = create(NetworkSchema, { id: "net", spec: { annotations: { name: "n" } } });
  const swarm = () =>
    viewOf([
      { kind: "network", object: network },
      ...services.values().map((object) => ({ kind: "service", object }) as const),
      ...secrets.values().map((object) => ({ kind: "secret", object }) as const),
    ]);
  const touched: Touched[] = [];
  const set = withRules(proxyService({ ...defaultSettings, readsTraefik: true }), { traefik: defaultTraefik });
  services.set("proxies", create(ServiceSchema, { id: "proxies", spec: set }));
  const { task: spec } = set;
  const proxies = spec === undefined ? [] : [create(TaskSchema, { id: "p", spec })];
  const reported = new RoutePublisher();
  const report = () => reported.changes(swarm(), proxies, touched.splice(0)).map(shown);
  const setSecret = (id: string, secret: Secret | undefined) => {
    const before = secrets.get(id);
    if (secret === undefined) secrets.delete(id);
    else secrets.set(id, secret);
    touched.push(touchedBy({ kind: "secret", id, before, after: secret }) ?? assert.fail());
  };
  const setService = (id: string, after: Service | undefined) => {
    const before = services.get(id);
    if (after === undefined) services.delete(id);
    else services.set(id, after);
    const change = touchedBy({ kind: "service", id, before, after });
    if (change !== undefined) touched.push(change);
  };
  const putSecret = (id: string, name: string, labels: Readonly<Record<string, string>> = {}) => {
    setSecret(id, create(SecretSchema, { id, spec: { annotations: { name, labels }, data: Buffer.from(`${name} `) } }));
  };
  const putService = (id: string, labels: Readonly<Record<string, string>>) => {
    const all = Object.fromEntries(
      Object.entries(labels).map(([label, value]) => [
        /^(com|traefik)\./.test(label) ? label : `${prefix}${label}`,
        value,
      ]),
    );
    const attached = ["cert", "key"].map((secretId) => ({ secretId }));
    const runtime = { case: "container", value: { secrets: attached } } as const;
    const task = { runtime, networks: [{ target: "net" }] };
    setService(id, create(ServiceSchema, { id, spec: { annotations: { labels: all }, task } }));
  };
  return { report, putSecret, putService, setSecret, setService };
}

function shown({ kind, id, data }: RouteChange): string {
  const text = kind === "certificate" && data !== undefined ? ` ${Buffer.from(data).toString()}` : "";
  return `${data === undefined ? "-" : "+"}${kind} ${id}${text.replace(/\s+/g, " ").trimEnd()}`;
}

test("a certificate is sent while somebody wants it, and a service again when its secrets change", () => {
  const { report, putSecret, putService, setSecret } = setUp();
  assert.deepEqual(report(), []);
  putSecret("open", "open", { "weft.http.cert": "" });
  putSecret("cert", "a.crt");
  assert.deepEqual(report(), ["+certificate open open"]);
  putService("s", { hosts: "a.example", port: "80", ssl_cert: "a.crt", ssl_key: "a.key" });
  assert.deepEqual(report(), [], "there is no such key yet");
  putSecret("key", "a.key");
  assert.deepEqual(report(), ["+certificate cert-key a.crt a.key", "+service s"]);
  putService("s", { hosts: "a.example", port: "80", ssl_cert: "open" });
  assert.deepEqual(report(), ["-certificate cert-key", "+service s"]);
  setSecret("open", undefined);
  assert.deepEqual(report(), ["-certificate open", "-service s"]);
});

test("a service that only leads elsewhere is sent too", () => {
  const { report, putService } = setUp();
  report();
  putService("s", { "com.docker.ucp.mesh.http": "external_route=http://a.example,redirect=http://b.example" });
  assert.deepEqual(report(), ["+service s"]);
});

test("a service is sent again when another one changes what both name", () => {
  const { report, putService, setService } = setUp();
  report();
  const router = "traefik.http.routers.web";
  const port = "traefik.http.services.shop.loadbalancer.server.port";
  const middleware = "traefik.http.middlewares.to-https.redirectscheme.scheme";
  putService("web", {
    [`${router}.rule`]: "Host(`a.example`)",
    [`${router}.middlewares`]: "to-https",
    [port]: "80",
  });
  assert.deepEqual(report(), ["+service web"], "its route is closed");
  putService("proxy", { [middleware]: "https" });
  assert.deepEqual(report(), ["+service web"]);
  putService("other", {
    "traefik.http.routers.other.rule": "Host(`b.example`)",
    [port.replace("shop", "b")]: "80",
  });
  assert.deepEqual(report(), ["+service other"]);
  putService("caller", { [`${router}2.rule`]: "Host(`c.example`)", [`${router}2.service`]: "shop" });
  assert.deepEqual(report(), ["+service web"]);
  setService("caller", undefined);
  assert.deepEqual(report(), ["+service web"]);
  setService("proxy", undefined);
  assert.deepEqual(report(), ["+service web"], "its route is closed again");
});
