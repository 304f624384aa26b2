import assert from "node:assert/strict";
import { test } from "node:test";
import { formatCidr, parseCidr } from "../../../lib/base/ip.ts";
import { testEndpoint, testNetwork } from "../testing/records.ts";
import { findOverlapsBetween } from "./check-subnets.ts";
import type { Attached } from "./gateway.ts";

/** An endpoint with an address in the first of its network's subnets. */
function attached(name: string, ...subnets: readonly [string, ...string[]]): Attached {
  const pools = subnets.map((subnet) => ({ subnet: parseCidr(subnet), auxiliary: {} }));
  const network = { ...testNetwork(name), pools };
  const address = parseCidr(subnets[0].replace(/0?\//, "5/"));
  const addresses = subnets[0].includes(":") ? { ipv4: undefined, ipv6: address } : { ipv4: address };
  return { network, endpoint: testEndpoint(network, address.address, addresses) };
}

test("an overlap is found once, whichever network comes first", () => {
  for (const [overlay, subnet] of [
    [attached("overlay", "10.0.1.0/24", "10.0.2.0/24"), "10.0.2.0/24"],
    [attached("overlay", "10.0.2.0/24", "10.0.1.0/24"), "10.0.2.0/24"],
    [attached("overlay", "fd00:2::/64"), "fd00:2::/64"],
  ] as const) {
    const bridge = attached("bridge", subnet);
    for (const found of [findOverlapsBetween(overlay, bridge), findOverlapsBetween(bridge, overlay)]) {
      assert.deepEqual(
        found.map(({ otherSubnet, isConflict }) => [formatCidr(otherSubnet), isConflict]),
        [[subnet, true]],
      );
    }
  }
  assert.deepEqual(findOverlapsBetween(attached("a", "10.0.1.0/24"), attached("b", "10.0.2.0/24")), []);
});
