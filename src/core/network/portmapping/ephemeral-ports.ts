import { readOrUndefined } from "../../../lib/base/read-text.ts";
import { type PortRange, parsePortRange } from "./plan.ts";

/** The range for free host ports; the kernel's default if there is no such file. */
export function ephemeralPorts(): PortRange {
  return parsePortRange(readOrUndefined("/proc/sys/net/ipv4/ip_local_port_range") ?? "");
}
