import {
  appArmorProfileName,
  appArmorProfileOf,
  type ContainerRecord,
  type ContainerState,
  type MountPoint,
  mountpointOf,
} from "../../../core/engine/mod.ts";
import type { Sandbox } from "../../../core/network/mod.ts";
import type { ApiVersion } from "../../../lib/api/version.ts";
import { assertNever } from "../../../lib/base/errors.ts";
import { zeroTime } from "../../../lib/base/go-time.ts";
import { humanDuration } from "../../../lib/base/human-duration.ts";
import { getOwn, setOwn } from "../../../lib/base/records.ts";
import type { ApiSettings } from "../modules.ts";
import { bindingsOf, endpointSettings, type NetworkFacts, visibleEndpoints } from "./endpoint.ts";
import { healthcheckJson, healthField, healthText } from "./health.ts";
import { completeHostConfig } from "./host-config.ts";
import { unixSeconds } from "./time.ts";

interface InspectFacts extends NetworkFacts {
  readonly settings: ApiSettings;
  readonly snapshotter: string;
  readonly cgroupVersion: "1" | "2";
  readonly hasAppArmor: boolean;
  readonly execIds: readonly string[];
}

/** The response of `GET /containers/{id}/json`. */
export function containerInspect(record: ContainerRecord, facts: InspectFacts): Readonly<Record<string, unknown>> {
  const directory = `${facts.settings.dataRoot}/containers/${record.id}`;
  return {
    Id: record.id,
    Created: record.createdAt,
    Path: record.process.path,
    Args: record.process.args,
    State: { ...stateOf(record.state), ...healthField(record) },
    Image: record.imageId,
    ResolvConfPath: `${directory}/resolv.conf`,
    HostnamePath: `${directory}/hostname`,
    HostsPath: `${directory}/hosts`,
    LogPath: record.spec.host.logDriver === "json-file" ? `${directory}/${record.id}-json.log` : "",
    Name: `/${record.name}`,
    RestartCount: record.restartCount,
    Driver: facts.snapshotter,
    Platform: "linux",
    MountLabel: "",
    ProcessLabel: "",
    AppArmorProfile: facts.hasAppArmor ? appArmorProfileOf(record.spec.host, appArmorProfileName) : "",
    ExecIDs: facts.execIds.length === 0 ? null : facts.execIds,
    HostConfig: completeHostConfig(record, facts),
    GraphDriver: { Data: null, Name: facts.snapshotter },
    Mounts: record.mounts.map((mount) => mountOf(mount, facts.settings.dataRoot)),
    Config: configOf(record, facts.version),
    NetworkSettings: networkSettings(record, facts),
  };
}

/** One element of the response of `GET /containers/json`. */
export function containerSummary(
  record: ContainerRecord,
  facts: NetworkFacts & { readonly nowMs: number; readonly linkNames: readonly string[]; readonly dataRoot: string },
): Readonly<Record<string, unknown>> {
  return {
    Id: record.id,
    Names: [`/${record.name}`, ...facts.linkNames],
    Image: record.spec.image,
    ImageID: record.imageId,
    Command: commandOf(record),
    Created: unixSeconds(record.createdAt),
    Ports: summaryPorts(record, facts.sandbox),
    Labels: record.spec.labels,
    State: statusName(record.state),
    Status: statusText(record.state, facts.nowMs) + healthText(record),
    HostConfig: {
      NetworkMode: record.spec.disconnectedMode ?? record.spec.networkMode,
      ...annotationsOf(record, facts.version),
    },
    NetworkSettings: { Networks: endpointSettings(record, facts) },
    Mounts: record.mounts.map((mount) => mountOf(mount, facts.dataRoot)),
  };
}

/** compat: this field exists since 1.46, and is left out when there are no annotations. */
function annotationsOf({ spec }: ContainerRecord, version: ApiVersion) {
  const { annotations } = spec.host;
  return version < 46 || Object.keys(annotations).length === 0 ? {} : { Annotations: annotations };
}

/**
 * The state as in `State.Status` and the status filter: created, running, paused, restarting, exited, dead or removing.
 */
export function statusName(state: ContainerState): string {
  if (state.kind === "running" && state.paused === true) return "paused";
  return isRestarting(state) ? "restarting" : state.kind;
}

/**
 * Whether the container is between two runs because of its restart policy. Docker lists it with the running containers.
 */
