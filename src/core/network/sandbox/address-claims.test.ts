import assert from "node:assert/strict";
import { test } from "node:test";
import { assignAddresses } from "../networks/ipam/addresses.ts";
import { Leases } from "../networks/ipam/leases.ts";
import { TakenAddresses } from "../networks/ipam/taken-addresses.ts";
import { testEndpoint, testNetwork, testRequest } from "../testing/records.ts";
import { addressClaims } from "./address-claims.ts";

/** The addresses of a container that is stopped, and of three with other names that are each removed after their run. */
function addressesOfOneOffs(driver: string): readonly string[] {
  const network = testNetwork("net", { driver, options: driver === "bridge" ? {} : { parent: "eth0" } });
  const leases = new Leases([], () => {});
  const catalogue = { leases, networks: () => [network], takenOn: () => new TakenAddresses() };
  return ["stopped", "run-1", "run-2", "run-3"].map((name) => {
    leases.declare({ containerId: name, name, endpoints: [] });
    const { ipv4 } = assignAddresses(network, testRequest("net"), addressClaims(catalogue, network, name));
    const address = ipv4?.address ?? assert.fail();
    leases.grant(testEndpoint(network, address, { containerId: name }));
    if (name !== "stopped") leases.release(name);
    return address;
  });
}

test("removed containers keep their addresses on a bridge, but do not push new ones up a LAN", () => {
  assert.deepEqual(addressesOfOneOffs("bridge"), ["172.18.0.2", "172.18.0.3", "172.18.0.4", "172.18.0.5"]);
  for (const driver of ["macvlan", "ipvlan"]) {
    assert.deepEqual(addressesOfOneOffs(driver), ["172.18.0.2", "172.18.0.3", "172.18.0.3", "172.18.0.3"], driver);
  }
});
