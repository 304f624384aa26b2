import { type CgroupFacts, type ContainerRecord, logDrivers } from "../../../core/engine/mod.ts";
import { builtInDrivers } from "../../../core/network/mod.ts";
import { dockerVersion } from "../../../lib/api/version.ts";
import type { NodeTLSInfo } from "../../../lib/wire/gen/swarm_types_pb.ts";
import type { HostFacts } from "../../../swarm/feature/mod.ts";
import type { SwarmInfo } from "../../../swarm/shared/mod.ts";
import type { ApiSettings } from "../modules.ts";
import { swarmInfoJson } from "./swarm.ts";
import { genericResourceJson } from "./task-spec.ts";
import { rfc3339 } from "./time.ts";

interface InfoFacts {
  readonly host: HostFacts;
  readonly cgroups: CgroupFacts;
  readonly runcCommit: string;
  readonly settings: ApiSettings;
  readonly containers: readonly ContainerRecord[];
  /** crun's error, if runc had to start the last container. */
  readonly crunFailure: string | undefined;
  readonly images: number;
  readonly swarm: SwarmInfo;
  readonly tls: NodeTLSInfo | undefined;
  readonly listeners: number;
  /** The time with microseconds, so that clients can request the events since then. */
  readonly nowMs: number;
  /** The complete names of vendors' devices that containers may use. */
  readonly cdiDevices: readonly string[];
  readonly unappliedSettings: readonly string[];
  readonly networkWarnings: readonly string[];
  /** The drivers of existing networks, which include plugins. */
  readonly networkDrivers: readonly string[];
}

/** The response of `GET /info`, with everything that `docker info` prints. */
export function infoJson(facts: InfoFacts): Readonly<Record<string, unknown>> {
  const { host, settings, cgroups } = facts;
  const runtime = runtimeInUse(settings.usualRuntime, facts.crunFailure);
  const warnings = [
    ...new Set([...settings.warnings, ...facts.unappliedSettings.map((text) => `WARNING: ${text}`)]),
    ...cgroupWarnings(cgroups),
    ...runtime.warnings,
    ...[...facts.networkWarnings, ...(facts.swarm.labelWarnings ?? [])].map((text) => `WARNING: ${text}`),
    ...(facts.swarm.addressWarning === undefined ? [] : [`WARNING: ${facts.swarm.addressWarning}`]),
    ...tunnelWarnings(facts.swarm.cluster?.weftUnderlayProblem),
    ...managerWarnings(facts.swarm),
  ];
  const running = facts.containers.filter(({ state }) => state.kind === "running" && state.paused !== true).length;
  return {
    ID: host.id,
    Containers: facts.containers.length,
    ContainersRunning: running,
    ContainersPaused: facts.containers.filter(({ state }) => state.kind === "running" && state.paused === true).length,
    ContainersStopped: facts.containers.filter(({ state }) => state.kind !== "running").length,
    Images: facts.images,
    Driver: host.snapshotter,
    DriverStatus: host.storageStatus,
    Plugins: {
      Volume: ["local"],
      Network: [...new Set([...builtInDrivers, ...facts.networkDrivers])],
      Authorization: settings.authorizationPlugins.length === 0 ? null : settings.authorizationPlugins,
      Log: logDrivers,
    },
    MemoryLimit: cgroups.hasMemoryLimit,
    SwapLimit: cgroups.hasSwapLimit,
    CpuCfsPeriod: cgroups.hasCpuQuota,
    CpuCfsQuota: cgroups.hasCpuQuota,
    CPUShares: cgroups.hasCpuShares,
    CPUSet: cgroups.hasCpuset,
    PidsLimit: cgroups.hasPids,
    IPv4Forwarding: true,
    Debug: settings.debug,
    NFd: 0,
    OomKillDisable: cgroups.hasOomKillDisable,
    NGoroutines: 0,
    SystemTime: rfc3339(facts.nowMs),
    LoggingDriver: settings.containers.logDriver,
    CgroupDriver: settings.cgroupDriver,
    CgroupVersion: host.cgroupVersion,
    NEventsListener: facts.listeners,
    KernelVersion: host.kernelVersion,
    OperatingSystem: host.operatingSystem,
    OSVersion: host.osVersion,
    OSType: "linux",
    Architecture: host.machine,
    IndexServerAddress: "https://index.docker.io/v1/",
    RegistryConfig: registryConfig(settings),
    NCPU: host.cpus,
    MemTotal: host.memoryBytes,
    GenericResources:
      settings.genericResources.length === 0 ? null : settings.genericResources.map(genericResourceJson),
    DockerRootDir: settings.dataRoot,
    CDISpecDirs: settings.cdiDirectories,
    ...(facts.cdiDevices.length === 0
      ? {}
      : { DiscoveredDevices: facts.cdiDevices.map((name) => ({ Source: "cdi", ID: name })) }),
    HttpProxy: settings.httpProxy,
    HttpsProxy: settings.httpsProxy,
    NoProxy: settings.noProxy,
    Name: host.hostname,
    Labels: settings.labels,
    ExperimentalBuild: settings.experimental,
    ServerVersion: dockerVersion,
    Runtimes: {
      "io.containerd.runc.v2": { path: "runc" },
      runc: { path: "runc" },
      ...settings.runtimes,
    },
    DefaultRuntime: runtime.name,
    Swarm: swarmInfoJson(facts.swarm, facts.tls),
    LiveRestoreEnabled: settings.liveRestore,
    Isolation: "",
    InitBinary: settings.initPath,
    ContainerdCommit: { ID: host.containerdCommit, Expected: host.containerdCommit },
    RuncCommit: { ID: facts.runcCommit, Expected: facts.runcCommit },
    InitCommit: { ID: "N/A", Expected: "N/A" },
    SecurityOptions: [
      ...(host.hasAppArmor ? [appArmorOption(settings.apparmorProfile)] : []),
      `name=seccomp,profile=${settings.seccompProfile}`,
      ...(host.cgroupVersion === "2" ? ["name=cgroupns"] : []),
      ...(settings.containers.noNewPrivileges ? ["name=no-new-privileges"] : []),
    ],
    FirewallBackend: { Driver: "nftables" },
    ...(settings.addressPools.length === 0
      ? {}
      : { DefaultAddressPools: settings.addressPools.map((pool) => ({ Base: pool.base, Size: pool.size })) }),
    Containerd: { Address: host.containerdAddress, Namespaces: { Containers: "moby", Plugins: "plugins.moby" } },
    // compat: only docker commands of version 20.10 show these two fields.
    ...(settings.clusterStore !== undefined && {
      ClusterStore: settings.clusterStore.url,
      ClusterAdvertise: settings.clusterStore.advertise,
    }),
    Warnings: warnings.length === 0 ? null : warnings,
  };
}

