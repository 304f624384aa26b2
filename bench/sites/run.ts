// Many sites on a few managers, beside dockerd with Traefik: ./weft bench sites.
import { existsSync } from "node:fs";
import { parseArgs } from "node:util";
import { openKernel } from "../../src/core/kernel/mod.ts";
import { silentLog } from "../../src/lib/base/log.ts";
import { certificateOf, siteNames } from "../../test/sites/sites.ts";
import { traefik } from "../shop/sites.ts";
import { onDocker } from "./on-docker.ts";
import { onWeft } from "./on-weft.ts";

const { sites, hosts, engine } = parseArgs({
  options: {
    sites: { type: "string", default: "100" },
    hosts: { type: "string", default: "3" },
    engine: { type: "string" },
  },
}).values;

if (engine !== "weft" && !existsSync(traefik)) {
  throw new Error(`${traefik} is missing: install micromamba, or put Traefik 3 there`);
}
await using kernel = await openKernel({ log: silentLog }, new AbortController().signal);
const names = siteNames(Number(sites));
for (const site of names) certificateOf(site, 1);

const runOf = (name: string) => ({
  sites: names,
  managers: Number(hosts),
  kernel,
  print: (line: string) => console.log(`${name}: ${line}`),
});
const weft = engine === "docker" ? undefined : await onWeft(runOf("weft"));
const docker = engine === "weft" ? undefined : await onDocker(runOf("docker"));
if (weft !== undefined && docker !== undefined) {
  console.log(`to create the sites, Weft takes ${(weft.createMs / docker.createMs).toFixed(2)} of Docker's time`);
  console.log(`after a reboot, Weft takes ${(weft.rebootMs / docker.rebootMs).toFixed(2)} of Docker's time`);
}
