// Reads from /proc what a daemon has used so far.
import { readFileSync } from "node:fs";

/** The unit of times in /proc/PID/stat (USER_HZ is 100 on all supported processors). */
const tickMs = 10;

export interface Usage {
  /** Processor time of all threads, and of child processes that have ended, such as iptables. */
  readonly cpuMs: number;
  readonly residentMiB: number;
  /** The traffic that the daemon's host has sent on `eth0`. */
  readonly sentBytes: number;
  readonly sentPackets: number;
}

export function usageOf(pid: number): Usage {
  const read = (file: string) => readFileSync(`/proc/${pid}/${file}`, "utf8");
  // proc(5): utime, stime, cutime and cstime are the fields 14 to 17. The name in field 2 may contain spaces.
  const times = read("stat")
    .replace(/^.*\) /, "")
    .split(" ")
    .slice(11, 15);
  const traffic = (/eth0:(.*)/.exec(read("net/dev"))?.[1] ?? "").trim().split(/\s+/);
  return {
    cpuMs: times.reduce((sum, ticks) => sum + Number(ticks) * tickMs, 0),
    residentMiB: Number(/VmRSS:\s*(\d+)/.exec(read("status"))?.[1]) / 1024,
    sentBytes: Number(traffic[8]),
    sentPackets: Number(traffic[9]),
  };
}
