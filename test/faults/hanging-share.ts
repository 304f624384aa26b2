import { mkdirSync } from "node:fs";
import { callDocker } from "../support/call-docker.ts";
import { hangShare } from "../support/hung-share.ts";
import type { Fault } from "./fault.ts";

/** More than Node's pool has threads. */
const clients = 20;

/** Clients create containers that bind a folder of a share that hangs. The folder does not exist, so none is left. */
export const hangingShare: Fault = {
  name: "a share hangs",
  part: "host",
  async begin({ host }) {
    const directory = `${host.dataRoot}-share`;
    mkdirSync(directory, { recursive: true });
    const before = await callDocker(host, "GET", "/volumes");
    const share = hangShare(directory);
    const HostConfig = { Mounts: [{ Type: "bind", Source: `${directory}/folder`, Target: "/data" }] };
    const body = { Image: "toolbox", Cmd: ["true"], HostConfig };
    const waiting = Array.from({ length: clients }, () => callDocker(host, "POST", "/containers/create", body));
    return async () => {
      const { status } = await callDocker(host, "GET", "/volumes");
      share[Symbol.dispose]();
      await Promise.all(waiting);
      if (before.status === 200 && status !== 200)
        throw new Error(`${host.hostname} did not answer while a share hung`);
    };
  },
};
