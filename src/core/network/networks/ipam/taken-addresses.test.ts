import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { formatCidr, type IpAddress, parseCidr } from "../../../../lib/base/ip.ts";
import type { Endpoint } from "../../model/model.ts";
import { testClaims, testEndpoint, testNetwork, testRequest } from "../../testing/records.ts";
import { assignAddresses } from "./addresses.ts";
import { TakenAddresses } from "./taken-addresses.ts";

const subnet = parseCidr("10.5.0.0/27");
const network = testNetwork("n", {}, formatCidr(subnet));

test("whatever comes and goes, the lowest free address is given", async () => {
  await fc.assert(
    fc.property(fc.array(fc.nat({ max: 40 }), { maxLength: 80 }), (acts) => {
      const taken = new TakenAddresses();
      const held: Endpoint[] = [];
      for (const act of acts) {
        const gone = act < 20 ? held.splice(act, 1)[0] : undefined;
        if (gone !== undefined) taken.delete(gone);
        if (act < 20 || held.length >= 29) continue;
        const own = new Set(held.map(({ ipv4 }) => ipv4?.address));
        const choose = (isTaken: (ip: IpAddress) => boolean, last?: IpAddress) =>
          assignAddresses(network, testRequest("n"), testClaims({ isTaken, fullUpTo: () => last })).ipv4?.address ?? "";
        const chosen = choose((ip) => taken.has(ip), taken.fullUpTo(subnet));
        assert.equal(
          chosen,
          choose((ip) => own.has(ip)),
        );
        const ipv4 = { address: chosen as IpAddress, prefix: subnet.prefix };
        const endpoint = testEndpoint(network, chosen, { ipv4 });
        held.push(endpoint);
        taken.add(endpoint);
        taken.gave(ipv4);
      }
    }),
  );
});

test("the thousandth address is found by looking at one", () => {
  const wide = testNetwork("wide", {}, "10.6.0.0/16");
  const taken = new TakenAddresses();
  let looks = 0;
  for (let i = 0; i < 1000; i++) {
    looks = 0;
    const isTaken = (ip: IpAddress) => {
      looks++;
      return taken.has(ip);
    };
    const claims = testClaims({ isTaken, fullUpTo: (of) => taken.fullUpTo(of) });
    const { ipv4 } = assignAddresses(wide, testRequest("wide"), claims);
    assert.ok(ipv4);
    taken.add(testEndpoint(wide, ipv4.address));
    taken.gave(ipv4);
  }
  assert.equal(looks, 1);
});
