// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { create } from "@bufbuild/protobuf";
import { EngineError } from "../../../lib/base/errors.ts";
import type { Service } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { ServiceSpec } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import { type PortConfig, type PortConfig_Protocol, PortConfigSchema } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { canTakeOverPorts, takesPortsFrom } from "../../shared/port-takeover.ts";
import { type Claim, hostPortClaim, ingressPortClaim } from "../../shared/state/claims.ts";
import type { ClaimsView } from "../../shared/state/objects.ts";
import { isIngressPort } from "../../shared/state/ports.ts";

/** The range for automatic ports (reference: swarm-control-plane 10.6). */
const dynamicPorts = { first: 30_000, last: 32_767 } as const;

/** The last automatic port for each protocol. Released ones are only reused when the search wraps around. */
export class PortPointers {
  readonly #last = new Map<PortConfig_Protocol, number>();

  after(protocol: PortConfig_Protocol): number {
    const last = this.#last.get(protocol);
    return last === undefined || last >= dynamicPorts.last ? dynamicPorts.first : last + 1;
  }

  move(protocol: PortConfig_Protocol, portHostOrder: number): void {
    this.#last.set(protocol, portHostOrder);
  }
}

/**
 * A service's ports with automatic published ports filled in. Ports with the same name, protocol and target keep
 * theirs.
 *
 * @throws {EngineError} `conflict` if another service has the port, `exhausted` if none is free.
 */
export function allocatePorts(view: ClaimsView, service: Service, pointers: PortPointers): readonly PortConfig[] {
  const spec = service.spec?.endpoint;
  const conflict = portConflict(view, service.spec, service.id);
  if (conflict !== undefined) throw new EngineError("conflict", conflict);
  if (!spec?.ports.some(isAutomatic)) return spec?.ports ?? [];

  const before = new Map((service.endpoint?.ports ?? []).filter(isIngressPort).map((port) => [keyOf(port), port]));
  const chosen = new Set(spec.ports.map((port) => `${port.protocol}/${port.publishedPort}`));
  const isFree = (protocol: PortConfig_Protocol, port: number) =>
    !chosen.has(`${protocol}/${port}`) && !isClaimedByOthers(view, service.id, protocol, port);
  return spec.ports.map((port) => {
    if (!isAutomatic(port)) return port;
    const had = before.get(keyOf(port))?.publishedPort ?? 0;
    const publishedPort = had !== 0 && isFree(port.protocol, had) ? had : nextFree(port.protocol, isFree, pointers);
    chosen.add(`${port.protocol}/${publishedPort}`);
    return create(PortConfigSchema, { ...port, publishedPort });
  });
}

/**
 * Why a spec's ports cannot be published, in swarmkit's words; undefined if they can.
 *
 * @param serviceId The updated service; empty for a new one.
 */
export function portConflict(view: ClaimsView, spec: ServiceSpec | undefined, serviceId: string): string | undefined {
  const published = new Set(view.get("service", serviceId)?.endpoint?.ports.map(publishedKeyOf));
  const nameOf = (id: string) => view.get("service", id)?.spec?.annotations?.name ?? "";
  for (const port of spec?.endpoint?.ports ?? []) {
    // A service keeps what it has, also while another one takes it over.
    if (port.publishedPort === 0 || published.has(publishedKeyOf(port))) continue;
    const { protocol, publishedPort } = port;
    // Several services can publish the same host port. The scheduler keeps their tasks apart.
    const claims: readonly (readonly [Claim, string])[] = [
      [ingressPortClaim(protocol, publishedPort), "an ingress port"],
      ...(isIngressPort(port) ? [[hostPortClaim(protocol, publishedPort), "a host-published port"] as const] : []),
    ];
    for (const [claim, what] of claims) {
      const mayShare = isIngressPort(port) && claim === ingressPortClaim(protocol, publishedPort);
      const givesWay = (id: string) =>
        mayShare && takesPortsFrom(spec, view.get("service", id)?.spec) && canTakeOverPorts(view.list("node"));
      const other = view.holdersOf(claim).find(({ id }) => id !== serviceId && !givesWay(id));
      if (other === undefined) continue;
      return `port '${publishedPort}' is already in use by service '${nameOf(other.id)}' (${other.id}) as ${what}`;
    }
  }
  return undefined;
}

function publishedKeyOf({ publishMode, protocol, publishedPort }: PortConfig): string {
  return `${publishMode} ${protocol}/${publishedPort}`;
}

function isClaimedByOthers(
  view: ClaimsView,
  serviceId: string,
  protocol: PortConfig_Protocol,
  portHostOrder: number,
): boolean {
  return [ingressPortClaim(protocol, portHostOrder), hostPortClaim(protocol, portHostOrder)].some((claim) =>
    view.holdersOf(claim).some(({ id }) => id !== serviceId),
  );
}

function nextFree(
  protocol: PortConfig_Protocol,
  isFree: (protocol: PortConfig_Protocol, portHostOrder: number) => boolean,
  pointers: PortPointers,
): number {
  const count = dynamicPorts.last - dynamicPorts.first + 1;
  let port = pointers.after(protocol);
  for (let i = 0; i < count; i++) {
    if (isFree(protocol, port)) {
      pointers.move(protocol, port);
      return port;
    }
    port = port === dynamicPorts.last ? dynamicPorts.first : port + 1;
  }
  const range = `${dynamicPorts.first}-${dynamicPorts.last}`;
  throw new EngineError("exhausted", `no published port is free in the dynamic range ${range}`);
}

function isAutomatic(port: PortConfig): boolean {
  return isIngressPort(port) && port.publishedPort === 0;
}

function keyOf(port: PortConfig): string {
  return `${port.name}\0${port.protocol}\0${port.targetPort}`;
}
