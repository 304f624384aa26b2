import type { Host } from "../model/host.ts";
import type { ServicesPart } from "../services/wire.ts";
import { EgressHostTable } from "./host-table.ts";
import { EgressRoutes } from "./task-routes.ts";

export type EgressPart = ReturnType<typeof wireEgress>;

export function wireEgress(parts: Host & ServicesPart) {
  const egressTable = new EgressHostTable(parts.kernel);
  const egress = new EgressRoutes({ ...parts, hostTable: egressTable, records: parts.discovery.records });
  return { egressTable, egress };
}
