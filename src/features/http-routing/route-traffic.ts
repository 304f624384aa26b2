// The requests of each route, as one node has counted them.

/** `other` is mostly for requests whose client left before the response. */
export const statusClasses = ["1xx", "2xx", "3xx", "4xx", "5xx", "other"] as const;
export type StatusClass = (typeof statusClasses)[number];
export type ResponseCounts = Readonly<Record<StatusClass, number>>;

/** The routes that share one of HAProxy's backends. Both names are empty for requests that match no route. */
export interface CountedRoute {
  readonly service: string;
  /** The first of them, such as `shop.example.com/api`. */
  readonly route: string;
  readonly otherRoutes: readonly string[];
}

/** The mean time until tasks began to respond is `totalMs / samples`. */
export interface Latency {
  readonly totalMs: number;
  readonly samples: number;
}

export interface RouteTraffic extends CountedRoute {
  readonly responses: ResponseCounts;
  readonly latency: Latency;
}

/** The requests between two readings. Responses with a status of 4xx say nothing about the application, and are left out. */
export interface Outcomes {
  readonly good: number;
  /** Those of the good ones that have a status of 3xx. */
  readonly redirects: number;
  readonly errors: number;
  /** By how many the requests that have not ended have increased. */
  readonly open: number;
}

export const noOutcomes: Outcomes = { good: 0, redirects: 0, errors: 0, open: 0 };

export function addOutcomes(outcomes: Outcomes, responses: ResponseCounts, opened: number): Outcomes {
  const { good, redirects, errors, open } = outcomes;
  return {
    good: good + responses["1xx"] + responses["2xx"] + responses["3xx"],
    redirects: redirects + responses["3xx"],
    errors: errors + responses["5xx"] + responses.other,
    open: open + opened,
  };
}

export function countsOf(count: (status: StatusClass) => number): ResponseCounts {
  return Object.fromEntries(statusClasses.map((status) => [status, count(status)])) as ResponseCounts;
}

export const noResponses = countsOf(() => 0);
export const noLatency: Latency = { totalMs: 0, samples: 0 };

export function addLatency(one: Latency, other: Latency): Latency {
  return { totalMs: one.totalMs + other.totalMs, samples: one.samples + other.samples };
}

export function trafficKey({ service, route }: CountedRoute): string {
  return `${service} ${route}`;
}

/** Adds up the entries of each route. Pure. */
export function sumTraffic(all: Iterable<RouteTraffic>): readonly RouteTraffic[] {
  const sums = new Map<string, RouteTraffic>();
  for (const one of all) {
    const sum = sums.get(trafficKey(one));
    sums.set(
      trafficKey(one),
      sum === undefined
        ? one
        : {
            ...sum,
            otherRoutes: [...new Set([...sum.otherRoutes, ...one.otherRoutes])],
            responses: countsOf((status) => sum.responses[status] + one.responses[status]),
            latency: addLatency(sum.latency, one.latency),
          },
    );
  }
  return [...sums.values()];
}

/** Counters that outlive HAProxy's processes and the proxies' containers. Those of a route end with the route. */
export class TrafficTotals {
  /** The routes of each proxy, by `trafficKey`. */
  readonly #served = new Map<object, ReadonlyMap<string, readonly CountedRoute[]>>();
  readonly #totals = new Map<string, { responses: ResponseCounts; latency: Latency }>();

  /** Replaces the routes that a proxy serves. */
  setRoutes(proxy: object, routes: readonly CountedRoute[]): void {
    if (routes.length === 0) this.#served.delete(proxy);
    else this.#served.set(proxy, Map.groupBy(routes, trafficKey));
    for (const key of this.#totals.keys()) if (!this.#isServed(key)) this.#totals.delete(key);
  }

  /** Adds the responses, and replaces the latency if the new one has samples. */
  add(traffic: RouteTraffic): void {
    const key = trafficKey(traffic);
    if (!this.#isServed(key)) return;
    const totals = this.#totals.getOrInsertComputed(key, () => ({ responses: noResponses, latency: noLatency }));
    totals.responses = countsOf((status) => totals.responses[status] + traffic.responses[status]);
    if (traffic.latency.samples > 0) totals.latency = traffic.latency;
  }

  list(): readonly RouteTraffic[] {
    const routes = [...this.#served.values()].flatMap((ofProxy) => [...ofProxy.values()].flat());
    return sumTraffic(routes.map((one) => ({ ...one, responses: noResponses, latency: noLatency }))).map((one) => ({
      ...one,
      ...this.#totals.get(trafficKey(one)),
    }));
  }

  #isServed(key: string): boolean {
    return this.#served.values().some((routes) => routes.has(key));
  }
}
