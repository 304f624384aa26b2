// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import * as z from "zod";
import {
  type DeviceLimit,
  type DeviceMapping,
  type DeviceRequest,
  type Resources,
  type Ulimit,
  withDefaultUlimits,
} from "../../../core/engine/mod.ts";
import { flag, integer, optionalInteger, text } from "../../../lib/api/go-json.ts";
import { invalid } from "../../../lib/base/errors.ts";
import { listOf } from "./swarm-fields.ts";

export const ulimitList = listOf(
  z
    .object({ Name: text, Soft: integer, Hard: integer })
    .transform(({ Name: name, Soft: soft, Hard: hard }): Ulimit => ({ name, soft, hard })),
);
const weights = listOf(z.object({ Path: text, Weight: integer }));
const rates = listOf(z.object({ Path: text, Rate: integer }));

/** The fields of Docker's `Resources`, which are a part of `HostConfig`, and the body of an update. */
export const resourceFields = {
  Memory: integer,
  MemorySwap: integer,
  MemoryReservation: integer,
  MemorySwappiness: optionalInteger,
  KernelMemory: integer,
  OomKillDisable: flag,
  NanoCpus: integer,
  CpuShares: integer,
  CpuPeriod: integer,
  CpuQuota: integer,
  CpuRealtimePeriod: integer,
  CpuRealtimeRuntime: integer,
  CpusetCpus: text,
  CpusetMems: text,
  PidsLimit: optionalInteger,
  BlkioWeight: integer,
  BlkioWeightDevice: weights,
  BlkioDeviceReadBps: rates,
  BlkioDeviceWriteBps: rates,
  BlkioDeviceReadIOps: rates,
  BlkioDeviceWriteIOps: rates,
};

export const confinementFields = {
  Ulimits: ulimitList,
  Devices: listOf(z.object({ PathOnHost: text, PathInContainer: text, CgroupPermissions: text })),
  DeviceRequests: listOf(
    z.object({
      Driver: text,
      Count: integer,
      DeviceIDs: listOf(z.string()),
      Capabilities: listOf(listOf(z.string())),
      Options: z
        .record(z.string(), z.string())
        .nullish()
        .transform((value): Readonly<Record<string, string>> => value ?? {}),
    }),
  ),
  DeviceCgroupRules: listOf(z.string()),
  OomScoreAdj: integer,
  CgroupParent: text,
  CgroupnsMode: text,
  MaskedPaths: z.array(z.string()).nullish(),
  ReadonlyPaths: z.array(z.string()).nullish(),
  Annotations: z
    .record(z.string(), z.string())
    .nullish()
    .transform((value): Readonly<Record<string, string>> => value ?? {}),
};

const resourceBody = z.object(resourceFields);
const confinementBody = z.object(confinementFields);

/** Parses the limits. The engine checks them against the kernel. Pure. */
export function parseResources(body: z.output<typeof resourceBody>): Resources {
  return {
    memoryBytes: body.Memory,
    memorySwapBytes: body.MemorySwap,
    memoryReservationBytes: body.MemoryReservation,
    // compat: the CLI always sends -1, which means "not set".
    memorySwappiness: body.MemorySwappiness === -1 ? undefined : body.MemorySwappiness,
    oomKillDisable: body.OomKillDisable,
    nanoCpus: body.NanoCpus,
    cpuShares: body.CpuShares,
    cpuPeriodUs: body.CpuPeriod,
    cpuQuotaUs: body.CpuQuota,
    cpuRealtimePeriodUs: body.CpuRealtimePeriod,
    cpuRealtimeRuntimeUs: body.CpuRealtimeRuntime,
    cpusetCpus: body.CpusetCpus,
    cpusetMems: body.CpusetMems,
    pidsLimit: body.PidsLimit,
    blkioWeight: body.BlkioWeight,
    blkioWeightDevices: body.BlkioWeightDevice.map(({ Path, Weight }): DeviceLimit => ({ path: Path, value: Weight })),
    blkioReadBps: body.BlkioDeviceReadBps.map(rateOf),
    blkioWriteBps: body.BlkioDeviceWriteBps.map(rateOf),
    blkioReadIops: body.BlkioDeviceReadIOps.map(rateOf),
    blkioWriteIops: body.BlkioDeviceWriteIOps.map(rateOf),
  };
}

/** Replaces both values that clients send for "no limit", 0 and -1, by `none`. */
export function limitOr(sent: number | undefined, none: 0 | -1): number | undefined {
  return sent !== undefined && sent <= 0 ? none : sent;
}

function rateOf({ Path, Rate }: { readonly Path: string; readonly Rate: number }): DeviceLimit {
  return { path: Path, value: Rate };
}

interface Confinement {
  readonly ulimits: readonly Ulimit[];
  readonly devices: readonly DeviceMapping[];
  readonly deviceRequests?: readonly DeviceRequest[];
  readonly deviceRules: readonly string[];
  readonly oomScoreAdjustment: number;
  readonly cgroupParent: string;
  readonly annotations: Readonly<Record<string, string>>;
  readonly maskedPaths?: readonly string[];
  readonly readonlyPaths?: readonly string[];
}

/**
 * Parses limits, devices and similar settings. `defaultUlimits` are the daemon's, for names that the container does not
 * set. Pure.
 */
export function parseConfinement(
  body: z.output<typeof confinementBody>,
  defaultUlimits: readonly Ulimit[],
): Confinement {
  return {
    ulimits: withDefaultUlimits(body.Ulimits, defaultUlimits),
    devices: body.Devices.map(parseDevice),
    ...(body.DeviceRequests.length === 0 ? {} : { deviceRequests: body.DeviceRequests.map(parseDeviceRequest) }),
    deviceRules: body.DeviceCgroupRules,
    oomScoreAdjustment: body.OomScoreAdj,
    cgroupParent: body.CgroupParent,
    annotations: body.Annotations,
    ...(body.MaskedPaths === undefined || body.MaskedPaths === null ? {} : { maskedPaths: body.MaskedPaths }),
    ...(body.ReadonlyPaths === undefined || body.ReadonlyPaths === null ? {} : { readonlyPaths: body.ReadonlyPaths }),
  };
}

function parseDeviceRequest(body: z.output<typeof confinementFields.DeviceRequests>[number]): DeviceRequest {
  const { Driver: driver, Count: count, DeviceIDs: deviceIds, Capabilities: capabilities, Options: options } = body;
  return { driver, count, deviceIds, capabilities, options };
}

function parseDevice(body: {
  readonly PathOnHost: string;
  readonly PathInContainer: string;
  readonly CgroupPermissions: string;
}): DeviceMapping {
  const { PathOnHost: hostPath, PathInContainer, CgroupPermissions: permissions } = body;
  if (!/^[rwm]*$/.test(permissions)) throw invalid(`invalid device mode: ${permissions}`);
  return {
    hostPath,
    containerPath: PathInContainer === "" ? hostPath : PathInContainer,
    permissions: permissions === "" ? "rwm" : permissions,
  };
}
