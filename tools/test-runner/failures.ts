// Repeats all failures at the end of a run, because often only the end of a long log is kept.

/** The number of lines that are repeated of one failure. More would push the others out of what is kept. */
const maxDetailLines = 24;
const maxDetailedFailures = 40;

/** Collects the lines of failures from all that is printed: "not-ok …" and the indented lines below it. */
export class Failures {
  readonly #found: string[][] = [];
  #current: string[] | undefined;

  note(line: string): void {
    if (line.startsWith("not-ok ")) {
      this.#current = [line];
      this.#found.push(this.#current);
    } else if (this.#current !== undefined && /^ {6}[|>]/.test(line)) {
      if (this.#current.length <= maxDetailLines) this.#current.push(line);
    } else {
      this.#current = undefined;
    }
  }

  /** Returns the lines to print; none if nothing has failed. */
  lines(): readonly string[] {
    if (this.#found.length === 0) return [];
    const details = this.#found.flatMap((lines, at) => (at < maxDetailedFailures ? lines : lines.slice(0, 1)));
    return ["== failures", ...details];
  }
}