export function isRestarting(state: ContainerState): boolean {
  return state.kind === "exited" && state.willRestart === true;
}

/** The status as a text, such as `Up 3 seconds` or `Exited (0) 2 minutes ago`. */
function statusText(state: ContainerState, nowMs: number): string {
  switch (state.kind) {
    case "created":
      return "Created";
    case "running":
      return `Up ${humanDuration(nowMs - Date.parse(state.startedAt))}${state.paused === true ? " (Paused)" : ""}`;
    case "exited":
      return `${isRestarting(state) ? "Restarting" : "Exited"} (${state.exitCode}) ${humanDuration(nowMs - Date.parse(state.finishedAt))} ago`;
    case "dead":
      return "Dead";
    case "removing":
      return "Removal In Progress";
    default:
      return assertNever(state);
  }
}

function stateOf(state: ContainerState): Readonly<Record<string, unknown>> {
  const isOver = state.kind === "exited" || state.kind === "dead" || state.kind === "removing";
  const failure = state.kind === "created" ? state.failure : undefined;
  return {
    Status: statusName(state),
    Running: state.kind === "running" || isRestarting(state),
    Paused: state.kind === "running" && state.paused === true,
    Restarting: isRestarting(state),
    OOMKilled: "oomKilled" in state && state.oomKilled === true,
    Dead: state.kind === "dead",
    Pid: state.kind === "running" ? state.pid : 0,
    ExitCode: isOver ? state.exitCode : (failure?.exitCode ?? 0),
    Error: state.kind === "exited" || state.kind === "dead" ? state.error : (failure?.error ?? ""),
    StartedAt: state.kind === "created" || state.startedAt === "" ? zeroTime : state.startedAt,
    // compat: for a container that runs again this is the end of its previous run.
    FinishedAt: state.kind === "created" ? zeroTime : state.finishedAt || zeroTime,
  };
}

function mountOf(mount: MountPoint, dataRoot: string): Readonly<Record<string, unknown>> {
  const source = mount.type === "volume" ? mountpointOf(dataRoot, mount.name) : mount.source;
  return {
    Type: mount.type,
    ...(mount.name === "" ? {} : { Name: mount.name }),
    Source: mount.type === "tmpfs" ? "" : source,
    Destination: mount.destination,
    ...(mount.type === "volume" ? { Driver: mount.driver } : {}),
    Mode: mount.mode,
    RW: !mount.readonly,
    Propagation: mount.propagation,
  };
}

/**
 * The client's configuration, completed by the image's; see engine/containers/effective-config.ts. Unknown fields are left
 * out, as in Docker.
 */
function configOf(record: ContainerRecord, version: ApiVersion): Readonly<Record<string, unknown>> {
  const out: Record<string, unknown> = { ...configDefaults };
  for (const [field, value] of Object.entries(record.spec.rawConfig)) {
    if (configFields.has(field) && value !== undefined) setOwn(out, field, value);
  }
  const { healthcheck, endpoints } = record.spec;
  // compat: the address now belongs to the first network, but older clients look for it here.
  const mac = endpoints[0]?.mac;
  if (mac !== undefined && version < 52) out["MacAddress"] = mac;
  // compat: this field is left out when it is empty.
  if (version >= 52 && ((out["OnBuild"] ?? []) as readonly unknown[]).length === 0) delete out["OnBuild"];
  // compat: this field is left out when it is false.
  if (record.spec.rawConfig["NetworkDisabled"] === true) out["NetworkDisabled"] = true;
  if (healthcheck !== undefined) out["Healthcheck"] = healthcheckJson(healthcheck);
  return { ...out, Hostname: record.hostname, Image: record.spec.image, Labels: record.spec.labels };
}

const configDefaults = {
  Hostname: "",
  Domainname: "",
  User: "",
  AttachStdin: false,
  AttachStdout: false,
  AttachStderr: false,
  Tty: false,
  OpenStdin: false,
  StdinOnce: false,
  Env: null,
  Cmd: null,
  Image: "",
  Volumes: null,
  WorkingDir: "",
  Entrypoint: null,
  OnBuild: null,
  Labels: {},
} as const;
const configFields = new Set([
  ...Object.keys(configDefaults),
  "ExposedPorts",
  "StopSignal",
  "StopTimeout",
  "Healthcheck",
  "Shell",
]);

