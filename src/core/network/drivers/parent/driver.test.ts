import assert from "node:assert/strict";
import { test } from "node:test";
import { parseMac } from "../../../../lib/base/ip.ts";
import { type FakeKernel, openFakeKernel } from "../../../kernel/mod.ts";
import type { Endpoint, Network, NetworkSpec } from "../../model/model.ts";
import { testEndpoint, testNetwork, testSpec } from "../../testing/records.ts";
import { ipvlanDriver } from "../ipvlan/ipvlan.ts";
import { macvlanDriver } from "../macvlan/macvlan.ts";
import { parentAttachmentOf } from "./attachment.ts";
import { parseSubInterface } from "./parent.ts";

const signal = new AbortController().signal;
const path = "/run/wmv/c1";
const mac = parseMac("02:42:0a:01:00:02");
const hostLinks = { open: async () => {}, close: async () => {}, add: async () => {}, remove: async () => {} };

function network(name: string, driver: "macvlan" | "ipvlan", options: NetworkSpec["options"]): Network {
  return testNetwork(name, { driver, options });
}

function endpoint(on: Network): Endpoint {
  return testEndpoint(on, "172.18.0.2", { mac });
}

async function kernelWithEth0(): Promise<FakeKernel> {
  const kernel = openFakeKernel();
  kernel.addForeignLink("host", "eth0");
  await kernel.reconcile("sandbox/s1", [{ kind: "netns", path }], signal);
  return kernel;
}

const names = (kernel: FakeKernel) =>
  kernel
    .links("host")
    .map(({ name }) => name)
    .sort();

test("parseSubInterface() takes name.vlan_id and refuses the rest in Docker's words", () => {
  assert.deepEqual(parseSubInterface("eth0.50"), { master: "eth0", vlanId: 50 });
  const refused: readonly (readonly [string, string])[] = [
    ["eth7", "invalid subinterface vlan name eth7, example formatting is eth0.10"],
    ["a.b.5", "required interface name format is: name.vlan_id, ex. eth0.10 for vlan 10, instead received a.b.5"],
    ["eth0.x", "unable to parse a valid vlan id from: x (ex. eth0.10 for vlan 10)"],
    ["eth0.0", "vlan id must be between 1-4094, received: 0"],
    ["eth0.4095", "vlan id must be between 1-4094, received: 4095"],
  ];
  for (const [name, message] of refused) assert.throws(() => parseSubInterface(name), { code: "invalid", message });
});

test("check() refuses modes, flags, loopback and the other driver's spelling", async () => {
  const kernel = openFakeKernel();
  const drivers = { macvlan: macvlanDriver({ kernel, hostLinks }), ipvlan: ipvlanDriver({ kernel, hostLinks }) };
  const refused: readonly (readonly ["macvlan" | "ipvlan", NetworkSpec["options"], RegExp])[] = [
    [
      "macvlan",
      { macvlan_mode: "l2" },
      /^requested macvlan mode 'l2' is not valid, 'bridge' mode is the macvlan driver default$/,
    ],
    [
      "ipvlan",
      { ipvlan_mode: "l4" },
      /^requested ipvlan mode 'l4' is not valid, 'l2' mode is the ipvlan driver default$/,
    ],
    ["ipvlan", { ipvlan_flag: "loud" }, /^requested ipvlan flag 'loud' is not valid/],
    ["macvlan", { parent: "lo" }, /^loopback interface is not a valid macvlan parent link$/],
    ["ipvlan", { parent: "lo" }, /^loopback interface is not a valid ipvlan parent link$/],
    ["macvlan", { parent: "much-too-long-a-name" }, /not an interface name/],
    ["macvlan", { ipvlan_mode: "l2" }, /use -d ipvlan -o ipvlan_mode=l2$/],
    ["ipvlan", { macvlan_mode: "bridge" }, /use -d macvlan/],
    ["macvlan", { "com.docker.network.driver.mtu": "many" }, /expected a number of bytes/],
  ];
  for (const [driver, options, message] of refused) {
    assert.throws(() => drivers[driver].check(testSpec("x", { driver, options }), []), { code: "invalid", message });
  }
});

test("check(): ipvlans have a parent to themselves, macvlans share it unless one passes through", () => {
  const kernel = openFakeKernel();
  const check = (driver: "macvlan" | "ipvlan", options: NetworkSpec["options"], other: Network) =>
    (driver === "macvlan" ? macvlanDriver : ipvlanDriver)({ kernel, hostLinks }).check(
      testSpec("x", { driver, options }),
      [other],
    );
  const ip = network("ip", "ipvlan", { parent: "eth0" });
  assert.throws(() => check("ipvlan", { parent: "eth0" }, ip), {
    code: "forbidden",
    message: `network di-${ip.id.slice(0, 12)} is already using parent interface eth0`,
  });
  check("ipvlan", { parent: "eth1" }, ip);
  check("ipvlan", {}, network("closed", "ipvlan", {}));
  const plain = network("plain", "macvlan", { parent: "eth0" });
  check("macvlan", { parent: "eth0" }, plain);
  assert.throws(() => check("macvlan", { parent: "eth0", macvlan_mode: "passthru" }, plain), {
    message: `cannot use mode passthru, macvlan network ${plain.id} is already using parent interface eth0`,
  });
  const through = network("through", "macvlan", { parent: "eth0", macvlan_mode: "passthru" });
  assert.throws(() => check("macvlan", { parent: "eth0" }, through), {
    message: `macvlan network ${through.id} is already using parent interface eth0 in mode passthru`,
  });
});

