import assert from "node:assert/strict";
import { test } from "node:test";
import { parseCidr } from "../../../lib/base/ip.ts";
import type { Catalogue } from "../networks/catalogue/catalogue.ts";
import { confinement, storedElements } from "./host-table.ts";

test("after a start, a stored task with weft.egress is confined for IPv4 and IPv6", () => {
  const [ipv4, ipv6] = [parseCidr("172.18.0.3/16"), parseCidr("fd00:18::3/64")];
  const catalogue = {
    endpoints: () => [{ networkName: "docker_gwbridge", sandboxId: "s", containerName: "web.1", ipv4, ipv6 }],
    endpointsOf: () => [{ request: { task: { egress: "192.0.2.50" } } }],
  } as unknown as Catalogue;
  assert.deepEqual(storedElements(catalogue), [confinement(ipv4.address), confinement(ipv6.address)]);
});