/** compat: Docker's words. It does not warn of what version 2 never has. */
function cgroupWarnings(cgroups: CgroupFacts): readonly string[] {
  const { version, hasBlkioWeight, hasBlkioWeightDevice, hasBlkioThrottle } = cgroups;
  const throttles =
    version === 1
      ? ["read_bps", "write_bps", "read_iops", "write_iops"].map((kind) => `blkio throttle.${kind}_device`)
      : ["rbps", "wbps", "riops", "wiops"].map((kind) => `io.max (${kind})`);
  const missing = [
    !cgroups.hasMemoryLimit && "memory limit",
    !cgroups.hasSwapLimit && "swap limit",
    !cgroups.hasOomKillDisable && version === 1 && "oom kill disable",
    ...(cgroups.hasCpuQuota ? [] : ["cpu cfs quota", "cpu cfs period"]),
    !cgroups.hasCpuShares && "cpu shares",
    !cgroups.hasCpuset && "cpuset",
    !hasBlkioWeight && version === 2 && "io.weight",
    !hasBlkioWeightDevice && version === 2 && "io.weight (per device)",
    ...(hasBlkioThrottle ? [] : throttles),
  ];
  return missing.filter((what) => what !== false).map((what) => `WARNING: No ${what} support`);
}

/** The runtime that containers get if they name none. It is only crun while crun starts them. */
function runtimeInUse(configured: string, crunFailure: string | undefined) {
  if (configured !== "crun" || crunFailure === undefined) return { name: configured, warnings: [] };
  const warning = `WARNING: runc started the last container, because crun could not: ${JSON.stringify(crunFailure)}`;
  return { name: "runc", warnings: [warning] };
}

/**
 * Warnings about an even number of managers. Docker only warns of two. One manager less would survive the loss of as
 * many hosts.
 */
export function managerWarnings({ managers }: Pick<SwarmInfo, "managers">): readonly string[] {
  if (managers === 0 || managers % 2 === 1) return [];
  const gain = managers === 2 ? "nothing can change while the first one is away" : "one of them has no vote";
  return [`WARNING: the swarm has ${managers} managers, and ${gain}. Better have ${managers + 1} or ${managers - 1}`];
}

function registryConfig(settings: ApiSettings): Readonly<Record<string, unknown>> {
  const mirrors = settings.registryMirrors;
  const isRange = (entry: string) => entry.includes("/");
  return {
    IndexConfigs: {
      "docker.io": { Name: "docker.io", Mirrors: mirrors, Secure: true, Official: true },
      ...Object.fromEntries(
        settings.insecureRegistries
          .filter((entry) => !isRange(entry))
          .map((name) => [name, { Name: name, Mirrors: [], Secure: false, Official: false }]),
      ),
    },
    InsecureRegistryCIDRs: ["::1/128", "127.0.0.0/8", ...settings.insecureRegistries.filter(isRange)],
    Mirrors: mirrors.length === 0 ? null : mirrors,
  };
}

function appArmorOption(templatePath: string): string {
  return templatePath === "" ? "name=apparmor" : `name=apparmor,profile=${templatePath}`;
}

function tunnelWarnings(problem = ""): readonly string[] {
  if (problem === "") return [];
  const advice = "Fix that and run 'weft underlay enable', or accept it with 'weft underlay disable'";
  return [`WARNING: overlay traffic leaves this swarm's public address unencrypted: ${problem}. ${advice}`];
}
