// Virtual machines (tools/hosts/full-kernel) that a test boots by itself, to cut their power. Files in a shared directory
// stay.
import { spawn } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { command, eventually, type Result } from "./lab.ts";

/** The words that start a machine, which does not outlive this process. */
export const machineCommand: readonly string[] = [
  ...["setpriv", "--pdeathsig", "TERM", "--"],
  fileURLToPath(new URL("../../tools/hosts/full-kernel", import.meta.url)),
];

export interface Machine extends AsyncDisposable {
  /** Resolves with the exit status of the machine's command. */
  readonly ended: Promise<number | null>;
  /** The output of the machine's command so far. */
  readonly output: () => string;
  /** Ends the machine like a host whose plug is pulled: its memory is lost. */
  readonly cutPower: () => Promise<void>;
}

/** Boots a machine for one command. `options` are those of tools/hosts/full-kernel. */
export function bootMachine(options: readonly string[], words: readonly string[]): Machine {
  const [program = "", ...args] = [...machineCommand, ...options, "--", ...words];
  const machine = spawn(program, args, { stdio: ["ignore", "pipe", "pipe"] });
  let output = "";
  for (const stream of [machine.stdout, machine.stderr])
    stream.on("data", (chunk: Buffer) => (output += String(chunk)));
  const ended = new Promise<number | null>((resolve) => machine.once("close", resolve));
  return {
    ended,
    output: () => output,
    cutPower: async () => {
      await killQemu(machine.pid as number);
      await ended;
    },
    [Symbol.asyncDispose]: async () => {
      machine.kill();
      await ended;
    },
  };
}

/** Kills QEMU, which is among the descendants of `pid`. */
async function killQemu(pid: number): Promise<void> {
  const children = async (of: number): Promise<readonly number[]> => {
    const found = (await command(["pgrep", "-P", String(of)])).stdout.split("\n").filter((line) => line !== "");
    const below = await Promise.all(found.map((one) => children(Number(one))));
    return [...found.map(Number), ...below.flat()];
  };
  for (const one of await children(pid)) {
    const name = (await command(["cat", `/proc/${one}/comm`])).stdout;
    if (name.startsWith("qemu")) process.kill(one, "SIGKILL");
  }
}

export interface ControlledMachine extends Machine {
  /** Runs shell scripts in the machine, one at a time. */
  readonly run: (script: string) => Promise<Result>;
}

/** A script that runs the files `1`, `2` and so on. `N.status` exists when one has ended. */
const obey = `cd "$1"
for ((n = 1; ; n++)); do
  until [ -e $n ]; do sleep 0.1; done
  bash ./$n >$n.stdout 2>$n.stderr </dev/null
  echo $? >$n.new
  mv $n.new $n.status
done`;

/** Boots a machine that runs commands from files in `directory`, which it shares. */
export function bootControlledMachine(options: readonly string[], directory: string): ControlledMachine {
  const orders = mkdtempSync(join(directory, "orders-"));
  const machine = bootMachine([...options, "-o", directory], ["bash", "-c", obey, "bash", orders]);
  let isEnded = false;
  void machine.ended.then(() => (isEnded = true));
  let count = 0;
  return {
    ...machine,
    run: async (script) => {
      const order = join(orders, String(++count));
      const read = (kind: string) => readFileSync(`${order}.${kind}`, "utf8");
      writeFileSync(`${order}.new`, script);
      renameSync(`${order}.new`, order);
      await eventually(`the machine has run: ${script}`, async () => isEnded || existsSync(`${order}.status`), {
        timeoutMs: 600_000,
      });
      if (isEnded) throw new Error(`the machine ended before it had run: ${script}\n${machine.output()}`);
      const [stdout, stderr] = [read("stdout"), read("stderr")];
      return { code: Number(read("status")), stdout, stderr, output: stdout + stderr };
    },
  };
}
