// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import * as z from "zod";
import {
  type ContainerDefaults,
  type ContainerSpec,
  checkSettings,
  type HostSpec,
  isShimName,
  isStockRuntime,
  logSettingsOf,
  type MountSpec,
  parseCapabilities,
  runtimeOf,
  withDefaultPrivileges,
} from "../../../core/engine/mod.ts";
import type { EndpointRequest } from "../../../core/network/mod.ts";
import { anything, decodeBody, decodeNamed, withFieldNames } from "../../../lib/api/go-json.ts";
import type { ApiVersion } from "../../../lib/api/version.ts";
import { EngineError, invalid } from "../../../lib/base/errors.ts";
import { type IpAddress, tryParseIp } from "../../../lib/base/ip.ts";
import { getOwn, setOwn } from "../../../lib/base/records.ts";
import { shownHostConfig } from "../shapes/host-config.ts";
import { type Body, containerBody, type HostBody, hostConfigBody } from "./container-body.ts";
import { parseEndpoint } from "./endpoints.ts";
import { parseHealthcheck } from "./healthcheck.ts";
import { checkVolumesFrom, cleanPath, parseBind, parseMount, refuseDuplicates } from "./mounts.ts";
import { asOfVersion } from "./old-clients.ts";
import { parseBindings, parseExposed } from "./ports.ts";
import { limitOr, parseConfinement, parseResources } from "./resources.ts";
import { refuseUnsupported, warnings } from "./unsupported.ts";

const keepHostConfig = z.looseObject({ HostConfig: z.looseObject({}).nullish(), NetworkingConfig: anything });

interface Defaults extends ContainerDefaults {
  readonly cgroupVersion: "1" | "2";
  /** The names of runtimes besides runc. */
  readonly runtimes: readonly string[];
}

/**
 * Parses the body of `POST /containers/create` and checks the settings. Pure; the modules check what depends on this
 * host, the image or networks.
 *
 * @throws {EngineError} in Docker's words; `unsupported` for settings that cannot be ignored safely.
 */
export function parseContainer(
  json: unknown,
  version: ApiVersion,
  defaults: Defaults,
): { readonly spec: ContainerSpec; readonly warnings: readonly string[] } {
  if (json === undefined) throw invalid("invalid JSON: got EOF while reading request body");
  const named = withFieldNames(containerBody, json ?? {});
  const sent = decodeNamed(containerBody, named);
  if (Object.keys(json ?? {}).length === 0) throw invalid("config cannot be empty in order to create a container");
  const raw = keepHostConfig.parse(asOfVersion(named as Readonly<Record<string, unknown>>, version));
  const rawHost = raw.HostConfig ?? {};
  // No version changes the ports, and there may be too many to parse them twice.
  const body = containerBody.parse({ ...raw, ExposedPorts: null, HostConfig: null });
  refuseUnsupported(rawHost);
  const PortBindings = sent.HostConfig?.PortBindings ?? {};
  const host = { ...hostConfigBody.parse({ ...rawHost, PortBindings: null }), PortBindings };
  const requestedMode = host.NetworkMode === "" || host.NetworkMode === "default" ? "bridge" : host.NetworkMode;
  if (body.MacAddress !== "" && (requestedMode === "host" || requestedMode.startsWith("container:"))) {
    throw invalid("conflicting options: mac-address and the network mode");
  }
  // compat: `NetworkDisabled` wins over the mode.
  const networkMode = body.NetworkDisabled ? "none" : requestedMode;
  const { HostConfig: _host, NetworkingConfig: _networking, ...rawConfig } = raw;
  const healthcheck = parseHealthcheck(body.Healthcheck);
  const spec: ContainerSpec = {
    image: body.Image,
    hostname: body.Hostname,
    domainname: body.Domainname,
    user: body.User,
    tty: body.Tty,
    openStdin: body.OpenStdin,
    stdinOnce: body.StdinOnce,
    attachStdin: body.AttachStdin,
    attachStdout: body.AttachStdout,
    attachStderr: body.AttachStderr,
    env: body.Env,
    entrypoint: body.Entrypoint,
    command: body.Cmd,
    workingDirectory: body.WorkingDir.startsWith("/") ? cleanPath(body.WorkingDir) : body.WorkingDir,
    labels: body.Labels,
    stopSignal: body.StopSignal,
    stopTimeoutSeconds: body.StopTimeout,
    ...(healthcheck === undefined ? {} : { healthcheck }),
    exposedPorts: [...new Set(parseExposed([...sent.ExposedPorts, ...Object.keys(host.PortBindings)]))],
    anonymousVolumes: body.Volumes,
    host: parseHost(host, defaults, version),
    networkMode,
    endpoints: parseEndpoints(body, networkMode, version),
    rawConfig,
    // The ports are shown in their parsed form, because clients look for both fields of a binding.
    rawHostConfig: shownHostConfig({ ...rawHost, PortBindings: host.PortBindings }),
  };
  checkSettings(spec);
  return {
    spec,
    warnings: [
      ...warnings(rawHost, { isHostNetwork: networkMode === "host", hasPorts: spec.host.publish.length > 0 }),
      ...(version < 52 ? [] : emptyBindingWarnings(host.PortBindings)),
    ],
  };
}

