import {
  type ContainerRecord,
  type ContainerStatistics,
  type Meters,
  ratesBetween,
} from "../../../../core/engine/mod.ts";
import { getOwn } from "../../../../lib/base/records.ts";
import type { TaskUsage } from "../../contract/mod.ts";
import type { ApiModules } from "../../modules.ts";

interface Modules {
  readonly containers: Pick<ApiModules["containers"], "list"> & {
    readonly usage: Pick<ApiModules["containers"]["usage"], "statistics" | "meters">;
  };
  readonly clock: Pick<ApiModules["clock"], "sleep" | "wall">;
}

export type MeasuredTask = TaskUsage & { readonly taskId: string };

interface Sample {
  /** By the containers' ids. Those that do not run are left out. */
  readonly statistics: ReadonlyMap<string, ContainerStatistics>;
  readonly meters: Meters;
}

/** A rate needs this long, because CPU limits and queues release their work in bursts. */
const periodMs = 500;
/** One period of a CPU limit, which is enough to see that nothing happens. */
const idlePeriodMs = 100;
const idleCpuPercent = 1;
/** About one small packet in the whole period. */
const idleBytesPerSecond = 200;

/** Measures those of the tasks that run on this node, as `docker stats` does. It ends early if all of them are idle. */
export async function measureTasks(
  modules: Modules,
  taskIds: readonly string[],
  signal: AbortSignal,
): Promise<readonly MeasuredTask[]> {
  const wanted = new Set(taskIds);
  const records = modules.containers.list().filter(({ spec }) => spec.task !== undefined && wanted.has(spec.task.id));
  const first = await takeSample(modules, records);

  await modules.clock.sleep(idlePeriodMs, signal);
  const second = await takeSample(modules, records);
  const early = usageBetween(records, first, second);
  const nowMs = modules.clock.wall().getTime();
  const isUsuallyIdle = records.every((record) => isIdleOnAverage(record, second, nowMs));
  if (isUsuallyIdle && early.every(isIdle) && !wasThrottled(first, second)) return early;

  await modules.clock.sleep(periodMs - idlePeriodMs, signal);
  return usageBetween(records, first, await takeSample(modules, records));
}

async function takeSample({ containers }: Modules, records: readonly ContainerRecord[]): Promise<Sample> {
  const meters = await containers.usage.meters(new Set(records.map(({ id }) => id)));
  const statistics = new Map<string, ContainerStatistics>();
  for (const { id } of records) {
    // A container may end or be removed meanwhile.
    const found = await containers.usage.statistics(id).catch(() => undefined);
    if (found !== undefined) statistics.set(id, found);
  }
  return { statistics, meters };
}

function usageBetween(records: readonly ContainerRecord[], first: Sample, last: Sample): readonly MeasuredTask[] {
  const allRates = ratesBetween(first.meters, last.meters);
  return records.flatMap(({ id, spec, health }) => {
    const [before, now] = [first.statistics.get(id), last.statistics.get(id)];
    if (before === undefined || now === undefined) return [];
    const { cpu, memory } = now;
    const rates = allRates.get(id);
    const systemNs = cpu.systemNs - before.cpu.systemNs;
    const cacheBytes = getOwn(memory.details, now.version === 1 ? "total_inactive_file" : "inactive_file") ?? 0;
    return {
      taskId: spec.task?.id ?? "",
      health: health?.status ?? "",
      cpuPercent: systemNs > 0 ? ((cpu.totalNs - before.cpu.totalNs) / systemNs) * cpu.onlineCpus * 100 : 0,
      memoryBytes: memory.usageBytes - (cacheBytes < memory.usageBytes ? cacheBytes : 0),
      memoryLimitBytes: memory.limitBytes,
      ...(rates && { rates }),
    };
  });
}

/** A task with a bandwidth limit never counts, because a low limit leaves long pauses between packets. */
function isIdle({ cpuPercent, rates }: MeasuredTask): boolean {
  const directions = rates === undefined ? [] : [rates.sent, rates.received];
  const isSilent = directions.every((rate) => rate.bitsPerSecond === 0 && rate.limitBitsPerSecond === undefined);
  return isSilent && cpuPercent < idleCpuPercent;
}

/** A task that works in bursts may have been between two of them. Its totals since its start show that. */
function isIdleOnAverage({ id, state }: ContainerRecord, sample: Sample, nowMs: number): boolean {
  if (state.kind !== "running") return true;
  const ageMs = nowMs - Date.parse(state.startedAt);
  const cpuMs = (sample.statistics.get(id)?.cpu.totalNs ?? 0) / 1e6;
  const bytes = sample.meters.containers.get(id)?.bytes ?? { in: 0, out: 0 };
  return cpuMs < (ageMs * idleCpuPercent) / 100 && bytes.in + bytes.out < (ageMs * idleBytesPerSecond) / 1000;
}

/** A task that has exceeded its CPU limit may not run for several periods, although it has work. */
function wasThrottled(first: Sample, last: Sample): boolean {
  return last.statistics
    .entries()
    .some(([id, { cpu }]) => cpu.throttledPeriods !== first.statistics.get(id)?.cpu.throttledPeriods);
}
