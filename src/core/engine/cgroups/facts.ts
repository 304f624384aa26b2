import { existsSync, readdirSync, readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { isMissing, unless } from "../../../lib/base/missing.ts";
import type { CgroupFacts } from "./model.ts";

const root = "/sys/fs/cgroup";

let known: CgroupFacts | undefined;

/** The facts are read only once, because the kernel's features do not change. */
export function cgroupFacts(): CgroupFacts {
  known ??= existsSync(`${root}/cgroup.controllers`) ? unifiedFacts() : legacyFacts();
  return known;
}

function legacyFacts(): CgroupFacts {
  const has = (path: string) => existsSync(`${root}/${path}`);
  return {
    version: 1,
    ...numbers(text("cpuset/cpuset.cpus"), text("cpuset/cpuset.mems")),
    hasMemoryLimit: has("memory/memory.limit_in_bytes"),
    hasSwapLimit: has("memory/memory.memsw.limit_in_bytes"),
    hasMemoryReservation: has("memory/memory.soft_limit_in_bytes"),
    hasSwappiness: has("memory/memory.swappiness"),
    hasOomKillDisable: has("memory/memory.oom_control"),
    hasPids: has("pids"),
    hasCpuQuota: has("cpu/cpu.cfs_quota_us"),
    hasCpuShares: has("cpu/cpu.shares"),
    hasCpuset: has("cpuset"),
    hasCpuRealtime: has("cpu/cpu.rt_runtime_us"),
    hasBlkioWeight: has("blkio/blkio.weight") || has("blkio/blkio.bfq.weight"),
    hasBlkioWeightDevice: has("blkio/blkio.weight_device") || has("blkio/blkio.bfq.weight_device"),
    hasBlkioThrottle: has("blkio/blkio.throttle.read_bps_device"),
  };
}

function unifiedFacts(): CgroupFacts {
  const controllers = new Set(text("cgroup.controllers").split(" "));
  return {
    version: 2,
    ...numbers(text("cpuset.cpus.effective"), text("cpuset.mems.effective")),
    hasMemoryLimit: controllers.has("memory"),
    hasSwapLimit: controllers.has("memory") && isSwapAccounted(),
    hasMemoryReservation: controllers.has("memory"),
    // Version 2 has neither.
    hasSwappiness: false,
    hasOomKillDisable: false,
    hasPids: controllers.has("pids"),
    hasCpuQuota: controllers.has("cpu"),
    hasCpuShares: controllers.has("cpu"),
    hasCpuset: controllers.has("cpuset"),
    hasCpuRealtime: false,
    hasBlkioWeight: controllers.has("io"),
    hasBlkioWeightDevice: controllers.has("io"),
    hasBlkioThrottle: controllers.has("io"),
  };
}

/** False with `swapaccount=0`. The root group has no limits, so another one must show it. */
function isSwapAccounted(): boolean {
  const limited = [".", ...readdirSync(root)].find((group) => existsSync(`${root}/${group}/memory.max`));
  return limited === undefined || existsSync(`${root}/${limited}/memory.swap.max`);
}

function numbers(cpus: string, memoryNodes: string): Pick<CgroupFacts, "cpuCount" | "cpus" | "memoryNodes"> {
  const cpuCount = availableParallelism();
  return {
    cpuCount,
    cpus: cpus === "" ? `0-${cpuCount - 1}` : cpus,
    memoryNodes: memoryNodes === "" ? "0" : memoryNodes,
  };
}

function text(path: string): string {
  return unless(isMissing, () => readFileSync(`${root}/${path}`, "latin1"))?.trim() ?? "";
}
