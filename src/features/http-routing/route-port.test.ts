import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { routePortOf } from "../../lib/base/labels/route-port.ts";
import { ServiceSchema } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { defaultSettings } from "./haproxy/settings.ts";
import { proxyService } from "./proxy-service.ts";
import { withRules } from "./proxy-sets.ts";
import { readService } from "./service.ts";
import { swarmFacts } from "./swarm-facts.ts";
import { defaultTraefik } from "./traefik-settings/model.ts";

const settings = { ...defaultSettings, readsTraefik: true };
const proxies = create(ServiceSchema, { spec: withRules(proxyService(settings), { traefik: defaultTraefik }) });
const router = { "traefik.enable": "true", "traefik.http.routers.a.rule": "Host(`a.example`)" };
const traefik = { ...router, "traefik.http.services.a.loadBalancer.server.port": "81" };
const docker = { "com.docker.lb.hosts": "a.example" };
const cases: readonly Record<string, string>[] = [
  {},
  docker,
  { ...docker, "com.docker.lb.port": "82/tcp" },
  { ...docker, "com.docker.lb.port": "http" },
  { ...docker, "weft.port.http": "83" },
  { ...traefik, ...docker },
  { "com.docker.ucp.mesh.http": "84=http://a.example" },
  { "com.docker.ucp.mesh.http.1": "external_route=http://a.example,internal_port=85" },
  router,
  traefik,
  { ...traefik, "traefik.enable": "false" },
  { ...traefik, "traefik.http.routers.a.service": "api@internal" },
];

test("a client finds the port to which the proxies send requests", () => {
  for (const labels of cases) {
    for (const published of [[], [90], [90, 91]]) {
      const endpoint = { ports: published.map((targetPort) => ({ targetPort })) };
      const service = create(ServiceSchema, {
        id: "web",
        spec: { annotations: { name: "web", labels }, endpoint, task: { networks: [{ target: "n" }] } },
      });
      const facts = swarmFacts(
        () => ({ name: "n", driver: "overlay" }),
        () => [],
        () => [proxies, service],
      );
      const served = readService(service, facts, [settings])?.service.entries[0];
      assert.equal(routePortOf(labels, published), served?.port, JSON.stringify({ labels, published }));
    }
  }
});
