// Runs tests in the virtual machine of tools/hosts/full-kernel.
import { spawnSync } from "node:child_process";
import { rmSync } from "node:fs";
import { withoutDebian11 } from "../../test/support/debian.ts";
import { diagnosticsFlag, failuresDirectory } from "../../test/support/diagnostics.ts";
import { imagesVariable } from "../../test/support/lab-images.ts";
import { machineCommand } from "../../test/support/machine.ts";
import { emptyResult } from "./model.ts";
import { type Reporter, runScript } from "./script.ts";

/**
 * The time limit for all of test/full-kernel, in seconds. An emulated machine starts a process 15 to 50 times slower.
 */
const limitSeconds = 7200;

/**
 * Under emulation, machine code that V8 makes costs more than it saves, because QEMU has to translate it again. With
 * these flags and fewer collections of garbage, weftd starts in two thirds of the time. Node 26.15 can also crash there
 * when it optimises the WebAssembly that strips types.
 */
const emulatedFlags = [
  "--no-maglev",
  "--no-opt",
  "--no-wasm-tier-up",
  "--no-wasm-dynamic-tiering",
  "--max-semi-space-size=16",
  "--initial-old-space-size=128",
];

/** The variables that choose single tests and combinations of the connectivity suite, and its timeout. */
const passedVariables = ["WEFT_TEST_NAME", "WEFT_CONDITIONS", "WEFT_PROBE_TIMEOUT_S"];

/**
 * Prepares Node's compile cache for the machine, with the sources without their types (tools/test-runner/warm-cache.ts says why),
 * and with the programs, which are started for their help texts. weftd is left out, because its first start in the
 * machine keeps more of its code.
 *
 * @returns what went wrong: without the cache everything in the machine is so slow that it looks broken.
 */
function warmNodeCache(home: string, cache: string, files: readonly string[]): string | undefined {
  rmSync(cache, { recursive: true, force: true });
  const commands = [
    [...emulatedFlags, `${home}tools/test-runner/warm-cache.ts`],
    // Each set of flags has a cache of its own, and the programs that tests start have none.
    [diagnosticsFlag, `${home}tools/test-runner/warm-cache.ts`],
    [`${home}src/clients/cli/main.ts`, "help"],
    [...emulatedFlags, diagnosticsFlag, "--test", "--test-isolation=none", "--test-name-pattern=^none$", ...files],
    ...["run", "report"].map((name) => [...emulatedFlags, `${home}tools/test-runner/${name}.ts`]),
  ];
  const env = { ...process.env, NODE_COMPILE_CACHE: cache };
  const [warmed] = commands.map((args) => spawnSync(process.execPath, args, { cwd: home, env, stdio: "ignore" }));
  return warmed?.status === 0
    ? undefined
    : `full-kernel: tools/test-runner/warm-cache.ts ended with ${warmed?.status ?? warmed?.signal}`;
}

/** The folder in .weft/tools with the kernel for a file: `linux-5.10.test.ts` gets that version. */
function kernelFor(file: string): string {
  const [, version] = /\/linux(-[\d.]+)\.test\.ts$/.exec(file) ?? [];
  return `kernel${version ?? ""}`;
}

/** Runs test files in one virtual machine for each kernel. A machine that does not start or does not end is a failure. */
export async function runMachine(home: string, all: readonly string[], reporter: Reporter): Promise<void> {
  for (const [kernel, files] of Map.groupBy(all, kernelFor)) {
    const skip = kernel !== "kernel" && withoutDebian11(kernel);
    if (!skip) await runUnder(home, { kernel, files }, reporter);
    for (const file of skip ? files : []) {
      reporter.print(`skip    ${file}: ${skip}`);
      reporter.finish({ ...emptyResult(file), skipped: 1 });
    }
  }
}

async function runUnder(
  home: string,
  { kernel, files }: { readonly kernel: string; readonly files: readonly string[] },
  reporter: Reporter,
): Promise<void> {
  const cache = `${home}.weft/node-cache`;
  const weftd = `${home}.weft/weftd.mjs`;
  const fail = (reason: string) => {
    reporter.print(`not-ok  ${reason}`);
    for (const file of files) reporter.finish({ ...emptyResult(file), failed: 1 });
  };
  // Starting the launcher once builds the program.
  if (spawnSync(`${home}weftd`, ["--version"], { stdio: ["ignore", "ignore", "inherit"] }).status !== 0)
    return fail("full-kernel: weftd does not start");
  const images = process.env[imagesVariable];
  const environment = {
    // The lab is on /tmp, where everything is in memory, because the machine's root is an overlay, on which
    // containerd's overlays do not work.
    WEFT_LAB_DIR: "/tmp/weft-lab",
    WEFT_LAB_PATIENCE_S: "600",
    // Minutes of silence are usual here, and saving the stacks would take the processors from the test.
    WEFT_TEST_SILENCE_S: "900",
    NODE_COMPILE_CACHE: cache,
    WEFTD_PROGRAM: weftd,
    WEFTD_NODE_FLAGS: emulatedFlags.join(" "),
    ...(images !== undefined && { [imagesVariable]: images }),
  };
  const problem = warmNodeCache(home, cache, files);
  if (problem !== undefined) return fail(problem);
  const command = [
    ...[...machineCommand, "-k", kernel, "-m", "6000", "-t", String(limitSeconds), "-o", failuresDirectory],
    ...Object.entries(environment).flatMap(([name, value]) => ["-e", `${name}=${value}`]),
    ...passedVariables.flatMap((name) => (process.env[name] === undefined ? [] : ["-e", name])),
    ...["--", process.execPath, ...emulatedFlags, `${home}tools/test-runner/run.ts`, ...files],
  ];
  await runScript({ command, directory: home, files }, reporter);
}
