// A host with Docker that has what people run, and the checks that all of it is still there.
import assert from "node:assert/strict";
import type { BootedHost } from "../support/booted-host.ts";
import { importToolbox } from "./weft-package.ts";

export const engineName = "docker version -f '{{.Server.Platform.Name}}'";
export const ping = "docker exec socket curl -s --unix-socket /var/run/docker.sock http://docker/_ping";

/** Starts a container with a volume and files of its own, and one that mounts the socket. */
export async function startWorkload(host: BootedHost): Promise<void> {
  await importToolbox(host);
  await host.ok(`docker run -d --name web --restart always -v data:/data toolbox
    docker run -d --name socket --restart always -v /var/run/docker.sock:/var/run/docker.sock toolbox
    docker exec web sh -c 'echo kept >/data/file; echo kept >/file'`);
}

export async function checkWorkload(host: BootedHost, engine: "Docker" | "Weft"): Promise<void> {
  await host.until(ping, "OK");
  assert.equal(/Weft/.test(await host.ok(engineName)), engine === "Weft");
  await host.until("docker exec web cat /data/file /file", "kept\nkept");
  assert.equal(await host.ok("docker run --rm -v data:/data toolbox cat /data/file"), "kept");
}
