import { fileURLToPath } from "node:url";

/** The files of Debian's newest containerd package. */
export const newestContainerd = fileURLToPath(new URL("../../.weft/tools/containerd-sid", import.meta.url));

/** Prints the version of the containerd that weftd talks to. */
export const containerdVersion = `docker version -f '{{range .Server.Components}}{{if eq .Name "containerd"}}{{.Version}}{{end}}{{end}}'`;

/**
 * Has two clients run containers before, during and after `act`.
 * @param shell runs a script in which `docker` reaches the engine, and returns its output.
 * @returns the number of runs, and the output of those that failed.
 */
export async function whileContainersStart(
  shell: (script: string) => Promise<string>,
  act: () => Promise<void>,
): Promise<{ readonly runs: number; readonly failures: readonly string[] }> {
  const outputs: string[] = [];
  const runOne = async () => {
    outputs.push(await shell("docker run --rm toolbox sh -c 'echo ran; exit 7' 2>&1 || echo $?"));
  };
  let isDone = false;
  const client = async () => {
    while (!isDone) await runOne();
    await runOne();
  };
  await runOne();
  await Promise.all([
    client(),
    client(),
    act().finally(() => {
      isDone = true;
    }),
  ]);
  return { runs: outputs.length, failures: outputs.filter((output) => output !== "ran\n7") };
}
