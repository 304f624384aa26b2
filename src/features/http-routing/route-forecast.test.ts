import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import type { Labels } from "../../lib/base/labels/model.ts";
import { ServiceSchema } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { defaultSettings } from "./haproxy/settings.ts";
import { routingAmong } from "./protection/testing.ts";
import { proxyService } from "./proxy-service.ts";
import { withRules } from "./proxy-sets.ts";
import { forecastRoutes } from "./route-forecast.ts";
import { defaultTraefik } from "./traefik-settings/model.ts";

type Services = Readonly<Record<string, Labels>>;

function forecast(old: Services, next: Services, { hasProxies = true, replicas = 1n } = {}): string {
  const proxies = create(ServiceSchema, {
    id: "p",
    spec: withRules(proxyService({ ...defaultSettings, readsTraefik: true }), { traefik: defaultTraefik }),
  });
  const servicesOf = (labelled: Services) =>
    Object.entries(labelled).map(([name, labels]) => {
      const [task, mode] = [{ networks: [{ target: "net" }] }, { case: "replicated", value: { replicas } } as const];
      return create(ServiceSchema, { id: name, spec: { annotations: { name, labels }, task, mode } });
    });
  const [before, after] = [servicesOf(old), servicesOf(next)];
  const edits = Object.keys({ ...old, ...next }).map((name) => ({
    before: before.find(({ id }) => id === name),
    after: after.find(({ id }) => id === name),
  }));
  const swarm = routingAmong(hasProxies ? [proxies, ...before] : before);
  return forecastRoutes({ swarm, planned: swarm, edits, refusal: () => undefined })
    .map(({ isFatal, service, text }) => `${isFatal ? "refused" : "warning"} ${service}: ${text}`)
    .join("\n");
}

const site = (hosts: string, more: Labels = {}) => ({
  "com.docker.lb.hosts": hosts,
  "com.docker.lb.port": "80",
  ...more,
});
const served = { web: site("a.test") };
const invalid = { web: site("a.test", { "weft.http.hold": "soon" }) };
const withSignIn = { web: site("a.test", { "weft.http.auth": "http://sso/verify" }) };

test("a host name that nobody serves afterwards gets a warning", () => {
  const elsewhere = site("a.test", { "com.docker.lb.service_cluster": "none" });
  for (const next of [{ web: site("") }, { web: site("a.") }, { web: {} }, { web: elsewhere }, {}])
    assert.equal(forecast(served, next), "warning web: the host name a.test is no longer served");
});

test("a host name that stays gets none", () => {
  const traefik = {
    "traefik.enable": "true",
    "traefik.http.routers.r.rule": "Host(`a.test`)",
    "traefik.http.services.s.loadbalancer.server.port": "80",
  };
  for (const next of [{ other: site("a.test") }, { web: site("b.test A.test") }, { web: site("*.test") }, { traefik }])
    assert.equal(forecast(served, next), "");
});

test("what stops a served route is refused, and so is an invalid value of a new one", () => {
  for (const old of [served, {}]) assert.match(forecast(old, invalid), /^refused web: .*"soon" is not a duration/);
  assert.match(forecast(served, { web: site("a.test", { "weft.http.hodl": "1m" }) }), /^refused .*no such label/);
  assert.match(forecast({ ...withSignIn, sso: {} }, withSignIn), /^refused .*name or alias sso/);
});

test("what would not fail a deployment is not refused", () => {
  assert.equal(forecast(served, { ...withSignIn, sso: {} }), "");
  assert.equal(forecast(invalid, invalid), "");
  assert.equal(forecast(served, invalid, { hasProxies: false }), "");
  assert.match(forecast({}, withSignIn), /^warning .*name or alias sso$/);
  assert.match(forecast(served, invalid, { replicas: 0n }), /^warning /);
});
