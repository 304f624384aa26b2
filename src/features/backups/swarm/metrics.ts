import { EngineError } from "../../../lib/base/errors.ts";
import type { Metric } from "../../../lib/base/meter.ts";
import type { BackupItem, BackupOverview, Swarm } from "../../../swarm/shared/mod.ts";

type Series = readonly [{ readonly kind: string; readonly volume: string; readonly service: string }, number];

export async function backupMetrics({ swarm }: { readonly swarm: Swarm }): Promise<readonly Metric[]> {
  const metric = {
    name: "weft_backup_age_seconds",
    help: "Age of the last good backup of a volume or of the swarm's records; on managers",
  };
  try {
    const backups = await swarm.control().backups();
    return [{ ...metric, series: backups === undefined ? [] : backupAges(backups, Date.now()) }];
  } catch (error) {
    // This node is no manager.
    if (error instanceof EngineError) return [{ ...metric, series: [] }];
    throw error;
  }
}

/** The age in seconds of each last good backup. A volume that a label leaves out has none. Pure. */
export function backupAges(backups: Pick<BackupOverview, "records" | "volumes">, nowMs: number): readonly Series[] {
  const seriesOf = ({ intervalMs, status: { savedAt } }: BackupItem, labels: Series[0]): readonly Series[] =>
    intervalMs === undefined || savedAt === null ? [] : [[labels, Math.max(0, nowMs - Date.parse(savedAt)) / 1000]];
  return [
    ...seriesOf(backups.records, { kind: "records", volume: "", service: "" }),
    // The services tell unrelated volumes of one name apart. The node would too, but it changes with a move.
    ...backups.volumes.flatMap((one) =>
      seriesOf(one, { kind: "volume", volume: one.name, service: one.services.toSorted().join(",") }),
    ),
  ];
}
