import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { ServiceSchema } from "../wire/gen/swarm_objects_pb.ts";
import { defaultSettings } from "./haproxy/settings.ts";
import { proxyService } from "./proxy-service.ts";
import { reportRoutes } from "./report.ts";
import { swarmFacts } from "./swarm-facts.ts";

/** The status of each route while one set of proxies runs and reaches all tasks. */
function statusOf(cluster: string, labelled: Readonly<Record<string, Readonly<Record<string, string>>>>) {
  const services = [
    create(ServiceSchema, { id: "proxies", spec: proxyService({ ...defaultSettings, cluster }) }),
    ...Object.entries(labelled).map(([name, labels]) => {
      const annotations = { name, labels: { "com.docker.lb.port": "80", ...labels } };
      return create(ServiceSchema, { id: name, spec: { annotations, task: { networks: [{ target: "net" }] } } });
    }),
  ];
  const targets = services.map(({ id }) => ({ serviceId: id, port: 80, state: "ready" as const }));
  const reports = [{ node: "one", cluster, targets, refusals: [] }];
  const rows = reportRoutes(services, {
    facts: swarmFacts(
      (name) => ({ name, driver: "overlay" }),
      () => [],
      () => services,
    ),
    refusal: undefined,
    isRunning: () => true,
    seen: { reports, runningSets: new Set([cluster]), listeners: new Map(), nameOf: String },
    certificates: { known: [], failures: undefined, nowMs: 0 },
  });
  return rows.map(({ route, service, faultCode }) => `${route} ${service} ${faultCode || "served"}`);
}

const site = { "com.docker.lb.hosts": "a.example" };

test("a name whose requests another service gets is not served, although the service's other name is", () => {
  const web = { "com.docker.lb.hosts": "a.example,b.example" };
  assert.deepEqual(statusOf("", { web, other: { ...site, "weft.http.priority": "100" } }), [
    "a.example/ web shadowed",
    "a.example/ other served",
    "b.example/ web served",
  ]);
  assert.deepEqual(statusOf("", { web: site, canary: site }), ["a.example/ web served", "a.example/ canary served"]);
});

test("a route of the first set is not served while only another set exists", () => {
  assert.deepEqual(statusOf("inner", { web: site }), ["a.example/ web no-proxy"]);
});
