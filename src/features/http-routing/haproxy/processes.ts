import { watch } from "node:fs";
import type { InsideDirectory } from "../../../core/engine/mod.ts";
import { Condition } from "../../../lib/base/condition.ts";
import { isNotShown, unless } from "../../../lib/base/missing.ts";
import { files } from "./layout.ts";
import { statusSuffixes } from "./supervisor.ts";

/** The first process of a container describes HAProxy's processes in files beside the configuration. */
export class Processes {
  readonly #folder: InsideDirectory;
  readonly #onCrash: () => void;
  #isWatching = false;
  readonly #changed = new Condition();

  constructor(folder: InsideDirectory, onCrash: () => void) {
    this.#folder = folder;
    this.#onCrash = onCrash;
  }

  /** Watches the files until `signal` aborts. Repeating the call does nothing. */
  watch(signal: AbortSignal): void {
    if (this.#isWatching) return;
    this.#isWatching = true;
    const watcher = watch(this.#folder.path, { persistent: false, signal }, (_event, name) => {
      if (name === `${files.config}.${statusSuffixes.crashed}`) this.#onCrash();
      if (name === `${files.config}.${statusSuffixes.processes}`) this.#changed.notify();
    });
    // The directory cannot be watched any more, because the container has ended.
    watcher.on("error", () => this.#changed.notify());
  }

  /** Resolves when all HAProxy processes but the newest have ended, and with them the requests that they had begun. */
  alone(signal: AbortSignal): Promise<void> {
    return this.#changed.until(() => this.#count() <= 1, signal);
  }

  /** Why HAProxy refused the configuration of the start with this name; undefined if it did not. */
  refusal(generation: string): string | undefined {
    const [name, ...reason] = this.#read(statusSuffixes.refused).split("\n");
    return name === generation ? reason.join("\n") : undefined;
  }

  #count(): number {
    return Number(this.#read(statusSuffixes.processes));
  }

  /** The content of one of these files; empty if the file does not exist yet. */
  #read(suffix: string): string {
    return unless(isNotShown, () => this.#folder.read(`${files.config}.${suffix}`))?.toString() ?? "";
  }
}
