import assert from "node:assert/strict";
import { test } from "node:test";
import { create as message } from "@bufbuild/protobuf";
import { httpRoutingFeature } from "../../features/http-routing/api/feature.ts";
import { defaultSettings, proxyService, servedRoutersMigration } from "../../features/http-routing/mod.ts";
import { parseJsonObject } from "../../lib/base/json.ts";
import { type Service, ServiceSchema } from "../../lib/wire/gen/swarm_objects_pb.ts";
import type { View } from "../../swarm/shared/mod.ts";
import type { HttpPreview, HttpStatus } from "./contract/mod.ts";
import { type ApiFixture, openFixture } from "./fixture.ts";

const features = [httpRoutingFeature];

const flags = [
  "--providers.swarm.exposedByDefault=false",
  "--providers.swarm.network=front",
  "--providers.swarm.constraints=!Label(`zone`, `inner`)",
  "--entrypoints.web.address=:8000",
  "--entrypoints.office.address=:8001",
];
const trial = { readsTraefik: true, httpPort: 8081, httpsPort: 8444 };

async function post(api: ApiFixture, path: string, body: object) {
  const response = await api.request("POST", path, body);
  assert.ok(response.status < 300, response.text);
  return response;
}

async function create(
  api: ApiFixture,
  Name: string,
  spec: { labels?: object; container?: object; ports?: object[]; on?: string[] },
) {
  const { labels: Labels, container, ports: Ports, on = ["front"] } = spec;
  const Networks = on.map((Target) => ({ Target }));
  const TaskTemplate = { ContainerSpec: { Image: "toolbox", ...container }, Networks };
  await post(api, "/services/create", { Name, Labels, TaskTemplate, EndpointSpec: { Ports } });
}

function router(name: string, more: object = {}) {
  return {
    "traefik.enable": "true",
    [`traefik.http.routers.${name}.rule`]: `Host(\`${name}.example\`)`,
    [`traefik.http.services.${name}.loadbalancer.server.port`]: "80",
    ...more,
  };
}

/** A swarm in which Traefik serves only `shop` and `two` on its public port. */
async function swarmWith(container: object = { Args: flags }): Promise<ApiFixture> {
  const api = await openFixture({ features });
  await post(api, "/swarm/init", { ListenAddr: "0.0.0.0:2377" });
  for (const Name of ["front", "back"]) await post(api, "/networks/create", { Name, Driver: "overlay" });
  // The fake gives all new networks one id.
  const { networks } = api.modules.networks;
  networks.splice(0, networks.length, ...networks.map((one) => ({ ...one, id: one.spec.name })));
  const ports = [{ TargetPort: 8000, PublishedPort: 80 }];
  await create(api, "traefik", { container: { Image: "traefik:v3", ...container }, ports });
  await create(api, "shop", { labels: router("shop") });
  await create(api, "two", { labels: router("two"), on: ["back", "front"] });
  await create(api, "inner", { labels: router("inner", { zone: "inner" }) });
  await create(api, "unlisted", { labels: router("unlisted", { "traefik.enable": undefined }) });
  await create(api, "apart", { labels: router("apart"), on: ["back"] });
  return api;
}

async function status(api: ApiFixture): Promise<HttpStatus> {
  return (await api.request("GET", "/weft/http")).json<HttpStatus>();
}

async function served(api: ApiFixture): Promise<readonly string[]> {
  return (await status(api)).routes.flatMap(({ service, fault }) => (fault === "no running task" ? service : []));
}

async function enable(api: ApiFixture, body: object): Promise<HttpPreview> {
  return (await post(api, "/weft/http/enable", body)).json<HttpPreview>();
}

function effectsOf({ routes }: Pick<HttpPreview, "routes">): readonly string[] {
  return routes.map(({ service, effect }) => `${service} ${effect}`);
}

