import { type ContainerRecord, type HostSpec, linksOf, maskedPaths, readonlyPaths } from "../../../core/engine/mod.ts";
import { getOwn, setOwn } from "../../../lib/base/records.ts";

// Docker's defaults (recorded from 28.5) for fields that the client has left out.
const defaults = {
  Binds: null,
  ContainerIDFile: "",
  PortBindings: {},
  VolumeDriver: "",
  VolumesFrom: null,
  ConsoleSize: [0, 0],
  CapAdd: null,
  CapDrop: null,
  Dns: null,
  DnsOptions: null,
  DnsSearch: null,
  ExtraHosts: null,
  GroupAdd: null,
  Cgroup: "",
  SecurityOpt: null,
  UsernsMode: "",
  Runtime: "runc",
  Isolation: "",
  BlkioWeightDevice: null,
  BlkioDeviceReadBps: null,
  BlkioDeviceWriteBps: null,
  BlkioDeviceReadIOps: null,
  BlkioDeviceWriteIOps: null,
  Devices: null,
  DeviceCgroupRules: null,
  DeviceRequests: null,
  CpuCount: 0,
  CpuPercent: 0,
  IOMaximumIOps: 0,
  IOMaximumBandwidth: 0,
  MaskedPaths: maskedPaths,
  ReadonlyPaths: readonlyPaths,
} as const;

/**
 * The settings that are shown as the client has sent them, because an empty list and a missing one look different, and
 * ports and mounts have several spellings. All others are shown as they are in force.
 */
const asSent = [
  ...[
    "Annotations",
    "Binds",
    "CapAdd",
    "CapDrop",
    "Cgroup",
    "ConsoleSize",
    "ContainerIDFile",
    "CpuCount",
    "CpuPercent",
  ],
  ...["BlkioDeviceReadBps", "BlkioDeviceReadIOps", "BlkioDeviceWriteBps", "BlkioDeviceWriteIOps", "BlkioWeightDevice"],
  ...["DeviceCgroupRules", "DeviceRequests", "Devices", "Dns", "DnsOptions", "DnsSearch", "ExtraHosts", "GroupAdd"],
  ...["IOMaximumBandwidth", "IOMaximumIOps", "Init", "Isolation", "KernelMemory", "MaskedPaths", "Mounts"],
  ...["PortBindings", "ReadonlyPaths", "Runtime", "SecurityOpt", "StorageOpt", "Sysctls", "Tmpfs", "UsernsMode"],
  ...["VolumeDriver", "VolumesFrom"],
];

/** The lists of limits for block devices, by Docker's names and ours. */
export const deviceLimitFields = [
  ["BlkioWeightDevice", "blkioWeightDevices"],
  ["BlkioDeviceReadBps", "blkioReadBps"],
  ["BlkioDeviceWriteBps", "blkioWriteBps"],
  ["BlkioDeviceReadIOps", "blkioReadIops"],
  ["BlkioDeviceWriteIOps", "blkioWriteIops"],
] as const;

type Json = Readonly<Record<string, unknown>>;

/** The part of a sent `HostConfig` that is kept for inspect. */
export function shownHostConfig(sent: Json): Json {
  return Object.fromEntries(
    asSent.flatMap((field) => (getOwn(sent, field) === undefined ? [] : [[field, getOwn(sent, field)]])),
  );
}

