import { isDeepStrictEqual } from "node:util";
import type { IpAddress } from "../base/ip.ts";
import type { Balancing } from "./balancing.ts";
import type { EndpointRequest, ServicePort, TaskEndpoint } from "./model.ts";
import type { ServiceWorkload } from "./policy/identity.ts";

/** The settings that a service's running tasks follow when they change. */
export type TaskSettings = Balancing &
  Pick<TaskEndpoint, "nodeAffinity" | "affinityLabel" | "egress" | "directIpv6" | "drainMs">;

/** The two releases of a service with `weft.blue-green`, while both have tasks. */
export interface BlueGreenSettings {
  /** The ids of the tasks that get all traffic before the switch, and none after it. */
  readonly previousTasks: readonly string[];
  readonly isSwitched: boolean;
}

/** A service's network settings, as the leading manager sends them to every node. */
export interface ServiceSettings {
  readonly serviceId: string;
  /** The version of the service (`Version.Index`) that these settings were read from. */
  readonly version: number;
  readonly task: TaskSettings;
  /** The ports that have a name and no published number, for SRV queries. */
  readonly namedPorts: readonly ServicePort[];
  /** The published ports that answer only at these floating addresses (service label `weft.address`). */
  readonly exclusive?: { readonly addresses: readonly IpAddress[]; readonly ports: readonly ServicePort[] };
  /** By network id. */
  readonly virtualIps: Readonly<Record<string, IpAddress>>;
  /** The name and then the aliases, by network id. Leaders before release 0.5.0 send none. */
  readonly names?: Readonly<Record<string, readonly string[]>>;
  /** Whether these names and the virtual IPs also exist without a task (service label `weft.resolve`). */
  readonly alwaysResolves?: true;
  readonly blueGreen?: BlueGreenSettings;
  /** Absent if the leader runs a release without network policy. */
  readonly workload?: ServiceWorkload;
}

/** The changes in one message of the manager. */
export interface SettingsUpdate {
  /** Whether `changed` has the settings of all services, so that others are dropped. */
  readonly isComplete: boolean;
  readonly changed: readonly ServiceSettings[];
  /** Ids of services. */
  readonly removed: readonly string[];
  /** The ids of the services in which the leader has just stopped a task before its successor is ready. */
  readonly held?: readonly string[];
  /** The policy labels of overlays that were changed after their creation, by id. */
  readonly networkRules?: Readonly<Record<string, Readonly<Record<string, string>>>>;
}

export function isNamedOnly({ name, publishedPort }: ServicePort): boolean {
  return name !== "" && publishedPort === 0;
}

/** A task's ports with the names that its service has now. Published ports change only with the task. */
export function withNamedPorts(ports: readonly ServicePort[], named: readonly ServicePort[]): readonly ServicePort[] {
  return [...ports.filter((port) => !isNamedOnly(port)), ...named];
}

/**
 * A task's request with its service's current settings. The virtual IP stays, because dockerd does not follow a
 * gossip record that changes it. A higher version alone changes nothing, so it costs no gossip. A lower one does,
 * because versions go back when a swarm is restored from a backup.
 */
export function withSettings(
  request: EndpointRequest,
  settings: ServiceSettings,
  network: { readonly isIngress: boolean },
): EndpointRequest {
  if (request.task === undefined) return request;
  const { nodeAffinity: _node, affinityLabel: _label, egress: _egress, ...rest } = request.task;
  const { directIpv6: _ipv6, drainMs: _drain, ports: had = [], ...fixed } = rest;
  const ports = network.isIngress ? [] : withNamedPorts(had, settings.namedPorts);
  const task = { ...fixed, ...settings.task, ...(ports.length > 0 && { ports }) };
  const isCurrent = isDeepStrictEqual(task, request.task) && (task.settingsVersion ?? Infinity) <= settings.version;
  return isCurrent ? request : { ...request, task: { ...task, settingsVersion: settings.version } };
}

/** Whether two versions differ in anything but their number. */
export function differ(a: ServiceSettings, b: ServiceSettings): boolean {
  return !isDeepStrictEqual({ ...a, version: 0 }, { ...b, version: 0 });
}
