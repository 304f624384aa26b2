// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import { type ClusterStoreSettings, parseClusterStore } from "../../core/cluster-store/mod.ts";
import { logDrivers, parseLogLimits } from "../../core/engine/mod.ts";
import type { NetworksConfig } from "../../core/network/mod.ts";
import { EngineError } from "../../lib/base/errors.ts";
import { parseGoSize } from "../../lib/base/go-values.ts";
import { hostAccessOption, tryParsePermission } from "../../lib/base/host-access.ts";
import {
  type Cidr,
  containsCidr,
  familyOf,
  formatCidr,
  type IpAddress,
  networkOf,
  tryParseCidr,
  tryParseIp,
} from "../../lib/base/ip.ts";
import type { LogLevel } from "../../lib/base/log.ts";
import { getOwn, setOwn } from "../../lib/base/records.ts";
import { shownUrl } from "../../lib/base/shown-url.ts";
import { currentVersion, formatVersion, type Listener, minimumVersion } from "../api/mod.ts";
import { type GenericResource, parseGenericResources } from "./generic-resources.ts";
import { listenerWarnings, parseListeners } from "./listeners.ts";
import { Reader } from "./option-reader.ts";
import { fileOnlyKeys, options, strayKeys } from "./options.ts";
import { featureWarnings, parseRuntime, type RuntimeConfig } from "./runtime-config.ts";
import { fallbackOf, type Given, type Value } from "./values.ts";

/** The complete and checked configuration. Each module gets its part. */
export interface DaemonConfig {
  readonly listeners: readonly Listener[];
  /** The group whose members may use the API by its unix socket; empty: only root may. */
  readonly apiGroup: string;
  readonly dataRoot: string;
  readonly execRoot: string;
  readonly pidFile: string;
  /** The address of an outside containerd; undefined: weftd runs its own. */
  readonly containerdAddress: string | undefined;
  readonly containerdNamespace: string;
  readonly logLevel: LogLevel;
  readonly debug: boolean;
  readonly logFormat: "text" | "json";
  /** The minor number, such as 24 for version 1.24. */
  readonly minimumApiVersion: number;
  /** 0 leaves the score unchanged. */
  readonly oomScoreAdjustment: number;
  readonly experimental: boolean;
  readonly authorizationPlugins: readonly string[];
  readonly labels: readonly string[];
  readonly genericResources: readonly GenericResource[];
  readonly allowedHostAccess: readonly string[];
  readonly liveRestore: boolean;
  readonly shutdownTimeoutSeconds: number;
  readonly init: boolean;
  readonly runtime: RuntimeConfig;
  readonly defaultShmSizeBytes: number;
  readonly logDriver: string;
  readonly logOptions: Readonly<Record<string, string>>;
  readonly registry: RegistryConfig;
  readonly networks: NetworksConfig;
  readonly swarmAdvertiseAddress: string;
  readonly clusterStore: ClusterStoreSettings | undefined;
  /** The address at which metrics are served; undefined: they are not served. An empty host means all addresses. */
  readonly metricsAddress: { readonly host: string; readonly port: number } | undefined;
  /** A sentence for each given option that has no effect. */
  readonly unapplied: readonly string[];
  /** These sentences, and those about options that are dangerous. */
  readonly warnings: readonly string[];
}

export interface RegistryConfig {
  readonly insecureRegistries: readonly string[];
  readonly mirrors: readonly string[];
  readonly maximumConcurrentDownloads: number;
  readonly maximumConcurrentUploads: number;
  readonly maximumTransferAttempts: number;
  /** The values of HTTP_PROXY, HTTPS_PROXY and NO_PROXY, if they are given. They override the daemon's environment. */
  readonly proxyEnvironment: Readonly<Record<string, string>>;
}

/**
 * Builds the configuration. Flags override daemon.json, which overrides the defaults.
 * @param crunPath the result of `findCrun`; undefined if this host has no suitable crun.
 * @throws {SyntaxError} which names the option and the value.
 */
