// Prints what must be installed for the tests of a command line, so that ./weft can set it up.
import { fileURLToPath } from "node:url";
import { inBrowser } from "../../test/files.ts";
import { chooseTests, firstFiles, nameOf, needsHosts, type Part } from "./choose.ts";
import { parseOptions } from "./options.ts";

interface Machine {
  readonly canRunLabs: boolean;
}

/** The functions of tools/setup.sh that these tests need, without the beginning "setup_". */
function needsOf(parts: readonly Part[], { canRunLabs }: Machine): readonly string[] {
  const files = parts.filter(needsHosts).flatMap((part) => part.files);
  if (files.length === 0) return [];
  if (!canRunLabs) return parts.some(({ name }) => name === "unit") ? ["unit_tests"] : [];
  const isFirst = files.every((file) => firstFiles.includes(file));
  const isMachine = parts.some(({ name }) => name === "full-kernel" || name === "machines");
  const hasHosts = parts.some(({ name }) => name === "installed");
  const hasPages = files.some((file) => inBrowser.includes(nameOf(file)));
  return [
    "labs",
    "first_tests",
    ...(isFirst ? [] : ["all_tests"]),
    ...(hasHosts ? ["installed_tests", "installed_apps"] : []),
    ...(hasPages ? ["browser"] : []),
    ...(files.map(nameOf).includes("integration/clients/cli/site") ? ["site"] : []),
    ...(isMachine ? ["full_kernel"] : []),
    ...(files.map(nameOf).includes("installed/arm64") ? ["arm64_host"] : []),
  ];
}

/** The same for the words that start a program of their own (src/clients/cli/scripts.ts). */
const needsOfPrograms: ReadonlyMap<string, readonly string[]> = new Map([
  ["search", ["labs", "first_tests", "all_tests", "installed_tests", "installed_apps"]],
  ["faults", ["labs", "all_tests"]],
  ["soak", ["labs", "all_tests", "soak"]],
  ["simulated-faults", []],
  ["fuzz", []],
  ["mutation", ["mutation"]],
]);

/** If the command line is invalid, there are no steps, and the run itself reports it. */
export function setupStepsOf(home: string, args: readonly string[], machine: Machine): readonly string[] {
  const ofProgram = needsOfPrograms.get(args[0] ?? "");
  if (ofProgram !== undefined) return ofProgram;
  const options = parseOptions(args);
  if (typeof options === "string" || options.status) return [];
  const selection = chooseTests(home, options.words);
  if (typeof selection === "string") return [];
  return [...needsOf(selection.parts, machine), ...(options.coverage ? ["coverage"] : [])];
}

if (import.meta.main) {
  const machine = { canRunLabs: !process.env["WEFT_LAB_PROBLEM"] };
  const steps = setupStepsOf(fileURLToPath(new URL("../..", import.meta.url)), process.argv.slice(2), machine);
  process.stdout.write(`${steps.join("\n")}\n`);
}
