import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { containsCidr, formatCidr, overlaps, parseCidr } from "../../../lib/base/ip.ts";
import { stackLabel } from "../../../lib/base/labels/stack.ts";
import { AnnotationsSchema, IPAMOptionsSchema } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { Swarm } from "../../../swarm/manager/scheduler/testing.ts";
import { resourcesOf, writeResource } from "../../../swarm/shared/mod.ts";
import { layoutOf, peerKind, presentNetworks } from "../resources/peer.ts";
import { detachPeers, reattachPeers, updateSubnets } from "./peer-networks.ts";

const publicKey = `${"A".repeat(43)}=`;
const first = { a: "10.0.1.0/24", b: "10.0.2.0/24" };

async function openPeer(swarm: Swarm, { hasSpareRanges }: { readonly hasSpareRanges: boolean }) {
  for (const [id, subnet] of Object.entries(first)) await swarm.network(id, { ipam: { configs: [{ subnet }] } });
  const json = JSON.stringify({
    publicKey,
    port: 51821,
    range: parseCidr("198.18.128.0/17"),
    hasSpareRanges,
    networks: Object.entries(first).map(([id, one]) => ({
      id,
      name: id,
      subnets: [parseCidr(one)],
      isInternal: false,
    })),
    gateways: ["n1", "n2", "n3"].map((nodeId) => ({ nodeId, host: "192.0.2.1", publicKey })),
  });
  await swarm.objects.write((draft) => writeResource(draft, { kind: peerKind.name, name: "laptop", json }));

  const gateways = () => resourcesOf(swarm.objects, peerKind).flatMap(({ value }) => layoutOf(value).gateways);
  const routed = gateways().map(({ mappings, spare }) => [mappings.map(({ alias }) => alias), spare ?? []].flat());

  /** Gives networks these subnets, and returns the first gateway's aliases by subnet. */
  return async (subnets: Readonly<Record<string, readonly string[]>>) => {
    await swarm.objects.write((draft) => {
      for (const [id, list] of Object.entries(subnets)) {
        const ipam = create(IPAMOptionsSchema, { configs: list.map((subnet) => ({ subnet })) });
        draft.put("network", { ...(draft.get("network", id) ?? assert.fail(id)), ipam });
      }
      updateSubnets(draft);
    });

    const all = gateways().flatMap(({ mappings }) => mappings.map(({ alias }) => alias));
    for (const alias of all) assert.equal(all.filter((other) => overlaps(other, alias)).length, 1);
    for (const [index, { mappings }] of gateways().entries()) {
      for (const { alias } of mappings) assert.ok(routed[index]?.some((range) => containsCidr(range, alias)));
    }
    const mappings = gateways()[0]?.mappings ?? [];
    return Object.fromEntries(mappings.map(({ subnet, alias }) => [formatCidr(subnet), formatCidr(alias)]));
  };
}

test("subnets that come later get aliases which the peer's file routes, and keep them", async () => {
  using swarm = await Swarm.open();
  const change = await openPeer(swarm, { hasSpareRanges: true });
  assert.deepEqual(await change({ a: [first.a, "10.0.3.0/24", "10.0.4.0/23"], b: [first.b, "10.0.6.0/24"] }), {
    "10.0.1.0/24": "198.18.129.0/24",
    "10.0.2.0/24": "198.18.130.0/24",
    "10.0.3.0/24": "198.18.192.0/24",
    "10.0.4.0/23": "198.18.194.0/23",
    "10.0.6.0/24": "198.18.193.0/24",
  });
  assert.deepEqual(await change({ a: ["10.0.4.0/23", "10.9.0.0/16"] }), {
    "10.0.2.0/24": "198.18.130.0/24",
    "10.0.4.0/23": "198.18.194.0/23",
    "10.0.6.0/24": "198.18.193.0/24",
  });
});

test("a peer without spare ranges loses a removed subnet, whose alias goes to one of its size", async () => {
  using swarm = await Swarm.open();
  const change = await openPeer(swarm, { hasSpareRanges: false });
  assert.deepEqual(await change({ a: ["10.0.4.0/23"] }), { "10.0.2.0/24": "198.18.130.0/24" });
  assert.deepEqual(await change({ a: ["10.0.4.0/23", "10.0.7.0/24"] }), {
    "10.0.2.0/24": "198.18.130.0/24",
    "10.0.7.0/24": "198.18.129.0/24",
  });
});

/** Whether a peer of network `a` in the stack `before` gets the network that is created after that one's removal. */
async function getsNext(before: string | undefined, next: { readonly name: string; readonly stack?: string }) {
  using swarm = await Swarm.open();
  await openPeer(swarm, { hasSpareRanges: true });
  await swarm.objects.write((draft) => {
    const stored = draft.get("network", "a") ?? assert.fail("no network");
    const networkWith = (id: string, name: string, stack: string | undefined) => {
      const annotations = create(AnnotationsSchema, { name, labels: stack ? { [stackLabel]: stack } : {} });
      return { ...stored, id, spec: { ...(stored.spec ?? assert.fail("no spec")), annotations } };
    };
    // The peer's record has no stack yet, like those of 0.9.0.
    draft.put("network", networkWith("a", "shop_back", before));
    updateSubnets(draft);

    detachPeers(draft, "a");
    reattachPeers(draft, networkWith("next", next.name, next.stack));
  });
  const networks = resourcesOf(swarm.objects, peerKind).flatMap(({ value }) => presentNetworks(value));
  return networks.some(({ id }) => id === "next");
}

test("after a removal, a peer gets only the network that the same stack creates with the same name", async () => {
  assert.equal(await getsNext("shop", { name: "shop_back", stack: "shop" }), true);
  assert.equal(await getsNext("shop", { name: "shop_front", stack: "shop" }), false);
  assert.equal(await getsNext("shop", { name: "shop_back", stack: "blog" }), false);
  assert.equal(await getsNext("shop", { name: "shop_back" }), false);
  assert.equal(await getsNext(undefined, { name: "shop_back", stack: "shop" }), false);
  assert.equal(await getsNext(undefined, { name: "shop_back" }), false);
});
