// Puts the examples' image (Redis, nginx, curl) on every host of a lab.
import { existsSync } from "node:fs";
import { mkdir, rename } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { command, type TestLab } from "./lab.ts";

const home = fileURLToPath(new URL("../..", import.meta.url));
const archive = `${home}.weft/weft-examples.tar`;

export const appImage = "weft-examples:latest";

/** Makes the image's archive if it does not exist yet, and returns its path. */
export async function appArchive(): Promise<string> {
  if (!existsSync(archive)) {
    await mkdir(`${home}.weft`, { recursive: true });
    const path = `${process.env["PATH"]}:${home}.weft/tools/nginx/usr/sbin`;
    // Two test files may build the image at the same time.
    const unfinished = `${archive}.${process.pid}`;
    const made = await command(["env", `PATH=${path}`, `${home}examples/image`, unfinished]);
    if (made.code !== 0) throw new Error(`cannot make the examples' image: ${made.output}`);
    await rename(unfinished, archive);
  }
  return archive;
}

export async function loadAppImage(lab: TestLab): Promise<void> {
  const path = await appArchive();
  await Promise.all(lab.hosts.map(({ number }) => lab.ok(number, "import", path, appImage)));
}

/** Makes the first host a manager and the others its workers. */
export async function formSwarm(lab: TestLab): Promise<void> {
  const [first, ...others] = lab.hosts;
  await lab.ok(1, "swarm", "init", "--advertise-addr", first?.address ?? "");
  const token = await lab.ok(1, "swarm", "join-token", "-q", "worker");
  await Promise.all(
    others.map(({ number }) => lab.ok(number, "swarm", "join", "--token", token, `${first?.address}:2377`)),
  );
}