export function buildConfig(
  flags: Given,
  file: Given,
  environment: Readonly<Record<string, string | undefined>> = {},
  crunPath?: string,
): DaemonConfig {
  const given = mergeGiven(flags, file);
  const withoutEffect = checkStatus(given);
  const get = new Reader(given);
  const debug = get.flag("debug");
  const logLevel = get.oneOf("log-level", ["debug", "info", "warn", "error", "fatal"]);
  const listeners = parseListeners(get);
  // The value is only checked, as dockerd checks it. weftd uses nftables with either.
  if (get.text("firewall-backend") !== "") get.oneOf("firewall-backend", ["iptables", "nftables"]);
  const clusterStore = parseClusterStore({
    store: get.text("cluster-store"),
    advertise: get.text("cluster-advertise"),
    options: get.map("cluster-store-opt"),
  });
  const unapplied = [...withoutEffect, ...featureWarnings(get), ...(clusterStore?.warnings ?? [])];
  return {
    listeners,
    apiGroup: get.text("group"),
    dataRoot: get.path("data-root"),
    execRoot: get.path("exec-root"),
    pidFile: get.path("pidfile"),
    containerdAddress: get.text("containerd") === "" ? undefined : get.path("containerd"),
    containerdNamespace: get.text("containerd-namespace"),
    logLevel: debug ? "debug" : logLevel,
    debug,
    logFormat: get.oneOf("log-format", ["text", "json"]),
    minimumApiVersion: parseMinimumVersion(given.get("min-api-version") ?? environment["DOCKER_MIN_API_VERSION"]),
    oomScoreAdjustment: get.integer("oom-score-adjust", -1000, 1000),
    experimental: get.flag("experimental"),
    authorizationPlugins: get.list("authorization-plugin"),
    labels: parseLabels(get),
    genericResources: parseGenericResources(get.list("node-generic-resource")),
    allowedHostAccess: parseAllowedHostAccess(get),
    liveRestore: get.flag("live-restore"),
    shutdownTimeoutSeconds: get.integer("shutdown-timeout", -1, 86_400),
    init: get.flag("init"),
    runtime: parseRuntime(get, crunPath),
    defaultShmSizeBytes: parseBytes(get, "default-shm-size"),
    logDriver: get.oneOf("log-driver", [...logDrivers, "none"]),
    logOptions: parseLogOptions(get),
    registry: {
      insecureRegistries: get.list("insecure-registry").map((entry) => entry.replace(/^https?:\/\//, "")),
      mirrors: get.list("registry-mirror").map((mirror) => parseMirror(get, mirror)),
      maximumConcurrentDownloads: get.integer("max-concurrent-downloads", 1, 1000),
      maximumConcurrentUploads: get.integer("max-concurrent-uploads", 1, 1000),
      maximumTransferAttempts: get.integer("max-download-attempts", 1, 1000),
      proxyEnvironment: parseProxies(get),
    },
    networks: parseNetworks(get),
    swarmAdvertiseAddress: get.text("swarm-default-advertise-addr"),
    clusterStore,
    metricsAddress: parseMetricsAddress(get),
    unapplied,
    warnings: [...unapplied, ...listenerWarnings(listeners)],
  };
}

/** The options of both sources, by their current names. */
export function mergeGiven(flags: Given, file: Given): Map<string, Value> {
  const given = new Map([...file, ...flags]);
  const runtimes = [file, flags].flatMap((from) => (from.get("add-runtime") ?? []) as readonly string[]);
  if (runtimes.length > 0) given.set("add-runtime", runtimes);
  takeOldName(given);
  return given;
}

/** The configuration with more sentences about settings that have no effect. */
export function withUnapplied(config: DaemonConfig, more: readonly string[]): DaemonConfig {
  return Object.freeze({
    ...config,
    unapplied: [...config.unapplied, ...more],
    warnings: [...config.warnings, ...more],
  });
}

/** For options without effect: whether the given value is what Weft does anyway, so that no warning is needed. */
const isSoAlready: Readonly<Record<string, (value: Value) => boolean>> = {
  "storage-driver": (value) => value === "overlayfs" || value === "overlay2",
  "firewall-backend": (value) => value === "nftables",
  "nri-opts": (value) => (value as Readonly<Record<string, string>>)["enable"] !== "true",
};

/**
 * Checks the options that are not supported.
 * @returns warnings for those that have no effect.
 * @throws {SyntaxError} for those that must not be ignored.
 */
function checkStatus(given: Given): readonly string[] {
  const warnings: string[] = [];
  for (const option of options) {
    const value = given.get(option.name);
    if (value === undefined || sameValue(value, fallbackOf(option))) continue;
    if (getOwn(isSoAlready, option.name)?.(value) === true) continue;
    if (option.status.kind === "refused") {
      throw new SyntaxError(`--${option.name} is not supported: ${option.status.why}`);
    }
    if (option.status.kind === "no-effect") warnings.push(`--${option.name} has no effect: ${option.status.why}`);
  }
  for (const { key, status } of fileOnlyKeys) {
    if (status.kind === "no-effect" && given.has(key)) warnings.push(`"${key}" has no effect: ${status.why}`);
  }
  for (const key of (given.get(strayKeys) ?? []) as readonly string[]) {
    const meant = options.find((option) => option.name === key)?.key;
    const hint = meant === undefined ? "it is for the command line only" : `did you mean "${meant}"?`;
    warnings.push(`"${key}" has no effect: ${hint}`);
  }
  return warnings;
}

/** Accepts `--graph`, which is the old name of `--data-root`. */
function takeOldName(given: Map<string, Value>): void {
  const graph = given.get("graph");
  if (graph === undefined) return;
  if (given.has("data-root")) throw new SyntaxError('cannot specify both "--graph" and "--data-root" option');
  given.set("data-root", graph);
  given.delete("graph");
}

function parseMinimumVersion(text: Value | undefined): number {
  if (text === undefined || text === "") return minimumVersion;
  const minor = Number(/^1\.(\d{1,3})$/.exec(String(text))?.[1] ?? "NaN");
  if (minor >= minimumVersion && minor <= currentVersion) return minor;
  const [min, max] = [formatVersion(minimumVersion), formatVersion(currentVersion)];
  throw new SyntaxError(`invalid minimum API version ${JSON.stringify(text)}: it must be between ${min} and ${max}`);
}

function parseLabels(get: Reader): readonly string[] {
  const labels = get.list("label");
  const values = new Map<string, string>();
  for (const label of labels) {
    const at = label.indexOf("=");
    // compat: dockerd's words.
    if (at <= 0) throw new SyntaxError(`bad attribute format: ${label}`);
    const [key, value] = [label.slice(0, at), label.slice(at + 1)];
    if (values.has(key) && values.get(key) !== value) {
      throw new SyntaxError(`conflict labels for ${key}=${value} and ${key}=${values.get(key)}`);
    }
    values.set(key, value);
  }
  return [...values].map(([key, value]) => `${key}=${value}`);
}

function parseNetworks(get: Reader): NetworksConfig {
  const bridge = get.text("bridge");
  for (const own of ["bip", "bip6"]) {
    if (bridge === "" || get.text(own) === "") continue;
    const text = `You specified -b & --${own}, mutually exclusive options. Please specify only one`;
    throw new SyntaxError(text);
  }
  if (Buffer.byteLength(bridge) > 15 || /[\s/]/.test(bridge)) throw get.refuse("bridge", "it is not an interface name");
  // These are checked when weftd starts, because a network with invalid ones would fail.
  const [bip, bip6] = [get.cidr("bip", 4), get.cidr("bip6", 6)];
  const [fixedCidr, fixedCidr6] = [get.cidr("fixed-cidr", 4), get.cidr("fixed-cidr-v6", 6)];
  checkRangeIsInBridge(get, "fixed-cidr", { bridge: bip, range: fixedCidr });
  checkRangeIsInBridge(get, "fixed-cidr-v6", { bridge: bip6, range: fixedCidr6 });
  return {
    bridgeName: bridge === "" || bridge === "none" ? undefined : bridge,
    bridgeDisabled: bridge === "none",
    bip,
    bip6,
    fixedCidr,
    fixedCidr6,
    defaultGateway: get.ip("default-gateway", 4),
    defaultGateway6: get.ip("default-gateway-v6", 6),
    ipv6: get.flag("ipv6"),
    // compat: 0 means the default, which is 1500.
    mtuBytes: get.integer("mtu", 0, 65535) === 0 ? 1500 : get.integer("mtu", 68, 65535),
    defaultAddressPools: parsePools(get),
    dns: { servers: parseDns(get), search: get.list("dns-search"), options: get.list("dns-opt") },
    dnsCache: get.flag("dns-cache"),
    icc: get.flag("icc"),
    ipMasquerade: get.flag("ip-masq"),
    defaultPublishAddress: get.text("ip") === "0.0.0.0" ? undefined : get.ip("ip"),
    ipForward: get.flag("ip-forward"),
    ipForwardNoDrop: get.flag("ip-forward-no-drop"),
    directRouting: get.flag("allow-direct-routing"),
    userlandProxy: get.flag("userland-proxy"),
    publishedPortsObeyInput: get.flag("published-ports-obey-input"),
    familiesWithoutRules: ([4, 6] as const).filter((family) => !get.flag(family === 4 ? "iptables" : "ip6tables")),
    hostGateways: parseHostGateways(get),
    networkOptions: parseNetworkOptions(get),
  };
}

/** The range for containers, which the option `name` gives, must be inside the subnet of the bridge's address. */
function checkRangeIsInBridge(
  get: Reader,
  name: string,
  { bridge, range }: { readonly bridge: Cidr | undefined; readonly range: Cidr | undefined },
): void {
  if (bridge === undefined || range === undefined) return;

  const subnet = networkOf(bridge);
  if (!containsCidr(subnet, range)) throw get.refuse(name, `it must be a part of ${formatCidr(subnet)}`);
}

function parseMetricsAddress(get: Reader): DaemonConfig["metricsAddress"] {
  const text = get.text("metrics-addr");
  if (text === "") return undefined;
  const match = /^(?:\[([0-9a-fA-F:.]+)\]|([^:/[\]]*)):(\d{1,5})$/.exec(text);
  const port = Number(match?.[3]);
  if (match === null || port > 65535) throw get.refuse("metrics-addr", "it must be ADDRESS:PORT, as in 127.0.0.1:9323");
  return { host: match[1] ?? match[2] ?? "", port };
}

/** Parses the host's addresses, at most one of each family. */
function parseHostGateways(get: Reader): readonly IpAddress[] {
  const addresses = get.list("host-gateway-ip").map((text) => {
    const address = tryParseIp(text);
    if (address === undefined) throw get.refuse("host-gateway-ip", `${JSON.stringify(text)} is not an IP address`);
    return address;
  });
  for (const family of [4, 6] as const) {
    if (addresses.filter((address) => familyOf(address) === family).length > 1) {
      throw get.refuse("host-gateway-ip", `only one IPv${family} address is allowed`);
    }
  }
  return addresses;
}

/** Parses `driver=option=value`, which can be given any number of times. */
function parseNetworkOptions(get: Reader): NetworksConfig["networkOptions"] {
  const out: Record<string, Record<string, string>> = {};
  for (const text of get.list("default-network-opt")) {
    const match = /^([^=]+)=([^=]+)=(.*)$/s.exec(text);
    if (match === null) throw get.refuse("default-network-opt", "it must be driver=option=value");
    const [, driver = "", option = "", value = ""] = match;
    setOwn(out, driver, { ...getOwn(out, driver), [option]: value });
  }
  return out;
}

function parseDns(get: Reader): readonly IpAddress[] {
  return get
    .list("dns")
    .flatMap((entry) => entry.split(","))
    .map((entry) => {
      const address = tryParseIp(entry.trim());
      if (address === undefined)
        throw new SyntaxError(`invalid value ${JSON.stringify(entry)} for --dns: it must be an IP address`);
      return address;
    });
}

function parsePools(get: Reader): NetworksConfig["defaultAddressPools"] {
  const texts = get.list("default-address-pool");
  if (texts.length === 0) return undefined;
  return texts.map((text) => {
    const refuse = (reason: string) =>
      new SyntaxError(`invalid value ${JSON.stringify(text)} for --default-address-pool: ${reason}`);
    const fields = new Map(text.split(",").map((field) => field.split("=", 2) as [string, string]));
    const unknown = [...fields.keys()].find((key) => key !== "base" && key !== "size");
    if (unknown !== undefined) throw refuse(`unexpected key '${unknown}'`);
    const base = tryParseCidr(fields.get("base") ?? "");
    const size = Number(fields.get("size") ?? "NaN");
    if (base === undefined) throw refuse("base must be a subnet");
    const max = base.address.includes(":") ? 128 : 32;
    if (!Number.isInteger(size) || size < base.prefix || size > max)
      throw refuse(`size must be between ${base.prefix} and ${max}`);
    return { base, size };
  });
}

function parseMirror(get: Reader, mirror: string): string {
  if (!URL.canParse(mirror) || !/^https?:$/.test(new URL(mirror).protocol)) {
    const reason = `${JSON.stringify(shownUrl(mirror))} is not an http or https URL`;
    throw get.refuse("registry-mirror", reason, get.list("registry-mirror").map(shownUrl));
  }
  return mirror.endsWith("/") ? mirror : `${mirror}/`;
}

function parseProxies(get: Reader): Readonly<Record<string, string>> {
  const out: Record<string, string> = {};
  for (const name of ["http-proxy", "https-proxy"]) {
    const url = get.text(name);
    if (url === "") continue;
    if (!URL.canParse(url)) throw get.refuse(name, "it must be a URL", shownUrl(url));
    setOwn(out, name.toUpperCase().replace("-", "_"), url);
  }
  if (get.text("no-proxy") !== "") out["NO_PROXY"] = get.text("no-proxy");
  return out;
}

/** Parses the log options. They are checked here, so that containers do not fail later. */
function parseLogOptions(get: Reader): Readonly<Record<string, string>> {
  const logOptions = get.map("log-opt");
  try {
    // compat: without options nothing is checked, because containers may bring those that the driver needs.
    if (Object.keys(logOptions).length > 0) parseLogLimits(get.text("log-driver"), logOptions);
  } catch (error) {
    if (!(error instanceof EngineError)) throw error;
    throw new SyntaxError(`failed to set log opts: ${error.message}`);
  }
  return logOptions;
}

function parseBytes(get: Reader, name: string): number {
  const bytes = parseGoSize(get.text(name), 1024);
  if (bytes === undefined) throw get.refuse(name, "it must be a size such as 64MiB");
  return bytes;
}

function sameValue(a: Value, b: Value): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

/** The changed settings that need a restart, by their names in daemon.json. */
export function settingsForRestart(before: Given, after: Given): readonly string[] {
  const keys = [
    ...options.filter((option) => !option.isReloadable),
    { name: "min-api-version", key: "min-api-version" },
  ];
  return keys
    .filter(({ key }) => key !== undefined)
    .filter(({ name }) => JSON.stringify(before.get(name)) !== JSON.stringify(after.get(name)))
    .map((option) => option.key ?? option.name);
}

/** The running configuration with the settings that SIGHUP can change. All others stay as they were at the start. */
export function reloaded(running: DaemonConfig, fresh: DaemonConfig): DaemonConfig {
  return {
    ...running,
    debug: fresh.debug,
    logLevel: fresh.logLevel,
    authorizationPlugins: fresh.authorizationPlugins,
    labels: fresh.labels,
    liveRestore: fresh.liveRestore,
    shutdownTimeoutSeconds: fresh.shutdownTimeoutSeconds,
    registry: fresh.registry,
    defaultShmSizeBytes: fresh.defaultShmSizeBytes,
    runtime: {
      ...running.runtime,
      runtimes: fresh.runtime.runtimes,
      defaultRuntime: fresh.runtime.defaultRuntime,
      crun: fresh.runtime.crun,
      ipcMode: fresh.runtime.ipcMode,
      stopTimeoutSeconds: fresh.runtime.stopTimeoutSeconds,
    },
    unapplied: fresh.unapplied,
    warnings: [...fresh.unapplied, ...listenerWarnings(running.listeners)],
  };
}

function parseAllowedHostAccess(get: Reader): readonly string[] {
  return get.list(hostAccessOption).map((text) => {
    const permission = tryParsePermission(text);
    if (permission !== undefined) return permission;
    throw get.refuse(hostAccessOption, `${JSON.stringify(text)} is not privileged, pid or a path in /dev`);
  });
}
