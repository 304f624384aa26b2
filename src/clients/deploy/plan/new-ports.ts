import { formatHostRanges } from "../../../lib/base/labels/publish-on.ts";
import { findService, type SwarmState } from "../observe/observe.ts";
import type { Port, ServiceSpec, Stack } from "../stack/model.ts";
import { limitOf } from "../stack/ports.ts";

export interface NewPort {
  /** Its name in the compose file. */
  readonly service: string;
  readonly protocol: string;
  readonly target: number;
  /** Null if the swarm chooses it. */
  readonly published: number | null;
  /** `ingress` or `host`. */
  readonly mode: string;
  /** The addresses and subnets to which it is limited. Absent if it is open at all addresses. */
  readonly addresses?: readonly string[];
}

/** The ports that a deployment publishes, and that their services have not published at these addresses so far. Pure. */
export function findNewPorts({ services }: Stack, swarm: SwarmState): readonly NewPort[] {
  return services.flatMap(({ name, spec }) => {
    const deployed = new Set(portsOf(name, findService(swarm, spec.Name)?.Spec).map((port) => JSON.stringify(port)));
    return portsOf(name, spec).filter((port) => !deployed.has(JSON.stringify(port)));
  });
}

function portsOf(service: string, spec: ServiceSpec | undefined): readonly NewPort[] {
  return (spec?.EndpointSpec?.Ports ?? []).map((port: Port) => {
    const ranges = limitOf(spec?.Labels, port);
    return {
      service,
      protocol: port.Protocol,
      target: port.TargetPort,
      published: port.PublishedPort || null,
      mode: port.PublishMode,
      ...(ranges && { addresses: formatHostRanges(ranges) }),
    };
  });
}
