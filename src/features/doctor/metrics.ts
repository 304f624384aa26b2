import type { Metric } from "../../lib/base/meter.ts";
import type { Doctor } from "./doctor.ts";
import type { HostSummary } from "./examiner.ts";
import type { LinkGauges } from "./links/gauges.ts";

export async function doctorMetrics(doctor: Pick<Doctor, "glance" | "linkGauges">): Promise<readonly Metric[]> {
  const glance = await doctor.glance(new AbortController().signal);
  return [...hostMetrics(glance), ...linkMetrics(doctor.linkGauges()), ...findingMetrics(glance)];
}

function hostMetrics({ connections, neighbours, load }: HostSummary): readonly Metric[] {
  const single = (name: string, help: string, value: number | undefined): Metric => ({
    name,
    help,
    series: value === undefined ? [] : [[{}, value]],
  });
  const table = (name: string, which: string, fill: HostSummary["connections"]) =>
    single(name, `How full the kernel's ${which} table is`, fill && fill.used / fill.limit);
  const recent = (name: string, help: string, value: number | undefined) =>
    single(name, `${help}, in the last minute`, value);
  return [
    table("weft_conntrack_used_ratio", "connection tracking", connections),
    table("weft_neighbours_used_ratio", "neighbour", neighbours),
    recent("weft_cpu_pressure_ratio", "Fraction of time that a process waited for a CPU", load.cpuPressure),
    recent("weft_cpu_steal_ratio", "Fraction of CPU time that the hypervisor withheld", load.cpuSteal),
    recent("weft_io_pressure_ratio", "Fraction of time that all work waited for a disk", load.ioPressure),
    recent("weft_store_slowest_write_seconds", "The longest write of weftd's store", load.slowestWriteMs / 1000),
  ];
}

function linkMetrics(links: readonly LinkGauges[]): readonly Metric[] {
  return [
    {
      name: "weft_link_loss_ratio",
      help: "Fraction of the latest probes to another host that got no answer",
      series: links.flatMap(({ peer, lossRatios }) =>
        lossRatios.map(([probe, ratio]) => [{ peer, probe }, ratio] as const),
      ),
    },
    {
      name: "weft_link_round_trip_seconds",
      help: "Round trip to another host through an overlay",
      series: links.flatMap(({ peer, roundTripMs }) =>
        roundTripMs === undefined ? [] : [[{ peer }, roundTripMs / 1000] as const],
      ),
    },
    {
      name: "weft_link_problem_start_timestamp_seconds",
      help: "Since when the link to another host has had a problem, as Unix time",
      series: links.flatMap(({ peer, problem }) => {
        if (problem === undefined) return [];
        return [[{ peer, problem: problem.kind }, Math.round((Date.now() - problem.forMs) / 1000)] as const];
      }),
    },
  ];
}

function findingMetrics({ findings }: HostSummary): readonly Metric[] {
  const alike = Map.groupBy(findings, ({ code, severity }) => `${code} ${severity}`);
  return [
    {
      name: "weft_doctor_findings",
      help: "What weft doctor finds wrong on this host; on managers also in the swarm",
      series: [...alike].map(([key, { length }]) => {
        const [code = "", severity = ""] = key.split(" ");
        return [{ code, severity }, length];
      }),
    },
    {
      name: "weft_failing_calls_ratio",
      help: "The part of the connections or packets that fail where weft doctor has found failing calls; on managers",
      series: findings.flatMap(({ code, calls }) => {
        if (calls === undefined) return [];
        const { callers, callee, port, replica, nodes, share } = calls;
        const ends = { caller: callers.join(","), callee, port: String(port) };
        return [[{ code, ...ends, replica: replica ?? "", node: nodes.join(",") }, share] as const];
      }),
    },
  ];
}
