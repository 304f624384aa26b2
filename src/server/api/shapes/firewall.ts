import type { FirewallReport } from "../../../core/network/mod.ts";

/** The contract names a port's service only in the text of `container`. */
export function firewallJson(report: FirewallReport) {
  return { ...report, ports: report.ports.map(({ service: _, ...port }) => port) };
}
