import { create } from "@bufbuild/protobuf";
import { tryParseCidr } from "../../base/ip.ts";
import { prefixOf, readLabel } from "../../base/labels/read.ts";
import type { LabelName } from "../../base/labels/table.ts";
import {
  isNamedOnly,
  type ServiceSettings,
  type ServiceWorkload,
  serviceIdentity,
  type TaskSettings,
} from "../../network/mod.ts";
import {
  type WeftServiceSettings,
  WeftServiceSettingsSchema,
  type WeftWorkload,
} from "../../wire/gen/swarm_dispatcher_pb.ts";
import type { Service } from "../../wire/gen/swarm_objects_pb.ts";
import { alwaysResolves, stackLabel } from "../service-labels.ts";
import { networksOfService } from "./claims.ts";
import { affinityLabelOf, egressOf, exclusiveAddressesOf, gatewayNamesOf } from "./edge-labels.ts";
import { namedPorts } from "./named-ports.ts";
import type { View } from "./objects.ts";
import { meshPortsIn, workloadIn } from "./policy.ts";
import { isHostPort, servicePort } from "./ports.ts";

type Labels = Readonly<Record<string, string>>;

/** The labels that every node gets. A service's other labels reach only the nodes of its tasks. */
const networkLabels: readonly string[] = [
  "weft.address",
  "weft.affinity",
  "weft.egress",
  "weft.client-address",
  "weft.ipv6",
  "weft.resolve",
  "weft.http.drain",
] satisfies LabelName[];

function isNetworkLabel(label: string): boolean {
  return networkLabels.includes(label) || label.startsWith(prefixOf("weft.port.NAME"));
}

/** The message for nodes; undefined until the allocator has given the service its endpoint. */
export function encodeServiceSettings(view: Pick<View, "get">, service: Service): WeftServiceSettings | undefined {
  const { id, meta, spec, endpoint } = service;
  if (endpoint === undefined) return undefined;
  const all = spec?.annotations?.labels ?? {};
  const isSent = (label: string) => isNetworkLabel(label) || (label === stackLabel && "weft.egress" in all);
  const labels = Object.entries(all).filter(([label]) => isSent(label));
  const { identity, labels: policyLabels, networks } = workloadIn(view, service);
  return create(WeftServiceSettingsSchema, {
    id,
    version: meta?.version?.index ?? 0n,
    labels: Object.fromEntries(labels),
    virtualIps: endpoint.virtualIps,
    ports: endpoint.ports,
    name: spec?.annotations?.name ?? "",
    networks: networksOfService(service).map(({ target, aliases }) => ({ target, aliases })),
    blueGreen: service.weftBlueGreen,
    workload: {
      name: identity.name,
      stack: identity.stack ?? "",
      labelDigests: [...identity.labels],
      policyLabels,
      networks: [...networks],
    },
  });
}

export function decodeServiceSettings(message: WeftServiceSettings): ServiceSettings {
  const virtualIps = message.virtualIps.flatMap(({ networkId, addr }) => {
    const cidr = tryParseCidr(addr);
    return cidr === undefined ? [] : [[networkId, cidr.address] as const];
  });
  const addresses = exclusiveAddressesOf(message.labels)?.filter((address) => address !== undefined);
  const ports = message.ports.filter((port) => !isHostPort(port) && port.publishedPort !== 0).map(servicePort);
  const names = message.networks.map(({ target, aliases }) => [target, [message.name, ...aliases]] as const);
  const { previousTasks, switchedAt } = message.blueGreen ?? {};
  return {
    serviceId: message.id,
    version: Number(message.version),
    task: readTaskSettings(message.labels),
    namedPorts: [...message.ports.map(servicePort).filter(isNamedOnly), ...namedPorts(message)],
    ...(addresses !== undefined && { exclusive: { addresses, ports } }),
    virtualIps: Object.fromEntries(virtualIps),
    ...(names.length > 0 && { names: Object.fromEntries(names) }),
    ...(alwaysResolves(message.labels) && { alwaysResolves: true }),
    ...(previousTasks && { blueGreen: { previousTasks, isSwitched: switchedAt !== undefined } }),
    ...(message.workload !== undefined && { workload: decodeWorkload(message, message.workload) }),
  };
}

function decodeWorkload({ id, ports }: WeftServiceSettings, workload: WeftWorkload): ServiceWorkload {
  const { name, stack, labelDigests } = workload;
  return {
    identity: serviceIdentity({ id, name, labels: labelDigests, ...(stack !== "" && { stack }) }),
    labels: { ...workload.policyLabels },
    networks: workload.networks.map((network) => ({
      id: network.id,
      name: network.name,
      labels: { ...network.labels },
    })),
    meshPorts: meshPortsIn(ports),
  };
}

/** Values with a mistake count as missing. The user got a warning. */
export function readTaskSettings(labels: Labels): TaskSettings {
  const affinity = readLabel(labels, "weft.affinity");
  const drainMs = readLabel(labels, "weft.http.drain");
  const affinityLabel = affinityLabelOf(labels);
  const egress = egressOf(labels);
  return {
    sourceAffinity: affinity === "source",
    masquerade: readLabel(labels, "weft.client-address") === "hide",
    ...(affinity === "node" && { nodeAffinity: true }),
    ...(affinityLabel !== undefined && { affinityLabel }),
    ...(egress !== undefined && { egress: gatewayNamesOf(egress) }),
    ...(readLabel(labels, "weft.ipv6") === "direct" && { directIpv6: true }),
    ...(drainMs !== undefined && { drainMs }),
  };
}
