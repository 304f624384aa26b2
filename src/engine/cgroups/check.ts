import { EngineError } from "../../base/errors.ts";
import { parseCpuList } from "./cpu-list.ts";
import type { CgroupFacts, Resources } from "./model.ts";

const minimumMemoryBytes = 6 << 20;

/**
 * Refuses limits that contradict each other or the host, and drops unsupported ones with a warning. Pure. compat:
 * Docker's sentences in Docker's order.
 * @throws {EngineError} `invalid`.
 */
export function checkResources(
  requested: Resources,
  facts: CgroupFacts,
  isUpdate = false,
): { readonly resources: Resources; readonly warnings: readonly string[] } {
  const warnings: string[] = [];
  const drop = (missing: boolean, what: string, discarded: string, without: Partial<Resources>) => {
    if (!missing) return {};
    warnings.push(
      `Your kernel does not support ${what} or the cgroup is not mounted. ${discarded}`.replace(
        "OomKillDisable or the cgroup is not mounted.",
        "OomKillDisable.",
      ),
    );
    return without;
  };
  checkMemory(requested, isUpdate);
  const memory = {
    ...drop(
      requested.memoryBytes > 0 && requested.memorySwapBytes !== -1 && !facts.hasSwapLimit,
      "swap limit capabilities",
      "Memory limited without swap.",
      { memorySwapBytes: -1 },
    ),
    ...drop(
      requested.memorySwappiness !== undefined && requested.memorySwappiness !== -1 && !facts.hasSwappiness,
      "memory swappiness capabilities",
      "Memory swappiness discarded.",
      { memorySwappiness: undefined },
    ),
    ...drop(
      requested.memoryReservationBytes > 0 && !facts.hasMemoryReservation,
      "memory soft limit capabilities",
      "Limitation discarded.",
      { memoryReservationBytes: 0 },
    ),
    ...drop(requested.oomKillDisable && !facts.hasOomKillDisable, "OomKillDisable", "OomKillDisable discarded.", {
      oomKillDisable: false,
    }),
  };
  if (requested.oomKillDisable && facts.hasOomKillDisable && requested.memoryBytes === 0) {
    warnings.push(
      "OOM killer is disabled for the container, but no memory limit is set, this can result in the system running out of resources.",
    );
  }
  drop((requested.pidsLimit ?? 0) > 0 && !facts.hasPids, "pids limit capabilities", "PIDs limit discarded.", {});
  // Left out where the kernel has no pids cgroup: the runtime would write even "no limit" there, and fail.
  const pids = facts.hasPids ? {} : { pidsLimit: undefined };
  checkCpu(requested, facts);
  const cpu = {
    ...drop(requested.cpuShares > 0 && !facts.hasCpuShares, "CPU shares", "Shares discarded.", { cpuShares: 0 }),
    ...drop(
      (requested.cpuPeriodUs !== 0 || requested.cpuQuotaUs !== 0) && !facts.hasCpuQuota,
      "CPU cfs period/quota",
      "Period and quota discarded.",
      { cpuPeriodUs: 0, cpuQuotaUs: 0 },
    ),
    ...drop(
      (requested.cpusetCpus !== "" || requested.cpusetMems !== "") && !facts.hasCpuset,
      "cpuset",
      "Cpuset discarded.",
      {
        cpusetCpus: "",
        cpusetMems: "",
      },
    ),
  };
  checkBlkio(requested);
  const discarded = (list: readonly unknown[], has: boolean) => list.length > 0 && !has;
  const blkio = {
    ...drop(requested.blkioWeight > 0 && !facts.hasBlkioWeight, "Block I/O weight", "Weight discarded.", {
      blkioWeight: 0,
    }),
    ...drop(
      discarded(requested.blkioWeightDevices, facts.hasBlkioWeightDevice),
      "Block I/O weight_device",
      "Weight-device discarded.",
      { blkioWeightDevices: [] },
    ),
    ...drop(
      discarded(requested.blkioReadBps, facts.hasBlkioThrottle),
      "BPS Block I/O read limit",
      "Block I/O BPS read limit discarded.",
      { blkioReadBps: [] },
    ),
    ...drop(
      discarded(requested.blkioWriteBps, facts.hasBlkioThrottle),
      "BPS Block I/O write limit",
      "Block I/O BPS write limit discarded.",
      { blkioWriteBps: [] },
    ),
    ...drop(
      discarded(requested.blkioReadIops, facts.hasBlkioThrottle),
      "IOPS Block read limit",
      "Block I/O IOPS read limit discarded.",
      { blkioReadIops: [] },
    ),
    ...drop(
      discarded(requested.blkioWriteIops, facts.hasBlkioThrottle),
      "IOPS Block write limit",
      "Block I/O IOPS write limit discarded.",
      { blkioWriteIops: [] },
    ),
  };
  return { resources: { ...requested, ...memory, ...pids, ...cpu, ...blkio }, warnings };
}

