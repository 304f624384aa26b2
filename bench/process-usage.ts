// Reads from /proc what a daemon has used so far.
import { readdirSync, readFileSync, writeFileSync } from "node:fs";

/** The unit of times in /proc/PID/stat (USER_HZ is 100 on all supported processors). */
const tickMs = 10;

export interface Usage {
  /** CPU time of all threads, and of child processes that have ended, such as iptables. */
  readonly cpuMs: number;
  readonly residentMiB: number;
  /** The traffic that the daemon's host has sent on `eth0`. */
  readonly sentBytes: number;
  readonly sentPackets: number;
}

export function usageOf(pid: number): Usage {
  const read = (file: string) => readFileSync(`/proc/${pid}/${file}`, "utf8");
  const traffic = (/eth0:(.*)/.exec(read("net/dev"))?.[1] ?? "").trim().split(/\s+/);
  return {
    cpuMs: cpuMsOf(pid),
    residentMiB: Number(/VmRSS:\s*(\d+)/.exec(read("status"))?.[1]) / 1024,
    sentBytes: Number(traffic[8]),
    sentPackets: Number(traffic[9]),
  };
}

export function cpuMsOf(pid: number | string): number {
  // proc(5): utime, stime, cutime and cstime are the fields 14 to 17. The name in field 2 may contain spaces.
  const times = readFileSync(`/proc/${pid}/stat`, "utf8")
    .replace(/^.*\) /, "")
    .split(" ")
    .slice(11, 15);
  return times.reduce((sum, ticks) => sum + Number(ticks) * tickMs, 0);
}

/** The CPU time of the containerd and the shims of the daemon with this exec root, with their ended children. */
export function helpersCpuMs(execRoot: string): number {
  let totalMs = 0;
  for (const pid of readdirSync("/proc").filter((name) => /^\d+$/.test(name))) {
    try {
      const [program = "", ...words] = readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0");
      const isHelper = program.includes("containerd") && words.some((word) => word.startsWith(`${execRoot}/`));
      if (isHelper) totalMs += cpuMsOf(pid);
    } catch {
      // The process has ended.
    }
  }
  return totalMs;
}

/** The largest resident set of a process since the last call. */
export function takePeakMiB(pid: number): number {
  const peakKiB = Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]);
  // proc(5): this value resets the peak.
  writeFileSync(`/proc/${pid}/clear_refs`, "5");
  return peakKiB / 1024;
}
