import { readFileSync } from "node:fs";
import { isMissing } from "../../../lib/base/missing.ts";
import { type PortRange, parsePortRange } from "./plan.ts";

/** The range for free host ports; the kernel's default if there is no such file. */
export function ephemeralPorts(): PortRange {
  try {
    return parsePortRange(readFileSync("/proc/sys/net/ipv4/ip_local_port_range", "utf8"));
  } catch (error) {
    if (!isMissing(error)) throw error;
    return parsePortRange("");
  }
}
