import { readOrUndefined } from "../../../lib/base/read-text.ts";

/** The state of IPv6 in weftd's namespace. It is absent if the kernel lacks it, or was booted with `ipv6.disable=1`. */
export function hostIpv6(): "on" | "off" | "absent" {
  const disabled = readOrUndefined("/proc/sys/net/ipv6/conf/all/disable_ipv6");
  if (disabled === undefined) return "absent";
  return disabled.trim() === "0" ? "on" : "off";
}

/** Whether bridged frames pass netfilter in weftd's own namespace. The file exists once br_netfilter is loaded. */
export function filtersBridgedFrames(tables: "iptables" | "ip6tables" = "iptables"): boolean {
  return readOrUndefined(`/proc/sys/net/bridge/bridge-nf-call-${tables}`)?.trim() === "1";
}
