// This file makes the small image that every host of a lab has.
import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { cacheDirectory, home } from "../../lib/base/installation.ts";
import { run } from "../host/mod.ts";
import type { LabHost } from "./model.ts";

const archive = `${cacheDirectory}/toolbox.tar`;

/**
 * Makes the root file system of the image `toolbox` if it does not exist yet, for `docker import`.
 * @returns the archive's path
 */
export async function toolboxArchive(print: (line: string) => void = () => {}): Promise<string> {
  if (!existsSync(archive)) {
    print("building the image toolbox (busybox, curl, iperf3)");
    await mkdir(cacheDirectory, { recursive: true });
    // The name is unique, because several callers may create the archive at the same time.
    const unfinished = `${archive}.${randomUUID()}`;
    await run([`${home}/tools/rootfs`, unfinished, "curl", "iperf3"]);
    await run(["mv", unfinished, archive]);
  }
  return archive;
}

export async function loadToolbox(hosts: readonly LabHost[], print: (line: string) => void): Promise<void> {
  const path = await toolboxArchive(print);
  await Promise.all(
    hosts.map(async (host) => {
      const docker = ["docker", "-H", `unix://${host.socket}`];
      const found = await run([...docker, "images", "-q", "toolbox:latest"]);
      if (found.trim() !== "") return;
      print(`${host.hostname}: loading toolbox:latest`);
      await run([...docker, "import", "--change", 'CMD ["sh"]', path, "toolbox:latest"]);
    }),
  );
}
