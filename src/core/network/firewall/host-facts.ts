import { readFileSync } from "node:fs";
import { isMissing } from "../../../lib/base/missing.ts";

/** The state of IPv6 in weftd's namespace. It is absent if the kernel lacks it, or was booted with `ipv6.disable=1`. */
export function hostIpv6(): "on" | "off" | "absent" {
  try {
    return readFileSync("/proc/sys/net/ipv6/conf/all/disable_ipv6", "utf8").trim() === "0" ? "on" : "off";
  } catch (error) {
    if (!isMissing(error)) throw error;
    return "absent";
  }
}

/** Whether bridged frames pass netfilter in weftd's own namespace. The file exists once br_netfilter is loaded. */
export function filtersBridgedFrames(tables: "iptables" | "ip6tables" = "iptables"): boolean {
  try {
    return readFileSync(`/proc/sys/net/bridge/bridge-nf-call-${tables}`, "utf8").trim() === "1";
  } catch (error) {
    if (!isMissing(error)) throw error;
    return false;
  }
}