function refuse(text: string): never {
  throw new EngineError("invalid", text);
}

function checkMemory(requested: Resources, isUpdate: boolean): void {
  const {
    memoryBytes: memory,
    memorySwapBytes: swap,
    memoryReservationBytes: reservation,
    memorySwappiness,
  } = requested;
  if (memory !== 0 && memory < minimumMemoryBytes) refuse("Minimum memory limit allowed is 6MB");
  if (memory > 0 && swap > 0 && swap < memory) {
    refuse("Minimum memoryswap limit should be larger than memory limit, see usage");
  }
  if (memory === 0 && swap > 0 && !isUpdate) {
    refuse("You should always set the Memory limit when using Memoryswap limit, see usage");
  }
  if (memorySwappiness !== undefined && (memorySwappiness < -1 || memorySwappiness > 100)) {
    refuse(`Invalid value: ${memorySwappiness}, valid memory swappiness range is 0-100`);
  }
  if (reservation > 0 && reservation < minimumMemoryBytes) refuse("Minimum memory reservation allowed is 6MB");
  if (memory > 0 && reservation > 0 && memory < reservation) {
    refuse("Minimum memory limit can not be less than memory reservation limit, see usage");
  }
}

function checkCpu(requested: Resources, facts: CgroupFacts): void {
  const { nanoCpus, cpuPeriodUs, cpuQuotaUs, cpuRealtimePeriodUs, cpuRealtimeRuntimeUs } = requested;
  if (nanoCpus > 0 && cpuPeriodUs > 0) refuse("Conflicting options: Nano CPUs and CPU Period cannot both be set");
  if (nanoCpus > 0 && cpuQuotaUs > 0) refuse("Conflicting options: Nano CPUs and CPU Quota cannot both be set");
  if (nanoCpus < 0 || nanoCpus > facts.cpuCount * 1e9) {
    const count = facts.cpuCount;
    refuse(`range of CPUs is from 0.01 to ${count}.00, as there are only ${count} CPUs available`);
  }
  if (cpuPeriodUs !== 0 && (cpuPeriodUs < 1000 || cpuPeriodUs > 1_000_000)) {
    refuse("CPU cfs period can not be less than 1ms (i.e. 1000) or larger than 1s (i.e. 1000000)");
  }
  if (cpuQuotaUs > 0 && cpuQuotaUs < 1000) refuse("CPU cfs quota can not be less than 1ms (i.e. 1000)");
  if (cpuRealtimePeriodUs !== 0 || cpuRealtimeRuntimeUs !== 0) {
    if (!facts.hasCpuRealtime) refuse("Your kernel does not support CPU real-time scheduler");
    if (cpuRealtimePeriodUs !== 0 && cpuRealtimeRuntimeUs !== 0 && cpuRealtimeRuntimeUs > cpuRealtimePeriodUs) {
      refuse("cpu real-time runtime cannot be higher than cpu real-time period");
    }
  }
  checkList(requested.cpusetCpus, facts.cpus, "cpuset cpus", "CPUs");
  checkList(requested.cpusetMems, facts.memoryNodes, "cpuset mems", "memory nodes");
}

function checkList(requested: string, available: string, field: string, what: string): void {
  const wanted =
    parseCpuList(requested) ?? refuse(`Invalid value ${requested} for ${field}: invalid format: ${requested}`);
  const have = parseCpuList(available) ?? new Set();
  if ([...wanted].some((number) => !have.has(number))) {
    refuse(`Requested ${what} are not available - requested ${requested}, available: ${available}`);
  }
}

function checkBlkio({ blkioWeight }: Resources): void {
  if (blkioWeight !== 0 && (blkioWeight < 10 || blkioWeight > 1000)) refuse("Range of blkio weight is from 10 to 1000");
}