function networkSettings(record: ContainerRecord, facts: InspectFacts): Readonly<Record<string, unknown>> {
  const { sandbox } = facts;
  const isRunning = record.state.kind === "running";
  const hasSandbox = isRunning && !isJoined(record);
  const own = {
    SandboxID: hasSandbox ? (record.sandboxId ?? "") : "",
    SandboxKey: hasSandbox ? (sandbox?.netnsPath ?? "") : "",
    Ports: inspectPorts(record, facts),
  };
  const Networks = endpointSettings(record, facts);
  if (facts.version >= 52) return { ...own, Networks };
  // compat: until 1.52 the top-level fields repeat those of the default bridge. For every other network they are empty.
  const onBridge = isRunning ? visibleEndpoints(sandbox).find((e) => e.networkName === "bridge") : undefined;
  const { networkMode, endpoints } = record.spec;
  const wantedMac = record.state.kind === "created" && networkMode === "bridge" ? endpoints[0]?.mac : undefined;
  return {
    Bridge: "",
    ...own,
    HairpinMode: false,
    LinkLocalIPv6Address: "",
    LinkLocalIPv6PrefixLen: 0,
    SecondaryIPAddresses: null,
    SecondaryIPv6Addresses: null,
    EndpointID: onBridge?.id ?? "",
    Gateway: onBridge?.gateway ?? "",
    GlobalIPv6Address: onBridge?.ipv6?.address ?? "",
    GlobalIPv6PrefixLen: onBridge?.ipv6?.prefix ?? 0,
    IPAddress: onBridge?.ipv4?.address ?? "",
    IPPrefixLen: onBridge?.ipv4?.prefix ?? 0,
    IPv6Gateway: onBridge?.gateway6 ?? "",
    MacAddress: onBridge?.mac ?? wantedMac ?? "",
    Networks,
  };
}

function inspectPorts(record: ContainerRecord, facts: NetworkFacts): Readonly<Record<string, unknown>> {
  if (!showsPorts(record, facts.sandbox)) return {};
  const out: Record<string, { HostIp: string; HostPort: string }[] | null> = {};
  for (const exposed of record.spec.exposedPorts) setOwn(out, exposed, null);
  for (const binding of bindingsOf(facts.sandbox)) {
    const key = `${binding.containerPort}/${binding.protocol}`;
    const list = getOwn(out, key) ?? [];
    list.push({ HostIp: binding.hostAddress, HostPort: binding.hostPort === 0 ? "" : String(binding.hostPort) });
    setOwn(out, key, list);
  }
  return out;
}

/**
 * compat: only the ports of a container's own networks are shown. It has none without networks or in another
 * container's sandbox.
 */
function showsPorts(record: ContainerRecord, sandbox: Sandbox | undefined): boolean {
  const { networkMode } = record.spec;
  if (record.state.kind !== "running" || networkMode === "host" || isJoined(record)) return false;
  return networkMode !== "none" || visibleEndpoints(sandbox).some((e) => e.networkName !== "none");
}

/** Whether the container uses another one's sandbox. */
function isJoined(record: ContainerRecord): boolean {
  return record.spec.networkMode.startsWith("container:");
}

export interface SummaryPort {
  readonly IP?: string;
  readonly PrivatePort: number;
  readonly PublicPort?: number;
  readonly Type: string;
}

/** The field `Ports` of `GET /containers/json`. */
export function summaryPorts(record: ContainerRecord, sandbox: Sandbox | undefined): readonly SummaryPort[] {
  if (!showsPorts(record, sandbox)) return [];
  const bound = bindingsOf(sandbox);
  const boundPorts = new Set(bound.map((b) => `${b.containerPort}/${b.protocol}`));
  return [
    ...bound.map((b) => ({
      IP: b.hostAddress,
      PrivatePort: b.containerPort,
      PublicPort: b.hostPort,
      Type: b.protocol,
    })),
    ...record.spec.exposedPorts
      .filter((exposed) => !boundPorts.has(exposed))
      .map((exposed) => {
        const [port, protocol = "tcp"] = exposed.split("/");
        return { PrivatePort: Number(port), Type: protocol };
      }),
  ];
}

/** The command as for a shell: arguments with spaces are in quotes. */
function commandOf(record: ContainerRecord): string {
  const args = record.process.args.map((arg) => (/[\s'"]/.test(arg) ? `'${arg.replaceAll("'", "'\\''")}'` : arg));
  return [record.process.path, ...args].join(" ");
}