/**
 * Checks the configuration that `docker commit` can send.
 * @throws {EngineError} in Docker's words.
 */
export function parseImageConfig(json: unknown): unknown {
  decodeBody(containerBody, json);
  return withFieldNames(containerBody, json);
}

function parseHost(host: HostBody, defaults: Defaults, version: ApiVersion): HostSpec {
  const requested = [...host.Binds.map((bind) => parseBind(bind, host.VolumeDriver)), ...host.Mounts.map(parseMount)];
  const mounts = version < 44 ? requested.map(readonlyAtTop) : requested;
  const tmpfs: Record<string, string> = {};
  for (const [target, options] of Object.entries(host.Tmpfs)) {
    // A relative path stays as it is, and the engine refuses it.
    const path = target.startsWith("/") ? cleanPath(target) : target;
    if (path === "/") throw invalid("invalid specification: destination can't be '/'");
    setOwn(tmpfs, path, options);
  }
  refuseDuplicates([...mounts.map((mount) => mount.target), ...Object.keys(tmpfs)]);
  const [rows = 0, columns = 0] = host.ConsoleSize;
  const size = rows > 0 && columns > 0 ? { rows, columns } : undefined;
  const { Runtime: runtime, LogConfig: log } = host;
  if (runtime !== "" && !isStockRuntime(runtime) && !defaults.runtimes.includes(runtime) && !isShimName(runtime)) {
    throw invalid(`unknown or invalid runtime name: ${runtime}`);
  }
  return {
    autoRemove: host.AutoRemove,
    mounts,
    volumesFrom: host.VolumesFrom.map(checkVolumesFrom),
    publish: parseBindings(host.PortBindings),
    publishAll: host.PublishAllPorts,
    dns: { servers: host.Dns.map(parseDns), search: host.DnsSearch, options: host.DnsOptions },
    extraHosts: host.ExtraHosts,
    links: host.Links,
    privileged: host.Privileged,
    readonlyRootfs: host.ReadonlyRootfs,
    capAdd: parseCapabilities(host.CapAdd ?? [], "CapAdd"),
    capDrop: parseCapabilities(host.CapDrop ?? [], "CapDrop"),
    ...withDefaultPrivileges(host.SecurityOpt, defaults),
    sysctls: host.Sysctls,
    restartPolicy: {
      name: host.RestartPolicy.Name === "" ? "no" : host.RestartPolicy.Name,
      maximumRetryCount: host.RestartPolicy.MaximumRetryCount,
    },
    // compat: no limit is shown as null if the container was created without one.
    resources: parseResources({ ...host, PidsLimit: limitOr(host.PidsLimit, -1) }),
    ...parseConfinement(host, defaults.ulimits),
    cgroupNamespace: parseCgroupNamespace(host, defaults, version),
    shmSizeBytes: host.ShmSize === 0 ? defaults.shmSizeBytes : host.ShmSize,
    init: host.Init ?? defaults.init,
    groupAdd: host.GroupAdd,
    ...parseUmask(host.Umask),
    tmpfs,
    pidMode: host.PidMode,
    ipcMode: host.IpcMode === "" ? defaults.ipcMode : host.IpcMode,
    utsMode: host.UTSMode,
    ...(size === undefined ? {} : { consoleSize: size }),
    ...runtimeOf(runtime, defaults),
    ...logSettingsOf({ driver: log.Type, options: log.Config }, defaults),
  };
}

