import assert from "node:assert/strict";
import { test } from "node:test";
import {
  admitsOurs,
  dropsTheRest,
  openingCommand,
  parseLegacyChain,
  parseNftChain,
  planForwardRule,
} from "./forward-rule.ts";

const listing = `table ip filter {
	chain FORWARD { # handle 1
		type filter hook forward priority filter; policy drop;
		ip saddr 1.2.3.4 counter packets 0 bytes 0 accept # handle 2
		meta mark & 0x02000000 == 0x02000000 counter packets 0 bytes 0 accept comment "weft" # handle 3
	}
}
`;

test("parseNftChain() and parseLegacyChain() find our rules and their places", () => {
  assert.deepEqual(parseNftChain(listing), [{ position: 1, handle: 3 }]);
  const legacy = "-P FORWARD DROP\n-A FORWARD -m mark --mark 0x2000000/0x2000000 -m comment --comment weft -j ACCEPT\n";
  assert.deepEqual(parseLegacyChain(legacy), [{ position: 0, handle: undefined }]);
});

test("admitsOurs() finds a rule for our packets, unless others may drop them before", () => {
  const own = "meta mark & 0x02000000 == 0x02000000";
  assert.match(
    openingCommand({ family: "inet", table: "filter", chain: "forward" }),
    new RegExp(`forward ${own} accept'$`),
  );
  const chain = (...rules: readonly string[]) =>
    `table inet filter {\n\tchain forward { # handle 1\n\t\ttype filter hook forward priority filter; policy drop;\n${rules.map((rule, i) => `\t\t${rule} # handle ${i + 2}\n`).join("")}\t}\n}\n`;
  assert.ok(admitsOurs(chain(`${own} accept`)));
  assert.ok(admitsOurs(chain("ct state vmap { established : accept, invalid : drop }", `${own} counter accept`)));
  assert.ok(!admitsOurs(chain("ip saddr 192.0.2.0/24 drop", `${own} accept`)));
  assert.ok(!admitsOurs(chain("jump others", `${own} accept`)));
  assert.ok(!admitsOurs(chain('iifname "eth1" accept')));
  for (const last of ["drop", "counter packets 5 bytes 300 drop", "reject with icmpx admin-prohibited"]) {
    assert.ok(dropsTheRest(chain("ct state established accept", last)), last);
  }
  assert.ok(!dropsTheRest(chain("ip saddr 192.0.2.0/24 drop")));
  assert.ok(!dropsTheRest(chain()));
});

test("planForwardRule() inserts before it removes strays, and leaves a right chain alone", () => {
  const chain = { via: "nft", family: "ip", table: "filter", chain: "FORWARD" } as const;
  const kinds = (ours: readonly { position: number; handle: number | undefined }[], wanted = true) =>
    planForwardRule([{ ...chain, ours }], wanted).map((step) =>
      step.kind === "forward-rule.remove" ? `remove ${step.ours.position}` : "ensure",
    );
  assert.deepEqual(kinds([]), ["ensure"]);
  assert.deepEqual(kinds([{ position: 0, handle: 1 }]), []);
  assert.deepEqual(kinds([{ position: 2, handle: 1 }]), ["ensure", "remove 3"]);
  assert.deepEqual(
    kinds([
      { position: 0, handle: 1 },
      { position: 4, handle: 2 },
    ]),
    ["remove 4"],
  );
  assert.deepEqual(kinds([{ position: 0, handle: 1 }], false), ["remove 0"]);
});