/** The settings of a container, completed with Docker's defaults. */
export function completeHostConfig(record: ContainerRecord, facts: { readonly cgroupVersion: "1" | "2" }): Json {
  const { host, networkMode } = record.spec;
  // Records of release 0.1.0 have all that the client sent.
  const sent = shownHostConfig(record.spec.rawHostConfig);
  const out: Record<string, unknown> = { ...defaults };
  for (const [field, value] of Object.entries(sent)) {
    const isLeftOut = value === null || (value === "" && getOwn(out, field) !== undefined);
    if (!isLeftOut) setOwn(out, field, value);
  }
  const isLinked = linksOf(record.spec).length > 0;
  Object.assign(out, limitsOf(host), {
    AutoRemove: host.autoRemove,
    CgroupParent: host.cgroupParent,
    CgroupnsMode: host.cgroupNamespace,
    IpcMode: host.ipcMode,
    Links: isLinked ? host.links.map((link) => linkPath(link, record.name)) : null,
    LogConfig: { Type: host.logDriver, Config: host.logOptions },
    NetworkMode: record.spec.disconnectedMode ?? networkMode,
    OomScoreAdj: host.oomScoreAdjustment,
    PidMode: host.pidMode,
    Privileged: host.privileged,
    PublishAllPorts: host.publishAll,
    ReadonlyRootfs: host.readonlyRootfs,
    RestartPolicy: { Name: host.restartPolicy.name, MaximumRetryCount: host.restartPolicy.maximumRetryCount },
    SecurityOpt: securityOptionsOf(host, out["SecurityOpt"]),
    ShmSize: host.shmSizeBytes,
    Ulimits: host.ulimits.map(ulimitJson),
    UTSMode: host.utsMode,
    ...(host.umask === undefined ? {} : { Umask: host.umask }),
  });
  for (const [field, kind] of deviceLimitFields) {
    const name = kind === "blkioWeightDevices" ? "Weight" : "Rate";
    const limits = host.resources[kind].map(({ path, value }) => ({ Path: path, [name]: value }));
    if (limits.length > 0 || out[field] !== null) out[field] = limits;
  }
  if (host.runtime !== undefined && !sent["Runtime"]) out["Runtime"] = host.runtime;
  // compat: cgroup version 2 does not have this setting.
  if (facts.cgroupVersion === "2") out["OomKillDisable"] = null;
  if (host.privileged || unmasked(host.securityOptions)) Object.assign(out, { MaskedPaths: null, ReadonlyPaths: null });
  return out;
}

/**
 * compat: a container that shares the host's processes gets `label=disable`, so that no SELinux label separates them.
 * An empty list from the client stays empty. The daemon's `--no-new-privileges` is not shown, because audits take any
 * option here for a sign of SELinux.
 */
function securityOptionsOf(host: HostSpec, sent: unknown): unknown {
  const { securityOptions, ownSecurityOptions = securityOptions, privileged, pidMode, ipcMode } = host;
  if (ownSecurityOptions.length > 0) return ownSecurityOptions;
  const isUnlabelled = privileged || pidMode === "host" || ipcMode === "host";
  return (sent ?? null) === null && isUnlabelled ? ["label=disable"] : (sent ?? null);
}

function unmasked(options: readonly string[]): boolean {
  return options.some((option) => /^systempaths[=:]unconfined$/.test(option));
}

function ulimitJson({ name, soft, hard }: HostSpec["ulimits"][number]) {
  return { Hard: hard, Name: name, Soft: soft };
}

/** The limits that are in force now, after updates and without unsupported ones. */
function limitsOf({ resources }: HostSpec): Json {
  return {
    Memory: resources.memoryBytes,
    MemorySwap: resources.memorySwapBytes,
    MemoryReservation: resources.memoryReservationBytes,
    MemorySwappiness: resources.memorySwappiness ?? null,
    NanoCpus: resources.nanoCpus,
    CpuShares: resources.cpuShares,
    CpuPeriod: resources.cpuPeriodUs,
    CpuQuota: resources.cpuQuotaUs,
    CpuRealtimePeriod: resources.cpuRealtimePeriodUs,
    CpuRealtimeRuntime: resources.cpuRealtimeRuntimeUs,
    CpusetCpus: resources.cpusetCpus,
    CpusetMems: resources.cpusetMems,
    BlkioWeight: resources.blkioWeight,
    // compat: 0 shows that an update removed a limit.
    PidsLimit: (resources.pidsLimit ?? -1) < 0 ? null : resources.pidsLimit,
    OomKillDisable: resources.oomKillDisable,
  };
}

/** Writes the link `other:alias` in Docker's form: `/other:/me/alias`. */
function linkPath(link: string, name: string): string {
  const [other = "", alias = other] = link.split(":");
  return `/${other.replace(/^\//, "")}:/${name}/${alias.slice(alias.lastIndexOf("/") + 1)}`;
}
