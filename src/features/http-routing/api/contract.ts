import * as z from "zod";
import { type JsonOf, missingNode, namedObject, type Operations } from "../../../lib/api/schema.ts";
import { httpClusterBody, httpOpeningsBody, httpSettingsBody, httpWaitBody } from "./bodies.ts";

const routeReport = namedObject("RouteReport", {
  route: z.string().describe("The route, such as `shop.example.com/api`."),
  url: z.string().describe("The address for a browser; empty if the route has no single host name."),
  service: z.string().describe("The service that has the route."),
  running: z.number().describe("The number of its running tasks."),
  wanted: z.number().describe("The number of tasks that it should run."),
  certificate: z.string().describe("The certificate for HTTPS, such as `automatic, 71 days`, or why there is none."),
  hasCertificateFault: z
    .boolean()
    .optional()
    .describe("Whether the certificate is not valid now, or its last order has failed."),
  checkedBy: z.number().optional().describe("The number of proxies that have reported their state."),
  protection: z.string().optional().describe("Such as `password` or `sign-in by auth`; empty for none."),
  needsHttps: z.boolean().optional().describe("Set if its password needs HTTPS, and it has no certificate."),
  leadsTo: z.string().describe("The address to which requests are redirected; empty if they are served."),
  fault: z.string().describe("Why the route is not served; empty if it is."),
  lastMinute: z
    .object({ good: z.number().describe("Those that did not fail."), failed: z.number() })
    .optional()
    .describe(
      "Its requests, if it had any. A failed one got a 5xx status or no response. Those with 4xx are left out.",
    ),
  serviceFault: z.string().optional().describe("Set if the service fails, even while a task serves the route."),
  faultCode: z
    .string()
    .optional()
    .describe(
      "`invalid-labels`, `unknown-entry-point`, `excluded`, `no-proxy`, `no-certificate`, `no-task`, `not-ready`, `unreachable`, `no-sign-in`, `refused`, `shadowed`, `failing`, `some-proxies`, or empty.",
    ),
});

const routeEffect = namedObject("RouteEffect", {
  route: z.string().describe("Such as `shop.example.com/api`."),
  service: z.string().describe("The service that has the route."),
  effect: z.string().describe("`opens`, `closes`, `changes`, `stays open` or `stays closed`."),
  reason: z.string().describe("Why the route is not served afterwards; empty if it is."),
});

const effects = {
  notes: z.array(z.string()).describe("Which of Traefik's settings were read, and which were not."),
  routes: z.array(routeEffect),
};
const httpPreview = namedObject("HttpPreview", {
  ...effects,
  http2: z.boolean().optional().describe("Whether clients could use HTTP/2."),
});
export type HttpPreview = JsonOf<typeof httpPreview>;

const closedPorts = z
  .array(
    z.object({
      node: z.string().describe("The node's host name."),
      port: z.number(),
      reason: z.string().describe("Such as a program of the host that uses it."),
    }),
  )
  .optional();

const httpStatus = namedObject("HttpStatus", {
  isEnabled: z.boolean().describe("Whether the swarm has HTTP proxies."),
  routes: z.array(routeReport),
  nodes: z.array(
    z.object({
      name: z.string().describe("The node's host name."),
      isServing: z.boolean().describe("Whether its proxy serves requests."),
      fault: z.string().describe("What is wrong with it; empty if nothing is."),
    }),
  ),
  closedRoutes: z
    .array(
      z.object({
        route: z.string(),
        service: z.string().describe("The service that had it."),
        taker: z.string().describe("The service that would get its requests."),
        labels: z.array(z.string()).describe("The labels by which that one gets them."),
      }),
    )
    .optional()
    .describe("The former routes that answer 503 until they are protected again."),
  unusableCertificates: z
    .array(z.object({ secrets: z.array(z.string()), reason: z.string().describe("Why it cannot be used.") }))
    .optional()
    .describe("The certificates that cannot be used, by the names of their secrets."),
  closedPorts: closedPorts.describe("The proxies' ports that a node could not open."),
  missingNodes: z.array(missingNode).optional().describe("The nodes whose proxies or ports were not checked."),
});
export type HttpStatus = JsonOf<typeof httpStatus>;

