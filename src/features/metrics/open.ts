import { collectDefaultMetrics, Registry } from "prom-client";
import { messageOf } from "../../lib/base/errors.ts";
import type { Log } from "../../lib/base/log.ts";
import type { Meter } from "../../lib/base/meter.ts";
import { DockerMetrics } from "./docker.ts";
import { type MetricsAddress, serveText } from "./server.ts";
import type { MetricSources } from "./sources.ts";
import { SwarmSampler } from "./swarm-view.ts";
import { readTraffic, TrafficSampler } from "./traffic.ts";
import { WeftMetrics } from "./weft.ts";

export interface Metrics {
  readonly meter: Meter;
  /** Called when an API request was answered. `route` is its method and path with placeholders. */
  answered(request: { readonly route: string; readonly status: number; readonly ms: number }): void;
  /** The text for Prometheus. Requests at the same time share one reading. */
  text(sources: MetricSources): Promise<string>;
  /**
   * Answers `GET /metrics` until it is disposed.
   * @throws if the address cannot be used.
   */
  serve(address: MetricsAddress, sources: MetricSources): Promise<AsyncDisposable>;
}

/** Node's metrics that are left out, because their names break Prometheus' rules, or because they are costly. */
const unwanted = [
  ...["nodejs_active_handles", "nodejs_active_handles_total", "nodejs_active_requests"],
  ...["nodejs_active_requests_total", "nodejs_active_resources", "nodejs_active_resources_total"],
];
/** How often Node measures the delay of its event loop. */
const loopSampleMs = 100;

export function openMetrics({ log }: { readonly log: Log }): Metrics {
  const registry = new Registry();
  collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: loopSampleMs });
  for (const name of unwanted) registry.removeSingleMetric(name);
  const docker = new DockerMetrics(registry);
  const own = new WeftMetrics(registry);
  const sampler = new SwarmSampler(Date.now());
  const traffic = new TrafficSampler();
  let running: Promise<string> | undefined;
  const check = async (sources: MetricSources) => {
    const [swarm, counts, ofFeatures] = await Promise.all([
      sampler.sample(sources.swarm),
      readTraffic(sources),
      sources.readMetrics(),
    ]);
    docker.sample(sources, swarm);
    await own.sample({ sources, swarm, traffic: traffic.take(counts), ofFeatures });
    return await registry.metrics();
  };
  const text: Metrics["text"] = (sources) => {
    running ??= check(sources).finally(() => {
      running = undefined;
    });
    return running;
  };
  return {
    meter: {
      took: (activity, ms) => docker.took(activity, ms / 1000),
      count: (occurrence) => {
        docker.count(occurrence);
        own.count(occurrence);
      },
    },
    answered: ({ route, status, ms }) => {
      docker.answered(route, ms / 1000);
      own.answered(route, status, ms / 1000);
    },
    text,
    serve: (address, sources) =>
      serveText(address, registry.contentType, async () => {
        try {
          return await text(sources);
        } catch (error) {
          log.error("cannot gather the metrics", { error });
          throw new Error(`cannot gather the metrics: ${messageOf(error)}`);
        }
      }),
  };
}
