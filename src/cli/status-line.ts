// At a terminal, progress overwrites one line instead of filling the screen.
import { visible } from "../base/foreign-text.ts";

interface Terminal {
  readonly columns: number;
  write(text: string): unknown;
}

const eraseLine = "\r\x1b[K";
/** A count of tasks with at most their state. A reason for waiting stays on the screen. */
const passingPattern = /^\S+: \d+\/\d+(?:, [a-z]+)?$/;

/** Whether a person watches the output. CI systems often provide a terminal too. */
export function isWatched(): boolean {
  return process.stdout.isTTY === true && process.stderr.isTTY === true && !process.env["CI"];
}

export class StatusLine implements Disposable {
  readonly #terminal: Terminal;
  readonly #services = new Map<string, string>();

  constructor(terminal: Terminal) {
    this.#terminal = terminal;
  }

  show(text: string): void {
    // A line that wraps cannot be erased.
    const width = (this.#terminal.columns || 80) - 1;
    this.#terminal.write(`${eraseLine}${visible(text).replace(/\s/g, " ").slice(0, width)}`);
  }

  /** Takes a line of a rollout. Those about a service begin with its name and a colon. */
  report(line: string): void {
    const [service = ""] = line.split(":");
    if (passingPattern.test(line)) this.#services.set(service, line);
    else {
      this.#services.delete(service);
      this.#terminal.write(`${eraseLine}${visible(line)}\n`);
    }
    this.show([...this.#services.values()].join("   "));
  }

  [Symbol.dispose](): void {
    this.#terminal.write(eraseLine);
  }
}
