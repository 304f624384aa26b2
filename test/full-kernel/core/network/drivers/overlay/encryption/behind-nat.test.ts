// The states and guards of an encrypted network, between a public host and one behind a cloud's one-to-one NAT.
import assert from "node:assert/strict";
import { test } from "node:test";
import { openKernel } from "../../../../../../../src/core/kernel/mod.ts";
import { securityObjects } from "../../../../../../../src/core/network/drivers/overlay/encryption/desired.ts";
import { guardObjects } from "../../../../../../../src/core/network/drivers/overlay/encryption/guards.ts";
import { ringOf } from "../../../../../../../src/core/network/drivers/overlay/encryption/key-ring.ts";
import { keysAt } from "../../../../../../../src/core/network/drivers/overlay/encryption/testing.ts";
import { parseIp } from "../../../../../../../src/lib/base/ip.ts";
import { silentLog } from "../../../../../../../src/lib/base/log.ts";
import { getsThrough } from "../../../../../../support/gets-through.ts";
import { Internet, pathOf, runIn } from "../../../../../../surroundings/internet.ts";
import { places } from "../../../../../../surroundings/places.ts";
import { command, loadCipher } from "../../../../../support.ts";

const vni = 4100;
const portHostOrder = 4789;

test("encrypted frames pass one-to-one NAT, if the receivers may remove their checksums", async (t) => {
  await loadCipher();
  await using internet = await Internet.open("wespnat");
  await using kernel = await openKernel({ log: silentLog }, t.signal);
  const ring = ringOf(keysAt(10));
  assert.ok(ring !== undefined);
  await runIn(
    internet.namespace,
    "nft 'table ip wire { chain passing { type filter hook forward priority 0; ip protocol != esp drop; }; }'",
  );

  const hosts = [];
  for (const [place, number] of [["one-to-one NAT", 1] as const, ["public", 2] as const]) {
    const namespace = await internet.addMachine(`host${number}`);
    const overlay = await internet.addMachine(`overlay${number}`);
    const { outer, inner } = await places[place].wire({ internet, namespace, number });
    const [own, peer] = [parseIp(outer), parseIp(`203.0.${3 - number}.2`)];
    const pair = { own, peer, portHostOrder, inside: inner === outer ? undefined : [parseIp(inner)] };
    await runIn(
      namespace,
      `ip link add vxlan0 netns ${overlay} type vxlan id ${vni} remote ${peer} dstport ${portHostOrder}`,
    );
    await runIn(overlay, `ip address add 10.0.0.${number}/24 dev vxlan0`, "ip link set vxlan0 mtu 1424 up");
    hosts.push({ ns: { path: pathOf(namespace) }, overlay, pair });
  }

  for (const writesHeaders of [false, true]) {
    for (const { ns, pair } of hosts) {
      const guards = guardObjects([vni], { address: pair.own, portHostOrder }, { writesHeaders });
      const objects = [...guards, ...securityObjects(pair, ring)].map((object) => ({ ...object, ns }));
      await kernel.reconcile(`security/${pair.own}`, objects, t.signal);
    }
    const ping = ["ping", "-c3", "-w10", "-s1396", "10.0.0.2"];
    const probe = command(["nsenter", `--net=${pathOf(hosts[0]?.overlay ?? "")}`, ...ping]);
    assert.equal(await getsThrough("ping", probe), writesHeaders, (await probe).output);
  }
});
