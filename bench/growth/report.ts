// Compares the two sizes of each dimension, and lists the worst. Pure.
import type { Cost } from "./model.ts";

/** The cost of a dimension at one size. */
export interface Result {
  readonly size: number;
  readonly steps: ReadonlyMap<string, Cost>;
  /** The growth of weftd's heap by its objects. */
  readonly memoryMiB: number;
  /** The first request that weftd refused, or the error of a task. */
  readonly refusal: string | undefined;
}

export interface Growth {
  readonly name: string;
  /** Undefined if the full size costs too little to miss the ratio. */
  readonly small: Result | undefined;
  readonly large: Result;
}

const targets = { ratio: 15, pauseMs: 100 } as const;
/** Smaller costs are noise, and count as this much in a ratio. */
const floors = { cpuMs: 20, restartMs: 200, memoryMiB: 1 } as const;
const shownCount = 10;

export const restartStep = "restart";

function floorOf(step: string): number {
  return step === restartStep ? floors.restartMs : floors.cpuMs;
}

export function stepsThatMayMiss({ steps }: Result): readonly string[] {
  return [...steps].flatMap(([step, { cpuMs }]) => (cpuMs > targets.ratio * floorOf(step) ? step : []));
}

export function mayMissRatio(large: Result): boolean {
  return stepsThatMayMiss(large).length > 0 || large.memoryMiB > targets.ratio * floors.memoryMiB;
}

interface Finding {
  readonly dimension: string;
  readonly value: number;
  readonly text: string;
}

function findingsOf({ name, small, large }: Growth) {
  const cpu: Finding[] = [];
  const pauses: Finding[] = [];
  for (const [step, { cpuMs, pauseMs }] of large.steps) {
    const subject = `${name} at ${large.size}, ${step}`;
    pauses.push({ dimension: name, value: pauseMs, text: subject });

    const smallMs = small?.steps.get(step)?.cpuMs;
    if (smallMs === undefined) continue;
    const text = `${subject}: ${smallMs.toFixed(0)} ms, then ${cpuMs.toFixed(0)} ms`;
    cpu.push({ dimension: name, value: cpuMs / Math.max(smallMs, floorOf(step)), text });
  }
  if (small === undefined) return { cpu, pauses, memory: [] };

  const text = `${name} at ${large.size}: ${small.memoryMiB.toFixed(1)} MiB, then ${large.memoryMiB.toFixed(1)} MiB`;
  const value = large.memoryMiB / Math.max(small.memoryMiB, floors.memoryMiB);
  return { cpu, pauses, memory: [{ dimension: name, value, text }] };
}

/** One line, with each step's CPU time at both sizes and its longest pause. */
export function describeGrowth({ name, small, large }: Growth): string {
  const steps = [...large.steps].map(([step, { cpuMs, pauseMs }]) => {
    const smallMs = small?.steps.get(step)?.cpuMs.toFixed(0) ?? "-";
    return `${step} ${smallMs}/${cpuMs.toFixed(0)} (${pauseMs.toFixed(0)})`;
  });
  const refusal = large.refusal === undefined ? [] : [`refused: ${large.refusal}`];
  const heap = `heap ${small?.memoryMiB.toFixed(1) ?? "-"}/${large.memoryMiB.toFixed(1)} MiB`;
  return `${name} at ${large.size}: ${[...steps, heap, ...refusal].join(", ")}`;
}

function worst(title: string, findings: readonly Finding[], target: number): readonly string[] {
  const sorted = findings.toSorted((a, b) => b.value - a.value);
  const missed = new Set(sorted.flatMap(({ dimension, value }) => (value > target ? dimension : []))).size;
  const lines = sorted.slice(0, shownCount).map(({ value, text }) => `${value.toFixed(1).padStart(8)}  ${text}`);
  return ["", `${title}: ${missed} dimensions are over ${target}`, ...lines];
}

export function summarize(growths: readonly Growth[]): string {
  const all = growths.map(findingsOf);
  const refused = growths.filter(({ large }) => large.refusal !== undefined).length;
  return [
    `${growths.length} dimensions. weftd refused a request in ${refused}.`,
    ...worst(
      "CPU time at ten times the size, as a ratio",
      all.flatMap(({ cpu }) => cpu),
      targets.ratio,
    ),
    ...worst(
      "Heap at ten times the size, as a ratio",
      all.flatMap(({ memory }) => memory),
      targets.ratio,
    ),
    ...worst(
      "Longest pause of the main thread, in ms",
      all.flatMap(({ pauses }) => pauses),
      targets.pauseMs,
    ),
  ].join("\n");
}