function parseUmask(umask: unknown): Pick<HostSpec, "umask"> {
  if (umask === undefined || umask === null) return {};
  if (typeof umask === "number" && Number.isInteger(umask) && umask >= 0 && umask <= 0o777) return { umask };
  throw invalid(`invalid umask ${JSON.stringify(umask)}: expected a number from 0 to 511 (octal 0777)`);
}

function parseEndpoints(body: Body, networkMode: string, version: ApiVersion): readonly EndpointRequest[] {
  const configs = new Map(
    Object.entries(body.NetworkingConfig?.EndpointsConfig ?? {}).map(([name, endpoint]) => [
      name === "default" ? "bridge" : name,
      endpoint,
    ]),
  );
  if (version < 44 && configs.size > 1) {
    throw invalid(
      `Container cannot be created with multiple network endpoints: ${[...configs.keys()].sort((a, b) => a.localeCompare(b)).join(", ")}`,
    );
  }
  if (networkMode.startsWith("container:")) return [];
  if (networkMode === "host" || networkMode === "none") {
    const { ipv4, ipv6 } = parseEndpoint(networkMode, configs.get(networkMode));
    if (ipv4 !== undefined || ipv6 !== undefined) {
      const problems = [
        "* user specified IP address is supported on user defined networks only",
        "* user specified IP address is supported only when connecting to networks with user configured subnets",
      ];
      throw invalid(`invalid config for network ${networkMode}: invalid endpoint settings:\n${problems.join("\n")}`);
    }
    return networkMode === "host" ? [] : [parseEndpoint(networkMode, undefined)];
  }
  // compat: the network that the mode names is joined if it is also among the endpoints, or if there are none.
  // It comes first, so that it gets eth0 and, without priorities, the default route.
  const isFirst = configs.size === 0 || configs.has(networkMode);
  const names = [...(isFirst ? [networkMode] : []), ...[...configs.keys()].filter((name) => name !== networkMode)];
  return names.map((name, i) => {
    const sent = configs.get(name);
    const hasOldMac = i === 0 && body.MacAddress !== "" && (sent?.MacAddress ?? "") === "";
    const endpoint = hasOldMac ? { ...emptyEndpoint, ...sent, MacAddress: body.MacAddress } : sent;
    try {
      return parseEndpoint(name, endpoint);
    } catch (error) {
      if (!(error instanceof EngineError)) throw error;
      throw new EngineError(error.code, `invalid config for network ${name}: ${error.message}`, { cause: error });
    }
  });
}

const emptyEndpoint = {
  IPAMConfig: undefined,
  Links: [],
  Aliases: [],
  MacAddress: "",
  DriverOpts: {},
  GwPriority: 0,
} as const;

/** compat: before 1.44 a read-only bind did not make the mounts below it read-only. */
function readonlyAtTop(mount: MountSpec): MountSpec {
  if (mount.type !== "bind" || !mount.readonly) return mount;
  return { readonlyDepth: "top", ...mount };
}

/** compat: with cgroup version 1, privileged containers and those of clients before 1.41 see the host's by default. */
function parseCgroupNamespace(host: HostBody, defaults: Defaults, version: ApiVersion): "host" | "private" {
  const mode = host.CgroupnsMode;
  if (mode === "" && defaults.cgroupVersion === "1" && (host.Privileged || version < 41)) return "host";
  if (mode === "") return defaults.cgroupNamespace;
  if (mode !== "host" && mode !== "private") throw invalid(`invalid cgroup namespace mode: ${mode}`);
  return mode;
}

function parseDns(server: string): IpAddress {
  const address = tryParseIp(server);
  if (address === undefined) throw invalid(`${server} is not an ip address`);
  return address;
}

function emptyBindingWarnings(bindings: Readonly<Record<string, readonly unknown[]>>): readonly string[] {
  const ports = Object.keys(bindings).filter((port) => getOwn(bindings, port)?.length === 0);
  if (ports.length === 0) return [];
  return [
    `Following container port(s) have an empty list of port-bindings: ${ports.join(", ")}. Such bindings will be discarded in a future version.`,
  ];
}
