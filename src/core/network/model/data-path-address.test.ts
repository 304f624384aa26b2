import assert from "node:assert/strict";
import { test } from "node:test";
import { parseCidr, parseIp } from "../../../lib/base/ip.ts";
import { dataPathLinks } from "./data-path-address.ts";

const link = (name: string, cidr: string) => ({ name, addresses: [parseCidr(cidr)] });
const route = (cidr: string, name: string) => ({ destination: parseCidr(cidr), link: name });
const address = parseIp("203.0.113.7");
const links = [link("eth0", "172.31.0.5/20"), link("eth1", "10.1.0.5/24")];
const routes = [route("0.0.0.0/0", "eth0"), route("::/0", "eth1"), route("10.1.0.0/24", "eth1")];

const namesOf = (...args: Parameters<typeof dataPathLinks>) => dataPathLinks(...args).map(({ name }) => name);

test("behind NAT, the data path's interface is the one on the route to the public address", () => {
  const behindNat = { address, isBehindNat: true } as const;
  assert.deepEqual(namesOf(behindNat, { links, routes }), ["eth0"]);
  assert.deepEqual(namesOf(behindNat, { links, routes: [...routes, route("203.0.113.0/24", "eth1")] }), ["eth1"]);
  const withTunnels = [link("weft-wg", "203.0.113.7/32"), ...links];
  assert.deepEqual(namesOf(behindNat, { links: withTunnels, routes }), ["eth0", "weft-wg"]);
  assert.deepEqual(namesOf(behindNat, { links, routes: [] }), []);
});

test("an address that is only away has no interface", () => {
  assert.deepEqual(namesOf({ address }, { links, routes }), []);
});