test("a sub-interface is made once, shared, found again by another process, and goes with the last network", async () => {
  const kernel = await kernelWithEth0();
  const driver = macvlanDriver({ kernel, hostLinks });
  const [a, b] = [network("a", "macvlan", { parent: "eth0.50" }), network("b", "macvlan", { parent: "eth0.50" })];
  await driver.ensureNetwork(a, signal);
  await driver.ensureNetwork(b, signal);
  assert.deepEqual(names(kernel), ["eth0", "eth0.50", "lo"]);
  const next = kernel.restart();
  const after = macvlanDriver({ kernel: next, hostLinks });
  await after.ensureNetwork(a, signal);
  await after.ensureNetwork(b, signal);
  assert.deepEqual(await next.sweep("/run/wmv", signal), [{ kind: "netns", path }]);
  await after.removeNetwork(a, signal);
  assert.deepEqual(names(next), ["eth0", "eth0.50", "lo"]);
  await after.removeNetwork(b, signal);
  assert.deepEqual(names(next), ["eth0", "lo"]);
});

test("a sub-interface that was there before stays; a parent that is not there is refused", async () => {
  const kernel = await kernelWithEth0();
  kernel.addForeignLink("host", "eth0.60");
  const driver = ipvlanDriver({ kernel, hostLinks });
  const own = network("own", "ipvlan", { parent: "eth0.60" });
  await driver.ensureNetwork(own, signal);
  await driver.removeNetwork(own, signal);
  assert.deepEqual(names(kernel), ["eth0", "eth0.60", "lo"]);
  await assert.rejects(driver.ensureNetwork(network("x", "ipvlan", { parent: "eth7" }), signal), {
    message: "invalid subinterface vlan name eth7, example formatting is eth0.10",
  });
  await assert.rejects(driver.ensureNetwork(network("x", "ipvlan", { parent: "eth7.5" }), signal), {
    message: "failed to find master interface eth7 on the Docker host: Link not found",
  });
});

test("without a parent a network stands on a dummy of its own and is closed", async () => {
  const kernel = await kernelWithEth0();
  const driver = macvlanDriver({ kernel, hostLinks });
  const closed = network("closed", "macvlan", {});
  await driver.ensureNetwork(closed, signal);
  assert.deepEqual(names(kernel), [`dm-${closed.id.slice(0, 12)}`, "eth0", "lo"]);
  assert.equal(parentAttachmentOf(closed)?.isClosed, true);
  await driver.removeNetwork(closed, signal);
  assert.deepEqual(names(kernel), ["eth0", "lo"]);
});

test("join() makes the interface, leave() takes it; a parent that has gone is named", async () => {
  const kernel = await kernelWithEth0();
  const driver = macvlanDriver({ kernel, hostLinks });
  const net = network("net", "macvlan", { parent: "eth0", macvlan_mode: "private" });
  await driver.ensureNetwork(net, signal);
  const member = endpoint(net);
  await driver.join(net, member, path, signal);
  const made = kernel.links({ path }).find(({ name }) => name === "eth0");
  assert.deepEqual([made?.type, made?.mac, made?.isOurs], ["macvlan", mac, true]);
  await driver.leave(net, member, signal);
  assert.equal(
    kernel.links({ path }).some(({ name }) => name === "eth0"),
    false,
  );
  const lost = network("lost", "macvlan", { parent: "eth9" });
  await assert.rejects(driver.join(lost, endpoint(lost), path, signal), {
    code: "not-found",
    message: "the requested parent interface eth9 was not found on the Docker host",
  });
});

test("parentAttachmentOf() reports who routes and who shares the parent's hardware address", () => {
  const wire = (driver: "macvlan" | "ipvlan", options: NetworkSpec["options"]) =>
    parentAttachmentOf(network("n", driver, { parent: "eth0", ...options }));
  assert.deepEqual(wire("macvlan", {}), { isClosed: false, isRouted: false, sharesMac: false });
  assert.deepEqual(wire("macvlan", { macvlan_mode: "passthru" }), {
    isClosed: false,
    isRouted: false,
    sharesMac: true,
  });
  assert.deepEqual(wire("ipvlan", {}), { isClosed: false, isRouted: false, sharesMac: true });
  assert.deepEqual(wire("ipvlan", { ipvlan_mode: "l3s" }), { isClosed: false, isRouted: true, sharesMac: true });
  assert.equal(parentAttachmentOf(testNetwork("b")), undefined);
});
