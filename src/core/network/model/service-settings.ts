import { isDeepStrictEqual } from "node:util";
import type { IpAddress } from "../../../lib/base/ip.ts";
import { withNamedPorts } from "../labels/service-port.ts";
import { type TaskSettings, type WholeServiceSettings, withTaskSettings } from "../labels/settings.ts";
import type { EndpointRequest } from "./model.ts";
import type { ServiceWorkload } from "./owner.ts";

/** The two releases of a service with `weft.blue-green`, while both have tasks. */
export interface BlueGreenSettings {
  /** The ids of the tasks that get all traffic before the switch, and none after it. */
  readonly previousTasks: readonly string[];
  readonly isSwitched: boolean;
}

/** A service's network settings, as the leading manager sends them to every node. */
export interface ServiceSettings extends WholeServiceSettings {
  readonly serviceId: string;
  /** The version of the service (`Version.Index`) that these settings were read from. */
  readonly version: number;
  readonly task: TaskSettings;
  /** By network id. */
  readonly virtualIps: Readonly<Record<string, IpAddress>>;
  /** They lead to the service too, for the clients that have resolved them earlier. */
  readonly formerVirtualIps?: readonly { readonly networkId: string; readonly address: IpAddress }[];
  /** The name and then the aliases, by network id. Settings that this node has stored may lack them. */
  readonly names?: Readonly<Record<string, readonly string[]>>;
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
  /** The current policy labels of overlays, by id. */
  readonly networkRules?: Readonly<Record<string, Readonly<Record<string, string>>>>;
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

  const { ports: had = [], ...others } = withTaskSettings(request.task, settings.task);
  const ports = network.isIngress ? [] : withNamedPorts(had, settings.namedPorts);
  const task = { ...others, ...(ports.length > 0 && { ports }) };

  const isCurrent = isDeepStrictEqual(task, request.task) && (task.settingsVersion ?? Infinity) <= settings.version;
  return isCurrent ? request : { ...request, task: { ...task, settingsVersion: settings.version } };
}

export function formerVirtualIpsOn(networkId: string, settings: ServiceSettings | undefined): readonly IpAddress[] {
  return (settings?.formerVirtualIps ?? []).filter((one) => one.networkId === networkId).map(({ address }) => address);
}

/** Whether two versions differ in anything but their number. */
export function differ(a: ServiceSettings, b: ServiceSettings): boolean {
  return !isDeepStrictEqual({ ...a, version: 0 }, { ...b, version: 0 });
}
