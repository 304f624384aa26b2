// Puts the examples' image (Redis, nginx, curl) on every host of a lab.
import { randomUUID } from "node:crypto";
import { existsSync, statSync } from "node:fs";
import { mkdir, rename } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { command, type TestLab } from "./lab.ts";

const home = fileURLToPath(new URL("../..", import.meta.url));

export const appImage = "weft-examples:latest";

export function appArchive(): Promise<string> {
  return imageArchive("weft-examples", "examples/image");
}

/** Has a script make an image's archive if that is missing or older than the script, and returns its path. */
export async function imageArchive(name: string, script: string): Promise<string> {
  const archive = `${home}.weft/${name}.tar`;
  if (!existsSync(archive) || statSync(archive).mtimeMs < statSync(`${home}${script}`).mtimeMs) {
    await mkdir(`${home}.weft`, { recursive: true });
    const path = `${process.env["PATH"]}:${home}.weft/tools/nginx/usr/sbin`;
    // Several tests may build the image at the same time.
    const unfinished = `${archive}.${randomUUID()}`;
    const made = await command(["env", `PATH=${path}`, `${home}${script}`, unfinished]);
    if (made.code !== 0) throw new Error(`cannot make the image ${name}: ${made.output}`);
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
