import assert from "node:assert/strict";
import { test } from "node:test";
import type { GroupMember } from "../host/multicast-groups.ts";
import { findSeparatedMembers } from "./multicast.ts";

const member: GroupMember = {
  container: "grid.1",
  image: "grid:1",
  networks: ["back", "front"],
  groups: ["239.1.1.1"],
  broadcastPorts: [],
};

function examine(...ofNodes: readonly (readonly GroupMember[])[]) {
  return findSeparatedMembers(
    ofNodes.map((members, at) => ({ node: `host${at + 1}`, address: "", response: { members } })),
  );
}

test("containers of one image in one group on two nodes are reported once, also during an update", () => {
  const { causes } = examine([member], [{ ...member, container: "grid.2", image: "grid:2@sha256:ab" }]);
  assert.deepEqual(
    causes.map(({ code, subject }) => [code, subject]),
    [["WEFT807", "grid"]],
  );
  assert.deepEqual(causes[0]?.evidence, [
    "listening for the group 239.1.1.1: grid.1 on host1, grid.2 on host2",
    "their overlays lack weft.multicast: back, front",
  ]);
});

test("members on one node, unrelated listeners and mDNS are no finding, but the check names the option", () => {
  const withMdns = { ...member, groups: ["224.0.0.251", "239.255.255.250"] };
  const others = [
    [[member, { ...member, container: "grid.2" }], []],
    [[member], [{ ...member, image: "media-server" }]],
    [[{ ...member, image: "sha256:aa" }], [{ ...member, image: "sha256:bb" }]],
    [[member], [{ ...member, networks: ["other"] }]],
    [[member], [{ ...member, groups: ["239.2.2.2"] }]],
    [[withMdns], [withMdns]],
  ];
  for (const nodes of others) {
    const { causes, seen } = examine(...nodes);
    assert.deepEqual(causes, []);
    assert.match(seen, /only with weft\.multicast: grid\.1/);
  }
});
