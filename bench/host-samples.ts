// Collects the figures of `./weft bench host`: for each act its time, its CPU time and the daemon's peak of memory.
import { dirname, join } from "node:path";
import { type Engine, titleOf } from "./engines.ts";
import { type Row, valuesOf } from "./figures.ts";
import { timed } from "./measure.ts";
import { helpersCpuMs, takePeakMiB, usageOf } from "./process-usage.ts";

/** An engine in one of the runs, which are counted from 0. */
export interface Turn {
  readonly engine: Engine;
  readonly run: number;
}

type Heading = Pick<Row, "name" | "unit" | "target"> & Partial<Pick<Row, "better">>;

export interface Cost {
  readonly seconds: number;
  readonly daemonCpuSeconds: number;
  /** With containerd, the shims, and the runtimes and commands that those have started. */
  readonly cpuSeconds: number;
}

export class Samples {
  readonly engines: readonly Engine[];
  readonly runs: number;
  readonly signal: AbortSignal;
  readonly #rows = new Map<string, Row>();
  readonly #peaks: Row = {
    name: "daemon's peak memory",
    unit: "MiB",
    better: "less",
    target: 1.5,
    weft: [],
    docker: [],
  };

  constructor(engines: readonly Engine[], runs: number, signal: AbortSignal) {
    this.engines = engines;
    this.runs = runs;
    this.signal = signal;
  }

  /** All runs of all engines. Their order changes with each run. */
  *turns(): Generator<Turn> {
    for (let run = 0; run < this.runs; run++) {
      for (const engine of run % 2 === 0 ? this.engines : this.engines.toReversed()) {
        this.signal.throwIfAborted();
        yield { engine, run };
      }
    }
  }

  add({ engine }: Turn, heading: Heading, value: number): void {
    const row = this.#rows.get(heading.name) ?? { better: "less", ...heading, weft: [], docker: [] };
    this.#rows.set(heading.name, row);
    valuesOf(row, engine).push(value);
  }

  /** Adds a row for the time of an act, and one for its CPU time. */
  async time(turn: Turn, heading: Omit<Heading, "unit">, act: () => Promise<unknown>): Promise<void> {
    const { seconds, cpuSeconds } = await this.cost(turn, heading.name, act);
    this.add(turn, { ...heading, unit: "s" }, seconds);
    this.add(turn, { name: `${heading.name}: CPU time`, unit: "s" }, cpuSeconds);
  }

  /** Measures an act without adding a row. It counts for the peak of memory. */
  async cost({ engine, run }: Turn, name: string, act: () => Promise<unknown>): Promise<Cost> {
    const pid = await engine.daemonPid(0);
    // Both labs have a host's exec root beside its socket.
    const execRoot = join(dirname(engine.hosts[0]?.socket ?? ""), "exec");
    const used = () => ({ daemonMs: usageOf(pid).cpuMs, helpersMs: helpersCpuMs(execRoot) });
    takePeakMiB(pid);
    const before = used();
    const seconds = (await timed(act)) / 1000;
    const after = used();
    const daemonCpuSeconds = (after.daemonMs - before.daemonMs) / 1000;
    const cpuSeconds = daemonCpuSeconds + (after.helpersMs - before.helpersMs) / 1000;
    const peakMiB = takePeakMiB(pid);
    const peaks = valuesOf(this.#peaks, engine);
    peaks[run] = Math.max(peaks[run] ?? 0, peakMiB);
    const cpu = `${cpuSeconds.toFixed(2)} s of CPU, ${daemonCpuSeconds.toFixed(2)} s by the daemon`;
    console.error(`${titleOf(engine)}: ${name}: ${seconds.toFixed(2)} s, ${cpu}, ${peakMiB.toFixed(0)} MiB`);
    return { seconds, daemonCpuSeconds, cpuSeconds };
  }

  rows(): readonly Row[] {
    return [...this.#rows.values(), this.#peaks].filter(({ weft, docker }) => weft.length + docker.length > 0);
  }
}
