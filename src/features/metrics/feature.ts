// Metrics of this daemon for Prometheus. They have Docker's own names, so that dashboards for dockerd still work, and
// Weft's. Modules report events through a `Meter`; everything else is read when somebody requests the metrics.

import type { Feature } from "../../swarm/feature/mod.ts";
import type { Metrics } from "./open.ts";

export const metricsFeature: Feature<object, { readonly metrics?: Metrics }> = {
  async prepare({ config, logOf }) {
    if (config().metricsAddress === undefined) return {};
    // The library is only loaded if metrics are served.
    const metrics = (await import("./open.ts")).openMetrics({ log: logOf("metrics") });
    return { metrics, meter: metrics.meter, onResponse: metrics.answered };
  },
  async serve(modules, stack) {
    const { metricsAddress } = modules.config();
    if (modules.metrics === undefined || metricsAddress === undefined) return;
    const members = () => modules.swarm.gossip()?.members() ?? [];
    stack.use(await modules.metrics.serve(metricsAddress, { ...modules, members }));
  },
};
