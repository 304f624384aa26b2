import type { ProbedHost } from "./probed-host.ts";

/** The cost of one step. */
export interface Cost {
  readonly cpuMs: number;
  readonly pauseMs: number;
}

/** One run of a dimension, at one size. */
export interface Trial {
  readonly size: number;
  readonly host: ProbedHost;
  /** Measures what `work` costs weftd, until it is idle again. */
  step<T>(name: string, work: () => Promise<T>): Promise<T>;
  /** Measures what `work` costs this process, in the place of a client. */
  clientStep<T>(name: string, work: () => T): Promise<Awaited<T>>;
  /** Measures how much weftd's heap has grown since the trial began. */
  weigh(): Promise<void>;
  /** Weighs, and measures the commands of `weft`, the dashboard and a restart. @param commands besides the usual ones. */
  observe(commands?: readonly string[]): Promise<void>;
  /** Records a `Refusal` after which the trial goes on, and throws any other error. */
  tolerate(error: unknown): void;
}

/** Something of which users can have few or many. */
export interface Dimension {
  readonly name: string;
  /** The larger of its two sizes. The other is a tenth of it. */
  readonly size: number;
  /** Makes, uses and removes its objects. @throws {Refusal} if weftd does not take them. */
  run(trial: Trial): Promise<void>;
}

/** weftd has answered with an error, or a task has failed. */
export class Refusal extends Error {}

export function times<T>(count: number, make: (index: number) => T): T[] {
  return Array.from({ length: count }, (_, index) => make(index));
}
