import { Counter, Gauge, type Registry } from "prom-client";
import { type RouteTraffic, statusClasses } from "./mod.ts";

/** These have no series until they occur. The others start at 0, so that Prometheus sees their first increase. */
const rareClasses: readonly string[] = ["1xx", "other"];

/** The requests that this node's HTTP proxies have answered. */
export class HttpRouteMetrics {
  readonly #requests;
  readonly #latency;

  constructor(registry: Registry) {
    this.#requests = new Counter({
      name: "weft_http_requests_total",
      help: "Finished requests of an HTTP route, by the class of their status",
      labelNames: ["service", "route", "code"],
      registers: [registry],
    });
    this.#latency = new Gauge({
      name: "weft_http_response_time_seconds",
      help: "Mean time until the tasks of an HTTP route began to respond, over their recent requests",
      labelNames: ["service", "route"],
      registers: [registry],
    });
  }

  sample(routes: readonly RouteTraffic[]): void {
    this.#requests.reset();
    this.#latency.reset();
    for (const { service, route, responses, latency } of routes) {
      for (const code of statusClasses) {
        if (responses[code] === 0 && rareClasses.includes(code)) continue;
        this.#requests.inc({ service, route, code }, responses[code]);
      }
      if (latency.samples > 0) this.#latency.set({ service, route }, latency.totalMs / latency.samples / 1000);
    }
  }
}