test("the preview says of each route whether it is served and why not, and changes nothing", async () => {
  await using api = await swarmWith();
  const preview = (await post(api, "/weft/http/preview", { readsTraefik: true })).json<HttpPreview>();
  assert.deepEqual(
    preview.routes.map(({ service, effect, reason }) => [service, effect, reason]),
    [
      ["apart", "stays closed", "Traefik does not reach it on back: it has the networks front"],
      ["inner", "stays closed", "Traefik's constraints leave it out: !Label(`zone`, `inner`)"],
      ["shop", "opens", ""],
      ["two", "opens", ""],
      ["unlisted", "stays closed", "Traefik exposes only services with the label traefik.enable=true"],
    ],
  );
  assert.match(preview.notes.join("\n"), /^Read Traefik's settings from service traefik\.\ntraefik has these ports/);
  assert.equal((await status(api)).isEnabled, false);
});

test("Traefik's settings stay when it is removed, whatever is done to the proxies", async () => {
  await using api = await swarmWith();
  await enable(api, trial);
  await api.request("DELETE", "/services/traefik");
  await create(api, "later", { container: { Image: "traefik", Args: ["--providers.swarm"] } });
  for (const body of [{ httpPort: 80 }, { readsTraefik: true }, { authority: { email: "ops@a.test" } }]) {
    await enable(api, body);
    assert.deepEqual(await served(api), ["shop", "two"]);
  }
  await post(api, "/weft/http/disable", {});
  await enable(api, {});
  assert.deepEqual(await served(api), []);
  await enable(api, { readsTraefik: true });
  assert.deepEqual(await served(api), ["shop", "two"]);
  assert.deepEqual(await api.modules.swarm.services.configs(), []);
  await enable(api, { traefikService: "" });
  assert.deepEqual(await served(api), ["apart", "inner", "shop", "two", "unlisted"]);
});

test("without the stored settings, and for a manager of release 0.2.0, Traefik's routes are closed", async () => {
  await using api = await swarmWith();
  await enable(api, trial);
  type Proxies = {
    Labels: Record<string, string>;
    TaskTemplate: { ContainerSpec: { Labels: Record<string, string> } };
  };
  const { Spec, Version } = (await api.request("GET", "/services/weft-http")).json<{
    Spec: Proxies;
    Version: { Index: number };
  }>();
  assert.equal(parseJsonObject(Spec.TaskTemplate.ContainerSpec.Labels["weft.http.proxy"] ?? "")["readsTraefik"], false);
  await post(api, `/services/weft-http/update?version=${Version.Index}`, { ...Spec, Labels: {} });
  assert.deepEqual(await served(api), []);
  await enable(api, { readsTraefik: true });
  assert.deepEqual(await served(api), ["shop", "two"]);
});

/** Proxies that 0.2.0 has set up, after their migration. */
async function createMigratedSet(api: ApiFixture): Promise<void> {
  const { services } = api.modules.swarm;
  const stored = message(ServiceSchema, { spec: proxyService({ ...defaultSettings, ...trial }) });
  const all = [stored, ...(await services.services())];
  const [migrated = assert.fail()] = servedRoutersMigration.plan({ list: () => all } as unknown as View);
  await services.createService((migrated.object as Service).spec ?? assert.fail());
}

test("an upgrade opens and closes nothing, and says what to run", async () => {
  await using api = await swarmWith();
  const labels = { "com.docker.lb.hosts": "plain.example", "com.docker.lb.port": "80" };
  await create(api, "plain", { labels, on: ["back", "front"] });
  await createMigratedSet(api);
  assert.deepEqual(await served(api), ["apart", "inner", "shop", "unlisted"]);
  await create(api, "later", { labels: router("later") });
  assert.match(JSON.stringify((await status(api)).routes), /later.example.*run weft http enable --traefik-labels/);
  await api.request("DELETE", "/services/later");
  await enable(api, { log: "all" });
  assert.deepEqual(await served(api), ["apart", "inner", "plain", "shop", "unlisted"]);
  await enable(api, { readsTraefik: true });
  assert.deepEqual(await served(api), ["plain", "shop", "two"]);
});

const mounted = {
  Mounts: [{ Type: "bind", Source: "/srv/traefik.yml", Target: "/etc/traefik/traefik.yml" }],
  Args: flags,
};
const file = {
  name: "traefik.toml",
  text: '[providers.swarm]\nexposedByDefault = false\n[entryPoints.web]\naddress = ":8000"',
};

test("settings in a host's file are not read unless the user sends it, and nothing is served without them", async () => {
  await using api = await swarmWith(mounted);
  assert.match(
    (await enable(api, trial)).notes.join(),
    /in \/etc\/traefik\/traefik\.yml.*--traefik-file.*None of its routes/,
  );
  assert.deepEqual(await served(api), []);
  const refused = await api.request("POST", "/weft/http/enable", { traefikFiles: [{ ...file, text: "a = = b" }] });
  assert.match(refused.text, /traefik\.toml is not valid TOML in line 1/);
  await enable(api, { traefikFiles: [file] });
  assert.deepEqual(await served(api), ["inner", "shop", "two"]);
  await enable(api, { readsTraefik: true });
  assert.deepEqual(await served(api), ["inner", "shop", "two"]);
});

test("proxies that serve Traefik's routes already go on if its settings cannot be read, and say so", async () => {
  await using api = await swarmWith(mounted);
  await createMigratedSet(api);
  assert.match((await enable(api, { readsTraefik: true })).notes.join(), /some may be open that Traefik keeps closed/);
  assert.deepEqual(await served(api), ["apart", "inner", "shop", "unlisted"]);
});

test("a second Traefik gets a set of proxies of its own", async () => {
  await using api = await swarmWith();
  const Args = ["--providers.swarm.constraints=Label(`zone`, `inner`)", "--entrypoints.lan.address=:80"];
  await create(api, "lan", { container: { Image: "traefik", Args } });
  assert.match((await enable(api, trial)).notes.join(), /--traefik-service lan/);
  const second = { cluster: "lan", httpPort: 81, httpsPort: 444, traefikService: "lan" };
  assert.match((await enable(api, second)).routes[1]?.reason ?? "", /publishes no port.*--entrypoint lan=PORT/);
  const { routes } = await enable(api, { cluster: "lan", entryPoints: { lan: { port: 81 } } });
  assert.deepEqual(effectsOf({ routes }).slice(1, 3), ["inner opens", "shop stays open"]);
  await post(api, "/weft/http/disable", { cluster: "lan" });
  assert.deepEqual(await served(api), ["shop", "two"]);
});

test("of two Traefiks on the usual ports the user has to name one", async () => {
  await using api = await swarmWith();
  await create(api, "other", { container: { Image: "traefik" }, ports: [{ TargetPort: 443, PublishedPort: 443 }] });
  assert.match((await enable(api, trial)).notes.join(), /other and traefik run Traefik; name one/);
  assert.deepEqual(await served(api), []);
  assert.equal((await api.request("POST", "/weft/http/enable", { traefikService: "trafik" })).status, 404);
  await enable(api, { traefikService: "traefik" });
  assert.deepEqual(await served(api), ["shop", "two"]);
});

test("Traefik's credentials are neither stored nor shown", async () => {
  const args = [...flags, "--providers.swarm.password=hush", "--certificatesresolvers.a.acme.eab.hmacencoded=hush"];
  await using api = await swarmWith({ Args: args, Env: ["CF_DNS_API_TOKEN=hush"] });
  const text = `http:
  middlewares:
    ban: { plugin: { bouncer: { key: '{{ env "CF_DNS_API_TOKEN" }}' } } }
    gate: { forwardAuth: { address: "http://gate", tls: { key: hush } } }
  services:
    db: { loadBalancer: { servers: [{ url: "http://me:hush@db" }] } }
tls: { certificates: [{ keyFile: hush }] }`;
  const responses = [
    await post(api, "/weft/http/enable", { ...trial, traefikFiles: [{ name: "a.yml", text }] }),
    await api.request("GET", "/services/weft-http"),
    await api.request("POST", "/weft/http/enable", { traefikFiles: [{ name: "a.yml", text: "http: [hush" }] }),
    await api.request("POST", "/weft/http/enable", { traefikFiles: [{ name: "a.toml", text: "hush hush" }] }),
    await api.request("POST", "/weft/http/enable", { traefikFiles: [{ name: "a.yml", text: "{{ hush }}" }] }),
  ];
  assert.deepEqual(
    responses.map((one) => one.status),
    [200, 200, 400, 400, 400],
  );
  assert.match(responses[1]?.text ?? "", /ban@file\.plugin\.bouncer/);
  assert.doesNotMatch(responses.map((one) => one.text).join(), /hush/);
});

test("a dry run names the routes for HTTPS that have no certificate", async () => {
  await using api = await swarmWith({ Image: "toolbox" });
  await create(api, "nas", { labels: router("nas", { "traefik.http.routers.nas.tls": "true" }) });
  const { notes } = (await post(api, "/weft/http/preview", trial)).json<HttpPreview>();
  assert.match(notes.join(), /HTTPS fails for nas.example until/);
  assert.doesNotMatch((await enable(api, { ...trial, defaultCertificate: "self-signed" })).notes.join(), /HTTPS/);
  await enable(api, { log: "all" });
  assert.ok((await served(api)).includes("nas"));
});

test("settings that take an entry point's middleware away give a warning", async () => {
  await using api = await swarmWith({ Args: [...flags, "--entrypoints.web.http.middlewares=office@swarm"] });
  const list = { "traefik.http.middlewares.office.ipallowlist.sourcerange": "10.0.0.0/8" };
  await create(api, "shared", { labels: router("shared", list) });
  assert.doesNotMatch((await enable(api, trial)).notes.join(), /Warning/);
  const { notes } = await enable(api, { traefikService: "" });
  assert.ok(notes.includes("Warning: HTTP route shop.example/ of shop loses its address list"), notes.join("\n"));
});

test("in a swarm that has never run Traefik only the labels apply, and the command says so", async () => {
  await using api = await swarmWith({ Image: "toolbox" });
  assert.match((await enable(api, trial)).notes.join(), /labels alone decide/);
  assert.deepEqual(await served(api), ["apart", "inner", "shop", "two", "unlisted"]);
});