const routeTraffic = namedObject("RouteTraffic", {
  service: z.string().describe("Empty for requests that match no route."),
  route: z.string().describe("Such as `shop.example.com/api`."),
  otherRoutes: z.array(z.string()).describe("Routes with the same tasks and options, whose requests are included."),
  responses: z
    .object({
      "1xx": z.number(),
      "2xx": z.number(),
      "3xx": z.number(),
      "4xx": z.number(),
      "5xx": z.number(),
      other: z.number().describe("Those with any other status, or with none."),
    })
    .describe("Finished requests by status, since each node's weftd has started."),
  latencyMs: z.number().optional().describe("The mean time until tasks began to respond, over their recent requests."),
});
export type RouteTraffic = JsonOf<typeof routeTraffic>;

const httpTraffic = namedObject("HttpTraffic", {
  routes: z.array(routeTraffic),
  missingNodes: z.array(z.string()).describe("The nodes with a proxy whose requests are not included."),
});
export type HttpTraffic = JsonOf<typeof httpTraffic>;

const httpEnabled = namedObject("HttpEnabled", {
  httpPort: z.number().describe("The port for HTTP on every node."),
  proxies: z.number().optional().describe("With `wait`: the number of proxies that run with the settings."),
  closedPorts: closedPorts.describe("With `wait`: the ports that a node could not open, as in `GET /weft/http`."),
  missingNodes: z.array(missingNode).optional().describe("With `wait`: the nodes whose ports were not checked."),
  withTraefik: z.array(z.string()).describe("Services that have Traefik labels, while reading them is disabled."),
  unable: z.array(z.string()).describe("The names of nodes that cannot run a proxy."),
  untrusted: z
    .array(z.string())
    .describe("The IDs of nodes that could run one, but are not trusted with the certificates' keys."),
  ...effects,
});
export type HttpEnabled = JsonOf<typeof httpEnabled>;

const routeOpening = namedObject("RouteOpening", {
  route: z.string().describe("Such as `shop.example.com/api`."),
  service: z.string().describe("The service that has the route."),
  effect: z.string().describe("Such as `loses its password`."),
  refusal: z
    .string()
    .optional()
    .describe("Why the manager would refuse the change; empty if a label says that it is meant."),
});
export type RouteOpening = JsonOf<typeof routeOpening>;

export const httpOperations = {
  "GET /weft/http": {
    summary: "List the HTTP routes and proxies",
    query: z.object({
      wait: z
        .string()
        .optional()
        .describe("Names of services, with commas. Responds when the proxies reach their tasks, or after 5 seconds."),
    }),
    response: httpStatus,
  },
  "GET /weft/http/traffic": { summary: "Count the requests of each HTTP route", response: httpTraffic },
  "POST /weft/http/enable": {
    summary: "Enable HTTP routing, or change its settings",
    body: httpClusterBody.extend(httpSettingsBody.shape).extend(httpWaitBody.shape),
    response: httpEnabled,
  },
  "POST /weft/http/preview": {
    summary: "Preview how these settings would affect each route",
    body: httpClusterBody.extend(httpSettingsBody.shape),
    response: httpPreview,
  },
  "POST /weft/http/openings": {
    summary: "Preview which routes would stop or lose protection by changes of services",
    body: httpOpeningsBody,
    response: z.object({
      openings: z.array(routeOpening),
      problems: z
        .array(
          z.object({
            service: z.string().describe("The service's name."),
            text: z.string().describe("In human-readable form."),
            isFatal: z.boolean().describe("Whether `weft deploy` refuses it."),
            lostHost: z.string().optional().describe("The host name that would vanish."),
          }),
        )
        .describe("The routes that would not be served, and the host names that would vanish."),
      openPorts: z
        .array(z.object({ service: z.string(), text: z.string().describe("In human-readable form.") }))
        .optional()
        .describe("The published ports that go around a route's protection. `weft deploy` refuses them."),
    }),
  },
  "POST /weft/http/disable": { summary: "Disable HTTP routing", body: httpClusterBody, response: z.object({}) },
} satisfies Operations;
