// The time for which one change of labels holds a manager's main thread: node bench/route-changes.ts [SERVICES].
import { create } from "@bufbuild/protobuf";
import { defaultSettings, defaultTraefik, proxyService, withRules } from "../src/features/http-routing/mod.ts";
import { routeImpact } from "../src/features/http-routing/protection/route-openings.ts";
import { preloadRouting, routingIn } from "../src/features/http-routing/protection/routing.ts";
import { NetworkSchema, ServiceSchema } from "../src/lib/wire/gen/swarm_objects_pb.ts";
import { viewOf } from "../src/swarm/shared/mod.ts";
import { quantile } from "./figures.ts";

const count = Number(process.argv[2] ?? "1000");
const users = "ann:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=";

/** A third each has a password, a sign-in, and Traefik's labels with a middleware that all of them define. */
function serviceOf(index: number, version: number) {
  const [name, host] = [`app${index}`, `app${index}-${version}.example.com`];
  const own = [
    { "com.docker.lb.hosts": host, "weft.http.users": users },
    { "com.docker.lb.hosts": host, "weft.http.auth": "http://auth/" },
    {
      [`traefik.http.routers.${name}.rule`]: `Host(\`${host}\`)`,
      [`traefik.http.routers.${name}.middlewares`]: "password",
      "traefik.http.middlewares.password.basicauth.users": users,
    },
  ][index % 3];
  return withLabels(name, { "weft.port.http": "80", ...own });
}

function withLabels(name: string, labels: Record<string, string>) {
  return create(ServiceSchema, {
    id: name,
    spec: { annotations: { name, labels }, task: { networks: [{ target: "front" }] } },
  });
}

const spec = withRules(proxyService({ ...defaultSettings, readsTraefik: true }), { traefik: defaultTraefik });
const others = [create(ServiceSchema, { id: "proxies", spec }), withLabels("auth", { "weft.port.http": "80" })];
const services = [...Array.from({ length: count }, (_, index) => serviceOf(index, 0)), ...others];
const swarm = viewOf([
  { kind: "network", object: create(NetworkSchema, { id: "front", spec: { annotations: { name: "front" } } }) },
  ...services.map((object) => ({ kind: "service", object }) as const),
]);

/** The thread's own time, which other programs on the machine do not change. */
function busyMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}

const turns: number[] = [];
let turnStartMs = busyMs();
let nextTurn = setImmediate(function measureTurn() {
  turns.push(busyMs() - turnStartMs);
  turnStartMs = busyMs();
  nextTurn = setImmediate(measureTurn);
});
await preloadRouting(swarm, new AbortController().signal);
clearImmediate(nextTurn);

const times: number[] = [];
for (let index = 0; index < 60; index++) {
  const edit = { before: services[index], after: serviceOf(index, 1) };
  const startedMs = busyMs();
  routeImpact(routingIn(swarm), [edit]);
  times.push(busyMs() - startedMs);
}
const [first = 0, ...later] = times;
const figures = {
  "longest turn at the start": Math.max(...turns),
  "first change": first,
  median: quantile(later, 0.5),
  longest: Math.max(...later),
};
console.log(
  Object.entries(figures)
    .map(([name, ms]) => `${name} ${ms.toFixed(1)} ms`)
    .join(", "),
);
