// Divides the chosen tests into processes, and gives each its place in the order and its shares of the budget. Nothing
// here depends on earlier runs or on the machine's load.
import { heavyFiles, longFiles } from "../../test/files.ts";
import { sharesPerProcessor } from "./budget.ts";
import { nameOf, type Part, type PartName } from "./choose.ts";
import { groupByProcess } from "./processes.ts";

/** The files of a part that run in one process, or in one emulated machine. */
export interface Job extends Part {
  readonly shares: number;
}

/** A lab waits for more than half of its time. An emulated machine keeps up to four processors busy. */
const sharesByLoad = {
  ordinary: 2,
  heavy: 3,
  emulated: 4 * sharesPerProcessor,
  alone: Number.POSITIVE_INFINITY,
} as const;

function loadOf(part: PartName, [file = ""]: readonly string[]): keyof typeof sharesByLoad {
  if (part === "alone") return "alone";
  if (part === "full-kernel" || part === "machines") return "emulated";
  if (part === "check" || part === "simulation" || part === "installed") return "heavy";
  return heavyFiles.includes(nameOf(file)) ? "heavy" : "ordinary";
}

/** The checks come first, then the long files, then the others in the order of their parts. */
export function planJobs(parts: readonly Part[], read: (file: string) => string): readonly Job[] {
  const processesOf = ({ name, files, testName }: Part) => {
    if (name === "full-kernel") return [files];
    const isShared = (name === "unit" || name === "simulation") && testName === undefined;
    return isShared ? groupByProcess(files, read) : files.map((file) => [file]);
  };
  return parts
    .flatMap((part) =>
      processesOf(part).map((files) => ({ ...part, files, shares: sharesByLoad[loadOf(part.name, files)] })),
    )
    .toSorted((one, other) => rankOf(one) - rankOf(other));
}

function rankOf({ name, files: [file = ""] }: Job): number {
  if (name === "check") return -1;
  const index = longFiles.indexOf(nameOf(file));
  return index === -1 ? longFiles.length : index;
}
