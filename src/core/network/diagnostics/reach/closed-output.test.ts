import assert from "node:assert/strict";
import { test } from "node:test";
import { findOutputOpening, type OutputChain } from "./closed-output.ts";

const iptables: OutputChain = { via: "nft", family: "ip", table: "filter", chain: "OUTPUT", policy: "drop" };
const legacy: OutputChain = { ...iptables, via: "iptables-legacy" };
const own: OutputChain = { via: "nft", family: "inet", table: "mine", chain: "out", policy: "accept" };
const ufw = {
  OUTPUT: ["jump ufw-before-output"],
  "ufw-before-output": ['oifname "lo" accept', "jump ufw-user-output"],
};

type Chains = Readonly<Record<string, readonly string[]>>;
const cases: readonly (readonly [what: string, base: OutputChain, chains: Chains, opening: string | undefined])[] = [
  ["ufw denies", iptables, { ...ufw, "ufw-user-output": ["tcp dport 443 accept"] }, "ufw allow out on weft-in0"],
  ["ufw has the rule", iptables, { ...ufw, "ufw-user-output": ['oifname "weft-in0" accept'] }, undefined],
  ["ufw allows", { ...iptables, policy: "accept" }, ufw, undefined],
  ["iptables drops", iptables, {}, "iptables -I OUTPUT -o weft-in0 -j ACCEPT"],
  ["legacy tables drop", legacy, { OUTPUT: ["-o lo -j ACCEPT"] }, "iptables-legacy -I OUTPUT -o weft-in0 -j ACCEPT"],
  ["a wildcard allows", legacy, { OUTPUT: ["-j MINE"], MINE: ["-o weft+ -j ACCEPT"] }, undefined],
  ["new connections pass", own, { out: ["ct state established,new accept", "drop"] }, undefined],
  [
    "the last rule drops",
    own,
    { out: ["ct state established accept", 'oifname != "weft-in0" accept', "drop"] },
    `nft 'insert rule inet mine out oifname "weft-in0" accept'`,
  ],
];

for (const [what, base, chains, opening] of cases) {
  test(`findOutputOpening() if ${what}`, async () => {
    const texts = new Map(Object.entries(chains));
    const list = async ({ chain }: { readonly chain: string }) =>
      (texts.get(chain) ?? []).map((text) => ({ kind: "foreign" as const, text, handle: undefined }));
    // The rest of the line depends on this machine's saved rules.
    assert.equal((await findOutputOpening(base, list))?.split(/;| +#/)[0], opening);
  });
}
