import { EngineError } from "../../lib/base/errors.ts";
import type { Metric } from "../../lib/base/meter.ts";
import type { HostModules } from "../../swarm/feature/mod.ts";
import { servedFor } from "./certificates.ts";
import { readKnownCertificates } from "./known-certificates.ts";
import type { HttpProxy } from "./proxy.ts";
import { statusClasses } from "./route-traffic.ts";
import { readService } from "./service.ts";
import { swarmFacts } from "./swarm-facts.ts";

/** These have no series until they occur. The others start at 0, so that Prometheus sees their first increase. */
const rareClasses: readonly string[] = ["1xx", "other"];

/** The requests that this node's HTTP proxies have answered, and the ends of the swarm's certificates. */
export async function httpMetrics(modules: HostModules & { readonly proxies: HttpProxy }): Promise<readonly Metric[]> {
  const [routes, ends] = await Promise.all([modules.proxies.traffic(), readCertificateEnds(modules.swarm)]);
  return [
    {
      name: "weft_http_requests_total",
      help: "Finished requests of an HTTP route, by the class of their status",
      isCounter: true,
      labelNames: ["service", "route", "code"],
      series: routes.flatMap(({ service, route, responses }) =>
        statusClasses
          .filter((code) => responses[code] > 0 || !rareClasses.includes(code))
          .map((code) => [{ service, route, code }, responses[code]] as const),
      ),
    },
    {
      name: "weft_http_response_time_seconds",
      help: "Mean time until the tasks of an HTTP route began to respond, over their recent requests",
      labelNames: ["service", "route"],
      series: routes
        .filter(({ latency }) => latency.samples > 0)
        .map(({ service, route, latency }) => [{ service, route }, latency.totalMs / latency.samples / 1000]),
    },
    {
      name: "weft_http_certificate_expiry_timestamp_seconds",
      help: "When the certificate of an HTTPS host expires, as Unix time; on managers",
      series: [...ends].map(([host, endsMs]) => [{ host }, Math.floor(endsMs / 1000)]),
    },
  ];
}

/** When the certificate that each HTTPS host gets ends, in milliseconds since 1970. Only managers know it. */
export async function readCertificateEnds(swarm: HostModules["swarm"]): Promise<ReadonlyMap<string, number>> {
  if (!swarm.info().controlAvailable) return new Map();
  try {
    const [services, secrets] = await Promise.all([swarm.control().services(), swarm.control().secrets()]);
    const specs = new Map(swarm.networks.list().map(({ id, spec }) => [id, spec]));
    const facts = swarmFacts(
      (id) => specs.get(id),
      () => secrets,
      () => services,
    );
    // Traefik's labels are not read, because they name no certificates.
    const read = services.flatMap((service) => readService(service, facts, [])?.service ?? []);
    const { known } = await readKnownCertificates(swarm.control(), read);
    const hosts = new Set(known.flatMap(({ names }) => names));
    return new Map([...hosts].map((host) => [host, servedFor(known, host, Date.now())?.endsMs ?? 0]));
  } catch (error) {
    // The node has stopped being a manager meanwhile.
    if (error instanceof EngineError) return new Map();
    throw error;
  }
}
