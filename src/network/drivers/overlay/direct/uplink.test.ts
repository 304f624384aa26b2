import assert from "node:assert/strict";
import { test } from "node:test";
import { parseCidr, parseIp, parseMac } from "../../../../base/ip.ts";
import { hasDirectPath } from "../options.ts";
import { chooseUplink, type HostState, isOnLink } from "./uplink.ts";

const network = { subnet: parseCidr("10.0.1.0/24"), mtuBytes: 1450 };
const uplink = { name: "eth0", index: 2, mac: parseMac("02:00:00:00:00:01") };
const eth0 = { ...uplink, mtuBytes: 1450, addresses: [parseCidr("192.0.2.1/24")] };
const host: HostState = {
  address: parseIp("192.0.2.1"),
  hasTunnels: false,
  links: [{ ...eth0, name: "bond0", index: 3, addresses: [], bondMode: 4 }, eth0],
  otherSubnets: [parseCidr("10.0.2.0/24")],
};

test("the uplink is the interface with the data path address", () => {
  assert.deepEqual(chooseUplink(network, host), { kind: "found", uplink });
});

test("a host that cannot carry the packets, or tell whose they are, has no uplink", () => {
  const cases: readonly (readonly [Partial<HostState>, RegExp])[] = [
    [{ hasTunnels: true }, /WireGuard/],
    [{ address: parseIp("203.0.113.1") }, /no Ethernet interface/],
    [{ links: [{ ...eth0, mac: undefined }] }, /no Ethernet interface/],
    [{ links: [{ ...eth0, name: "lo" }] }, /no Ethernet interface/],
    [{ links: [{ ...eth0, mtuBytes: 1449 }] }, /MTU 1449/],
    [{ links: [{ ...eth0, bondMode: 6 }] }, /balance-alb/],
    [{ links: [eth0, { ...eth0, name: "eth1", addresses: [parseCidr("10.0.0.5/16")] }] }, /overlaps 10.0.0.5\/16/],
    [{ otherSubnets: [parseCidr("10.0.1.128/25")] }, /overlaps 10.0.1.128\/25/],
  ];
  for (const [change, reason] of cases) {
    const choice = chooseUplink(network, { ...host, ...change });
    assert.match(choice.kind === "none" ? choice.reason : "", reason);
  }
});

test("a host behind a gateway or a VPN is not on the link", () => {
  const route = (destination: string, link: string, gateway?: string) => ({
    destination: parseCidr(destination),
    link,
    gateway: gateway === undefined ? undefined : parseIp(gateway),
    isConnected: false,
  });
  const routes = [
    route("0.0.0.0/0", "eth0", "192.0.2.254"),
    route("192.0.2.0/24", "eth0"),
    route("192.0.2.3/32", "wg0"),
  ];
  const near = ["192.0.2.2", "192.0.2.3", "203.0.113.1"].filter((ip) => isOnLink(parseIp(ip), { uplink, routes }));
  assert.deepEqual(near, ["192.0.2.2"]);
});

test("encrypted networks and ingress have no direct path", () => {
  const options = { "weft.direct": "true" };
  assert.equal(hasDirectPath({ options, ingress: false }), true);
  assert.equal(hasDirectPath({ options, ingress: true }), false);
  assert.equal(hasDirectPath({ options: { ...options, encrypted: "" }, ingress: false }), false);
  assert.equal(hasDirectPath({ options: {}, ingress: false }), false);
});
